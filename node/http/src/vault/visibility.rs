//! Which secrets engine mounts and auth mounts a token can see. A token bound to environments sees only their mounts; other
//! tokens see all.

use super::Vault;
use super::call::Call;
use super::mounts::Mount;
use super::settings_store::VAULT_ENV;

impl Vault {
    pub(super) fn is_mount_visible(&self, call: &Call, mount: &Mount) -> bool {
        let bound = self.bound_environments(call);
        if bound.is_empty() {
            return true;
        }
        let is_bound_to = |name: &str| bound.iter().any(|own| own == name);
        if !mount.is_user_created() {
            return is_bound_to(&mount.location.environment);
        }
        let path = call.qualify(&mount.path);
        match path.split_once('/') {
            Some((namespace, rest)) if !rest.is_empty() && self.has_environment(namespace) => is_bound_to(namespace),
            // A mount of the whole cluster.
            _ => is_bound_to(VAULT_ENV),
        }
    }

    /// `path` includes the namespace.
    pub(super) fn is_auth_mount_visible(&self, call: &Call, path: &str) -> bool {
        let bound = self.bound_environments(call);
        let is_own = path.split_once('/').is_some_and(|(namespace, _)| bound.iter().any(|own| own == namespace));
        bound.is_empty() || path == "token" || is_own
    }

    fn bound_environments(&self, call: &Call) -> Vec<String> {
        let (credential, _) = call.token_and_ip();
        let view = self.services.view();
        let token = credential.and_then(|hash| view.state.token(&hash));
        token.iter().flat_map(|token| &token.terms.environments).map(ToString::to_string).collect()
    }
}
