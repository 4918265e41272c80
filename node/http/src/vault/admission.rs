//! Checks a large body against the limits of its route, and the caller's permission, before the body is parsed into a tree.

use super::call::{Call, Verb};
use super::mounts::{Mount, TRANSIT};
use super::reply::Refusal;
use super::{Vault, native_rules};
use crate::body;
use crate::limits::{self, BATCH, SETTINGS, VALUE};
use axum::body::Body;
use axum::extract::Request;
use node_domain::limits::{GROUP_MEMBERS_MAX, TOKEN_POLICIES_MAX};
use node_services::request::json_limits::{Excess, JsonLimits};

/// A body within these limits is cheap to parse, so it is accepted from any client on any path.
const SMALL: JsonLimits = JsonLimits { bytes: 64 << 10, values: 1024, objects: 256, ..SETTINGS };
/// Data to hash, which every token may send.
const HASH_INPUT: JsonLimits = JsonLimits { bytes: body::BYTES_MAX, ..SMALL };

impl Vault {
    /// Returns the request unchanged if its body may be parsed.
    pub(super) async fn admit(&self, request: Request) -> Result<Request, Refusal> {
        let (parts, bytes) = request.into_parts();
        let bytes = body::read(bytes).await.map_err(|error| Refusal::new(error.code, vec![error.status.message().to_owned()]))?;
        // A snapshot is not parsed.
        if check(&SMALL, &bytes).is_err() && !parts.uri.path().starts_with("/v1/sys/storage/raft/snapshot") {
            let head = Request::from_parts(parts.clone(), Body::empty());
            let times = self.services.authn.clock.times(&self.services.view().state);
            let mut call = Call::read(&self.in_process, head, times).await?;
            let checked = match self.resolve_namespace(&mut call) {
                Ok(()) => {
                    self.assume_acl(&mut call);
                    self.qualify_path(&mut call);
                    self.check_large(&call, &bytes).await
                }
                Err(refusal) => Err(refusal),
            };
            if let Err(refusal) = checked {
                return Err(self.audit_refusal(&call, refusal).await);
            }
        }
        Ok(Request::from_parts(parts, bytes.into()))
    }

    async fn check_large(&self, call: &Call, bytes: &[u8]) -> Result<(), Refusal> {
        let max = match call.path.split('/').next().unwrap_or_default() {
            "sys" if call.path.starts_with("sys/tools/hash") => &HASH_INPUT,
            "sys" | "auth" | "cubbyhole" => &SETTINGS,
            "database" | "identity" if self.mount_of(call, &call.path).is_none() => &SETTINGS,
            _ => {
                let (mount, rest) = self.resolve_mount(call).await?;
                self.limits_for_mount(call, &mount, &rest).await?
            }
        };
        check(max, bytes).map_err(|excess| Refusal::invalid(limits::refusal(max, excess).to_string()))
    }

    /// Returns the body limits for a path of a mount. The larger limits for secret values and transit batches require write
    /// permission on the path.
    async fn limits_for_mount(&self, call: &Call, mount: &Mount, rest: &str) -> Result<&'static JsonLimits, Refusal> {
        let large_limits = match mount.engine() {
            None => &VALUE,
            Some(TRANSIT) if rest.split('/').next() == Some("hash") => return Ok(&HASH_INPUT),
            Some(TRANSIT) => &BATCH,
            Some(_) => return Ok(&SETTINGS),
        };
        // The hash function may follow the name of the key, and a backup may be restored under the name that it contains.
        let is_signing =
            large_limits.bytes == BATCH.bytes && ["sign/", "verify/", "hmac/"].iter().any(|prefix| rest.starts_with(prefix));
        let rest = rest.match_indices('/').nth(1).filter(|_| is_signing).map_or(rest, |(end, _)| &rest[..end]);
        if mount.engine().is_some() && rest.trim_end_matches('/') == "restore" {
            return Ok(&HASH_INPUT);
        }
        let permissions = native_rules::permissions(mount, rest);
        let writes = permissions.iter().filter(|(word, ..)| matches!(*word, "create" | "update"));
        let needed: Vec<(&str, &str)> =
            writes.flat_map(|(_, needed, path)| needed.split(',').map(move |capability| (capability, path.as_str()))).collect();
        if needed.is_empty() || !matches!(call.verb, Verb::Write | Verb::Patch) {
            return Ok(&SETTINGS);
        }
        self.authorize_any(call, &mount.location.environment, &needed).await?;
        Ok(large_limits)
    }
}

/// Checks a body, which is JSON or a form.
fn check(max: &JsonLimits, bytes: &[u8]) -> Result<(), Excess> {
    let exceeds = |byte: u8, count: usize| memchr::memchr_iter(byte, bytes).nth(count).is_some();
    if bytes.trim_ascii_start().starts_with(b"{") {
        max.check(bytes)?;
    } else if bytes.len() > max.bytes {
        return Err(Excess::Bytes(max.bytes));
    } else if exceeds(b'&', max.members.min(max.values)) {
        return Err(Excess::Members(max.members));
    }
    // Policies, claims and templates are documents inside of strings, and are parsed later. A secret value may contain any text.
    if max.bytes <= SETTINGS.bytes && exceeds(b'{', 2 * max.objects) {
        return Err(Excess::Objects(max.objects));
    }
    Ok(())
}

/// Refuses a list that is too long before any work is done for its items. A string with commas is a list, too.
pub(super) fn check_list(name: &str, list: Option<&serde_json::Value>) -> Result<(), Refusal> {
    // Check policy lists early: each unknown policy name creates an empty placeholder policy, which would remain if the request
    // were refused later.
    let max = if name.ends_with("policies") { TOKEN_POLICIES_MAX } else { GROUP_MEMBERS_MAX };
    let is_too_long = match list {
        Some(serde_json::Value::String(text)) => text.trim_end_matches(',').split(',').nth(max).is_some(),
        Some(serde_json::Value::Array(items)) => items.len() > max,
        _ => false,
    };
    if is_too_long {
        Err(Refusal::invalid(format!("the request is too large: {name:?} has more than {max} items")))
    } else {
        Ok(())
    }
}
