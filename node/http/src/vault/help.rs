//! Path help for `?help=1`, which `vault path-help` sends.

use super::call::Call;
use super::mounts::{DATABASE as DATABASE_ENGINE, PKI, SSH, TRANSIT};
use super::reply::{Refusal, Reply};
use super::{Vault, auth};
use axum::http::StatusCode;
use serde_json::json;

/// Appended to every help text.
const MANUAL: &str = "The page \"Clients of Vault and OpenBao\" of the manual (use/vault.md) says what each path does here.";

const SYSTEM: &str =
    "The system backend: mounts, auth methods, policies, leases, response wrapping, the seal and members of the cluster.";
const TOKENS: &str = "The token store: create, look up, renew and revoke tokens, and manage token roles.";
const AUTH_METHOD: &str = "An auth method: its roles or users, and `login`.";
const CUBBYHOLE: &str = "The cubbyhole backend: private storage for each token, deleted when the token expires.";
const IDENTITY: &str = "The identity store: entities, groups, their aliases, and signed identity tokens.";
const DATABASE: &str = "The database backend: connections, roles, and dynamic credentials.";
const KV_V2: &str =
    "The key-value backend, version 2: `data/`, `metadata/`, `delete/`, `undelete/`, `destroy/`, `subkeys/` and `config`.";
const KV_V1: &str = "The key-value backend, version 1: one value at each path.";

pub(super) async fn respond(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    vault.authenticate(call).await?;
    let path = call.path.trim_matches('/');
    let found = help_text(vault, call, path);
    let found = found.ok_or_else(|| Refusal::no_handler(path).recorded())?;
    Ok(Reply::Json(StatusCode::OK, json!({ "help": format!("{found}\n\n{MANUAL}\n"), "see_also": null })))
}

fn help_text(vault: &Vault, call: &Call, path: &str) -> Option<&'static str> {
    let (first, rest) = path.split_once('/').unwrap_or((path, ""));
    match (first, vault.mount_of(call, path)) {
        ("sys", _) => Some(SYSTEM),
        ("cubbyhole", _) => Some(CUBBYHOLE),
        ("auth", _) if rest == "token" || rest.starts_with("token/") => Some(TOKENS),
        ("auth", _) => auth::is_mounted(vault, rest).then_some(AUTH_METHOD),
        (_, Some((mount, _))) => Some(match mount.engine() {
            Some(TRANSIT) => "The transit backend: named keys that encrypt, decrypt, sign and verify.",
            Some(DATABASE_ENGINE) => DATABASE,
            Some(SSH) => "The ssh backend: certificate authorities that sign SSH keys, and one-time passwords.",
            Some(PKI) => "The pki backend: a certificate authority with its roles.",
            _ if mount.is_versioned => KV_V2,
            _ => KV_V1,
        }),
        ("identity", None) => Some(IDENTITY),
        ("database", None) => Some(DATABASE),
        _ => None,
    }
}
