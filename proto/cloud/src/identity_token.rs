//! The JWT in which a cloud states which workload is calling.

use std::str::FromStr;
use std::sync::Arc;

use zeroize::Zeroizing;

use crate::azure::Entra;
use crate::{ErrorKind, Options, StoreContext, StoreError, aws, gcp, http_client};

/// The audience of tokens from AWS and Google, unless another is given.
pub const AUDIENCE_DEFAULT: &str = "holdfast";

/// Replacements for error messages that were written for store operators. A workload has no node and none of those flags.
const REWORDED: [(&str, &str); 5] = [
    ("--remote-ca", "SSL_CERT_FILE"),
    ("the login. Check the store's credential or the node's identity", "the request"),
    (" on the node, or --tenant and --client-id", ""),
    ("that the endpoint is the address of this kind of store", "the endpoint"),
    ("this node", "this machine"),
];

/// A cloud that issues identity tokens to its workloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cloud {
    /// STS's `GetWebIdentityToken`, called with the credentials that AWS SDKs would use.
    Aws,
    /// A managed identity, or the workload identity of an AKS pod.
    Azure,
    /// The service account that Google's metadata server reports.
    Gcp,
}

/// The name is not that of a [`Cloud`].
#[derive(Debug, thiserror::Error)]
#[error("use aws, azure or gcp")]
pub struct UnknownCloud;

impl FromStr for Cloud {
    type Err = UnknownCloud;

    fn from_str(name: &str) -> Result<Cloud, UnknownCloud> {
        match name.to_ascii_lowercase().as_str() {
            "aws" => Ok(Cloud::Aws),
            "azure" => Ok(Cloud::Azure),
            "gcp" | "google" => Ok(Cloud::Gcp),
            _ => Err(UnknownCloud),
        }
    }
}

/// Why the cloud issued no token. The texts contain no credential.
#[derive(Clone, Debug, thiserror::Error)]
pub enum IdentityError {
    /// A setting is missing or wrong.
    #[error("{0}")]
    Misconfigured(String),
    /// The workload has no identity, or may not have a token.
    #[error("{0}")]
    Refused(String),
    /// The cloud did not answer. A later attempt may work.
    #[error("{0}")]
    Unavailable(String),
}

impl From<StoreError> for IdentityError {
    fn from(error: StoreError) -> IdentityError {
        let message = REWORDED.into_iter().fold(error.message, |message, (old, new)| message.replace(old, new));
        match error.kind {
            ErrorKind::Misconfigured => IdentityError::Misconfigured(message),
            ErrorKind::Throttled | ErrorKind::Unavailable => IdentityError::Unavailable(message),
            _ => IdentityError::Refused(message),
        }
    }
}

/// Asks the cloud for a token of this workload. Nothing is cached.
///
/// Azure has no default `audience`: a token for one of its own services would let the recipient act there as the workload.
///
/// # Errors
/// When the cloud cannot be asked, or refuses.
pub async fn identity_token(cloud: Cloud, audience: Option<&str>) -> Result<Zeroizing<String>, IdentityError> {
    Ok(request_identity_token(cloud, audience).await?)
}

/// As [`identity_token()`], with an error that says when to retry.
#[doc(hidden)]
pub async fn request_identity_token(cloud: Cloud, audience: Option<&str>) -> Result<Zeroizing<String>, StoreError> {
    let audience = audience.filter(|audience| !audience.is_empty());
    let audience = audience.or((cloud != Cloud::Azure).then_some(AUDIENCE_DEFAULT)).ok_or_else(|| {
        StoreError::misconfigured("Azure needs an audience: the client id of the app registration for Holdfast")
    })?;
    let now_ms = Arc::new(|| jiff::Timestamp::now().as_millisecond().unsigned_abs());
    let (http, node) = StoreContext::new(http_client::builder(), now_ms).into_parts_trusting(None)?;
    Ok(match cloud {
        Cloud::Aws => aws::outbound_token::fetch(&http, node, audience).await?,
        Cloud::Azure => Entra::new(&Options::default(), None, node)?.identity_token(&http, audience).await?.secret,
        Cloud::Gcp => gcp::identity_token(&node, audience).await?,
    })
}
