//! Proves who wrote an inactive role, such as one whose mount is not configured yet.
//!
//! The role is activated with the permissions of the caller who configures the mount, so that caller must have chosen its
//! policies. The principal's name does not prove this, because a weaker token created for a script can have the same name. So
//! each role is stored with a proof that its author could grant what it specifies.
//!
//! A proof covers one version of the stored role. Version numbers are never reused, so replaced settings cannot be replayed.

use super::{ROLES, Role, issuers};
use crate::vault::auth::{DEFAULT, ROOT, supports_oidc};
use crate::vault::call::Call;
use node_domain::ids::PrincipalName;
use node_domain::token::Token;
use node_services::api::identity;
use proto::v1;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use storage_crypto::hex;

/// The key of the proof in a role's entry. Only a node can compute a proof.
pub(super) const PROOF: &str = "proof";

impl Role<'_> {
    /// Returns the proof for the role's next version, written by the caller. Returns `None` if this node's state does not allow
    /// the caller to grant `grants`.
    pub(super) fn proof(&self, settings: &Map<String, Value>, grants: &v1::Grants) -> Option<String> {
        let caller = self.caller()?;
        let grants = identity::parse_grants(Some(grants)).ok()?;
        let view = self.vault.services.view();
        // Granting nothing needs no permission.
        let grants_nothing = grants.policies.is_empty() && grants.roles.is_empty();
        (grants_nothing || view.state.could_grant_by_role(&caller, self.call.acl().cloned(), &grants))
            .then(|| self.compute_proof(&caller.principal, settings, self.version() + 1))
    }

    /// Whether an OIDC role without requested policies should grant nothing, instead of the native policy `default`. That policy
    /// can have rules, so it is added only if the caller may grant it. An active role that grants nothing also stays that way, so
    /// that its author can still edit it.
    pub(super) fn omits_default(&self, settings: &Call, requested: &v1::Grants) -> bool {
        let is_oidc_role = supports_oidc(self.mount.kind) && issuers::is_oidc(self.mount.kind, settings).unwrap_or(false);
        let Some(caller) = self.caller().filter(|_| is_oidc_role && requested.policies.is_empty()) else { return false };
        let grants_nothing = self.active_grants().is_some_and(|grants| grants.policies.is_empty() && grants.roles.is_empty());
        if grants_nothing || self.call.omits_default_policy {
            return true;
        }
        let view = self.vault.services.view();
        let default = v1::Grants { policies: vec![DEFAULT.to_owned()], ..requested.clone() };
        let may_grant =
            identity::parse_grants(Some(&default)).is_ok_and(|default| view.state.could_grant_by_role(&caller, None, &default));
        !(may_grant || view.state.has_root(&caller) || self.vault.acl_sudo(self.call).is_some())
    }

    /// Whether the caller has the `root` policy, and so may grant anything.
    pub(super) fn is_caller_root(&self) -> bool {
        self.caller().is_some_and(|caller| caller.policies.iter().any(|policy| policy.as_str() == ROOT))
    }

    /// Whether the caller wrote these settings as the current version, and was allowed to grant them.
    pub(super) fn has_caller_proof(&self, settings: &Map<String, Value>) -> bool {
        self.caller().is_some_and(|caller| self.verify_proof(&caller.principal, settings))
    }

    /// Whether the role's last writer wrote these settings, and was allowed to grant them.
    pub(super) fn has_author_proof(&self, settings: &Map<String, Value>) -> bool {
        self.vault.last_write(ROLES, &self.storage_key()).is_some_and(|(author, _)| self.verify_proof(&author, settings))
    }

    fn verify_proof(&self, author: &PrincipalName, settings: &Map<String, Value>) -> bool {
        let stored = self.vault.entry(ROLES, &self.storage_key()).and_then(|mut entry| entry.remove(PROOF));
        stored.is_some_and(|stored| stored == self.compute_proof(author, settings, self.version()))
    }

    fn version(&self) -> u64 {
        self.vault.last_used_version(ROLES, &self.storage_key())
    }

    /// Computes a MAC with the token hashing key, which only nodes have. The input contains spaces, so it cannot be a token.
    fn compute_proof(&self, author: &PrincipalName, settings: &Map<String, Value>, version: u64) -> String {
        let input = json!([self.storage_key(), version, author.as_str(), settings]);
        hex::encode(&self.vault.services.barrier.token_hash(&format!("a role of {input}")))
    }

    fn caller(&self) -> Option<Arc<Token>> {
        let (credential, _) = self.call.token_and_ip();
        let view = self.vault.services.view();
        credential.and_then(|hash| view.state.token(&hash)).cloned()
    }
}
