//! Discovers a server's login methods from the auth mounts that it lists without a token (`listing_visibility=unauth`), or the
//! default mounts.

use super::{callback::PORT_DEFAULT, method::Method, oidc, vault_api::VaultApi};
use crate::{exit::Failure, output::mask, settings::Session};

/// Types of auth mounts. Each is also the usual path of its mount.
pub(super) const OIDC: &str = "oidc";
pub(super) const LDAP: &str = "ldap";

/// The method of a first login: single sign-on, else LDAP, else the password login that every server has.
pub(super) async fn default_method(session: &Session) -> Result<Method, Failure> {
    let api = VaultApi::connect(session).await?;
    let mount = resolve_mount(&api, OIDC, String::new()).await?;
    if mount != OIDC || oidc::is_offered(&api, OIDC).await? {
        return Ok(Method::Oidc { mount, role: String::new(), callback_port: PORT_DEFAULT });
    }
    let (method, name) = match list_mounts(&api, LDAP).await?.as_slice() {
        [] => (Method::Password { user: None }, "a password"),
        _ => (Method::Ldap { mount: String::new(), user: None }, "an LDAP"),
    };
    session
        .out
        .note(&format!("the server lists no single sign-on, so this is {name} login; --method and --mount select another"));
    Ok(method)
}

/// Returns the `given` mount or, if that is empty, the server's mount of this type.
pub(super) async fn resolve_mount(api: &VaultApi, kind: &str, given: String) -> Result<String, Failure> {
    if !given.is_empty() {
        return Ok(given);
    }
    match list_mounts(api, kind).await?.as_slice() {
        [only] => Ok(only.clone()),
        mounts if mounts.is_empty() || mounts.iter().any(|mount| mount == kind) => Ok(kind.to_owned()),
        mounts => {
            let why = format!("the server has several {kind} mounts: {}", mask::sanitize(&mounts.join(", ")));
            Err(Failure::usage("cannot log in", why, format!("choose one with --method {kind} --mount PATH")))
        }
    }
}

/// Lists the auth mounts of this type.
async fn list_mounts(api: &VaultApi, kind: &str) -> Result<Vec<String>, Failure> {
    let response = api.request("/v1/sys/internal/ui/mounts", None).await?;
    let mounts = response.body["data"]["auth"].as_object().into_iter().flatten();
    Ok(mounts.filter(|(_, mount)| mount["type"] == kind).map(|(path, _)| path.trim_matches('/').to_owned()).collect())
}
