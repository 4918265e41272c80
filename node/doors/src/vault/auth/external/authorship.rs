//! Whose word a role is that is not in force, for example because its mount has no settings yet.
//!
//! The role comes into force in the name of whoever writes these settings. So the policies that it names have to be his own word. His name does not
//! show that: he may have made a weaker token, which has his name, for a script. So a role is kept with a proof that its author could give what it
//! says.
//!
//! A proof is for one version of what is kept. No number of a version comes back, so nobody can bring back a word that its author has replaced.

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

/// The proof, in what is kept of a role. Only a node can make one.
pub(super) const PROOF: &str = "proof";

impl Role<'_> {
    /// The proof for what the caller says of the role, if he is the next to write it. `None` if he could not give this, as far as this node knows.
    pub(super) fn proof(&self, settings: &Map<String, Value>, grants: &v1::Grants) -> Option<String> {
        let (caller, grants) = (self.caller()?, identity::parse_grants(Some(grants)).ok()?);
        let view = self.vault.services.view();
        // Nobody needs a right to give nothing.
        let grants_nothing = grants.policies.is_empty() && grants.roles.is_empty();
        (grants_nothing || view.state.could_grant_by_role(&caller, self.call.acl().cloned(), &grants))
            .then(|| self.compute_proof(&caller.principal, settings, self.version() + 1))
    }

    /// Whether a browser role that names no policy grants none, instead of the native policy `default`. Someone may add rules to that policy, so
    /// only a caller who may grant it puts it into a role. A role that grants no policy stays so, and its author can still edit it.
    pub(super) fn omits_default(&self, settings: &Call, requested: &v1::Grants) -> bool {
        let is_oidc_role = supports_oidc(self.mount.kind) && issuers::is_oidc(self.mount.kind, settings).unwrap_or(false);
        let Some(caller) = self.caller().filter(|_| is_oidc_role && requested.policies.is_empty()) else { return false };
        if self.active_grants().is_some_and(|grants| grants.policies.is_empty() && grants.roles.is_empty()) {
            return true;
        }
        let (view, default) =
            (self.vault.services.view(), v1::Grants { policies: vec![DEFAULT.to_owned()], ..requested.clone() });
        let may_grant =
            identity::parse_grants(Some(&default)).is_ok_and(|default| view.state.could_grant_by_role(&caller, None, &default));
        !(may_grant || view.state.has_root(&caller) || self.vault.acl_sudo(self.call).is_some())
    }

    /// Whether the caller could give everything.
    pub(super) fn is_caller_root(&self) -> bool {
        self.caller().is_some_and(|caller| caller.policies.iter().any(|policy| policy.as_str() == ROOT))
    }

    /// Whether the caller has said this of the role as the last one, and could give it when he did.
    pub(super) fn has_caller_proof(&self, settings: &Map<String, Value>) -> bool {
        self.caller().is_some_and(|caller| self.verify_proof(&caller.principal, settings))
    }

    /// Whether the last one who has said anything of the role has said this, and could give it when he did.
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

    /// A hash by the key that hashes tokens, which only nodes have. It is the hash of no token, because the text has spaces.
    fn compute_proof(&self, author: &PrincipalName, settings: &Map<String, Value>, version: u64) -> String {
        let input = json!([self.storage_key(), version, author.as_str(), settings]);
        hex::encode(&self.vault.services.barrier.token_hash(&format!("a role of {input}")))
    }

    fn caller(&self) -> Option<Arc<Token>> {
        let ((credential, _), view) = (self.call.token_and_ip(), self.vault.services.view());
        credential.and_then(|hash| view.state.token(&hash)).cloned()
    }
}
