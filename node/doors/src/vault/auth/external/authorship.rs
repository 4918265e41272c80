//! Whose word a role is that is not in force, for example because its mount has no settings yet.
//!
//! The role comes into force in the name of whoever writes these settings. So the policies that it names have to be his own word. His name does not
//! show that: he may have made a weaker token, which has his name, for a script. So a role is kept with a proof that its author could give what it
//! says.
//!
//! A proof is for one version of what is kept. No number of a version comes back, so nobody can bring back a word that its author has replaced.

use super::{ROLES, Role, issuers};
use crate::vault::auth::{DEFAULT, ROOT, has_browsers};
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
    pub(super) fn proof(&self, said: &Map<String, Value>, given: &v1::Grants) -> Option<String> {
        let (caller, given) = (self.caller()?, identity::grants(Some(given)).ok()?);
        let view = self.vault.door.view();
        // Nobody needs a right to give nothing.
        let gives_nothing = given.policies.is_empty() && given.roles.is_empty();
        (gives_nothing || view.state.could_let_in(&caller, self.call.acl().cloned(), &given))
            .then(|| self.proof_of(&caller.principal, said, self.version() + 1))
    }

    /// Whether a browser role that names no policy grants none, instead of the native policy `default`. Someone may add rules to that policy, so
    /// only a caller who may grant it puts it into a role. A role that grants no policy stays so, and its author can still edit it.
    pub(super) fn omits_default(&self, said: &Call, named: &v1::Grants) -> bool {
        let is_of_browser = has_browsers(self.mount.kind) && issuers::is_of_browser(self.mount.kind, said).unwrap_or(false);
        let Some(caller) = self.caller().filter(|_| is_of_browser && named.policies.is_empty()) else { return false };
        if self.given().is_some_and(|given| given.policies.is_empty() && given.roles.is_empty()) {
            return true;
        }
        let (view, default) = (self.vault.door.view(), v1::Grants { policies: vec![DEFAULT.to_owned()], ..named.clone() });
        let holds = identity::grants(Some(&default)).is_ok_and(|default| view.state.could_let_in(&caller, None, &default));
        !(holds || view.state.gives_root(&caller) || self.vault.acl_sudo(self.call).is_some())
    }

    /// Whether the caller could give everything.
    pub(super) fn is_asked_by_root(&self) -> bool {
        self.caller().is_some_and(|caller| caller.policies.iter().any(|policy| policy.as_str() == ROOT))
    }

    /// Whether the caller has said this of the role as the last one, and could give it when he did.
    pub(super) fn is_word_of_caller(&self, said: &Map<String, Value>) -> bool {
        self.caller().is_some_and(|caller| self.is_word_of(&caller.principal, said))
    }

    /// Whether the last one who has said anything of the role has said this, and could give it when he did.
    pub(super) fn is_word_of_author(&self, said: &Map<String, Value>) -> bool {
        self.vault.writer_of(ROLES, &self.kept_at()).is_some_and(|(author, _)| self.is_word_of(&author, said))
    }

    fn is_word_of(&self, author: &PrincipalName, said: &Map<String, Value>) -> bool {
        let kept = self.vault.shelved(ROLES, &self.kept_at()).and_then(|mut about| about.remove(PROOF));
        kept.is_some_and(|kept| kept == self.proof_of(author, said, self.version()))
    }

    fn version(&self) -> u64 {
        self.vault.version_of(ROLES, &self.kept_at())
    }

    /// A hash by the key that hashes tokens, which only nodes have. It is the hash of no token, because the text has spaces.
    fn proof_of(&self, author: &PrincipalName, said: &Map<String, Value>, version: u64) -> String {
        let whole = json!([self.kept_at(), version, author.as_str(), said]);
        hex::encode(&self.vault.door.sealing.token_hash(&format!("a role of {whole}")))
    }

    fn caller(&self) -> Option<Arc<Token>> {
        let ((credential, _), view) = (self.call.introduction(), self.vault.door.view());
        credential.and_then(|hash| view.state.token(&hash)).cloned()
    }
}
