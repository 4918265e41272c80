//! Clients of other secret stores: Vault and OpenBao, AWS Secrets Manager, Azure Key Vault, Google Secret Manager.
//!
//! [`SecretStore`] is the contract, and `tests/conformance/stores` holds every client to it. The clients are thin REST on one HTTP
//! client per store. They follow no redirect and no link to another address, read bounded responses, and retry nothing except an
//! expired login. Back-off belongs to the caller.
//!
//! # Design
//!
//! The clients use `reqwest` and no vendor SDK. The credential chains and the signer are in `proto/cloud`, where KMS seals and
//! workload logins use them too.
//!
//! The clients add no package to the build, so even the demo has all four. Every request for a secret or a token obeys
//! `[outgoing]`, has a timeout and a size limit, and follows no redirect. The SDKs fetch credentials with clients of their own,
//! and retry writes whose outcome is unknown.
//!
//! **S3 backups keep the signer and the credentials of `object_store`,** which are no code of ours. It signs its requests itself,
//! and the command line uses it without linking the server.
//!
//! **The seal and the stores read different AWS settings** (`Purpose` in `proto/cloud/src/aws/config.rs`). The seal reads
//! `~/.aws/config` and `AWS_ENDPOINT_URL`, and prefers a profile to web identity, as the Rust SDK does. A store has its own
//! region, endpoint and role. One rule for both would change the identity of some nodes in an upgrade.
//!
//! **One contract.** Every write is conditional and can be repeated, although only Vault and AWS have a compare-and-swap. At
//! Azure and Google the client checks before it writes, and returns the versions that others added in between. A version's id
//! includes its creation time where numbers restart after a purge. `node/adapters/tests/conformance/stores` injects a failure,
//! and a foreign write, at each request of a write.
//!
//! **A credential and the node's identity never combine.** Users who may edit a credential need not be allowed to use the node's
//! identity or read its files. For the same reason, the address of a transit seal is in the node's settings, and not in
//! `seal.json`, which is read before it can be authenticated.
//!
//! # Cost
//!
//! We maintain the token requests, the reader of AWS profiles and the API versions. AWS profiles with SSO or
//! `credential_process`, and Google's federation from AWS, are not supported.
//!
//! # Rejected alternatives
//!
//! Times are seconds of compile jobs in a cold test build on two cores (`cargo build --timings`).
//!
//! - The AWS SDK: it takes about 130 s: 58 s for `aws-sdk-kms`, and the rest for `aws-config` and its runtime. The seal makes two
//!   kinds of request.
//! - `object_store`'s signer and credentials: they read no profile and assume no role. The demo would have to build its S3
//!   client, and 6 s of dependencies.
//! - `azure_identity`, `google-cloud-auth`: each adds its vendor's runtime to every build, to replace one file. Their build times
//!   were not measured.

mod aws;
mod azure;
mod bearer;
mod gcp;
mod guard;
mod kind;
mod limits;
mod login;
mod policy;
mod remote;
mod settings;
mod store;
mod vault;
mod vault_fields;
mod version_id;

use std::sync::Arc;

use proto_cloud::{context, http, token_cache};

pub(crate) use aws::iam;
pub use aws::kms::KmsClient;
pub use azure::keys::KeyVaultKey;
pub use gcp::kms::CloudKmsKey;
pub use kind::StoreKind;
pub use limits::CALL_TIMEOUT;
pub use login::StoreLogin;
pub use proto_cloud::{Cause, ErrorKind, REQUEST_TIMEOUT, Reply, StoreContext, StoreError};
pub use remote::{Attributes, Metadata, Origin, RemoteState, Version};
pub use settings::{OPTIONS, StoreSettings};
pub use store::{Access, DeniedFolder, Entry, Page, Permissions, Secret, SecretStore, Write, WriteResult};
pub use vault::TransitClient;

/// The client of a store. It sends nothing yet. Keep it: it holds the open connections and the login token.
///
/// # Errors
/// `Misconfigured` if the credential lacks a field, or the CA certificate cannot be read.
pub fn connect(settings: &StoreSettings, login: StoreLogin, context: StoreContext) -> Result<Arc<dyn SecretStore>, StoreError> {
    let credential = login.parse()?;
    let secrets = credential.as_ref().map(login::Credential::secrets).unwrap_or_default();
    let (http, node) = context.into_parts(&settings.options)?;
    let client: Box<dyn SecretStore> = match settings.kind {
        StoreKind::Vault => vault::connect(settings, credential, http, node)?,
        StoreKind::Aws => Box::new(aws::SecretsManager::new(settings, credential, http, node)?),
        StoreKind::Azure => Box::new(azure::KeyVault::new(settings, credential, http, node)?),
        StoreKind::Gcp => Box::new(gcp::SecretManager::new(settings, credential, http, node)?),
    };
    Ok(Arc::new(guard::Guard { client, kind: settings.kind, secrets }))
}

/// All pages of a list as one, sorted by name and without duplicates.
///
/// # Errors
/// Those of [`SecretStore::list`], and `Misconfigured` if the list has more than a million names or does not end.
pub async fn list_all(store: &dyn SecretStore, prefix: &str) -> Result<Page, StoreError> {
    let mut entries = Vec::new();
    let mut denied = Vec::new();
    let mut next = None;
    for _ in 0..limits::LIST_PAGES_MAX {
        let page = store.list(prefix, next.as_deref()).await?;
        entries.extend(page.entries);
        denied.extend(page.denied);
        if page.next.is_none() {
            entries.sort_by(|left, right| left.name.cmp(&right.name));
            entries.dedup_by(|left, right| left.name == right.name);
            return Ok(Page { entries, denied, next: None });
        }
        if entries.len() + denied.len() > limits::LIST_ENTRIES_MAX || page.next == next {
            break;
        }
        next = page.next;
    }
    Err(StoreError::misconfigured("the store's list of secrets is too long or does not end. Use a narrower prefix"))
}
