//! Checks a large body against the limits of its route, and the caller's permission, before the body is parsed into a tree.

use super::call::{Call, Verb};
use super::mounts::{Mount, TRANSIT};
use super::reply::Refusal;
use super::{Vault, legacy_policies};
use crate::http::body;
use crate::limits::{self, BATCH, SETTINGS, VALUE};
use axum::body::Body;
use axum::extract::Request;
use node_domain::limits::{GROUP_MEMBERS_MAX, TOKEN_POLICIES_MAX};
use node_services::request::json_limits::{Excess, JsonLimits};

/// A body within these limits is cheap to parse, whoever sends it and wherever it goes.
const SMALL: JsonLimits = JsonLimits { bytes: 64 << 10, values: 1024, objects: 256, ..SETTINGS };
/// Data to hash, which every token may send.
const HASHED: JsonLimits = JsonLimits { bytes: body::BYTES_MAX, ..SMALL };

impl Vault {
    /// The same request, if its body may be parsed.
    pub(super) async fn admit(&self, request: Request) -> Result<Request, Refusal> {
        let (parts, sent) = request.into_parts();
        let sent =
            body::read(sent).await.map_err(|unread| Refusal::new(unread.code, vec![unread.status.message().to_owned()]))?;
        // A snapshot is not parsed.
        if check(&SMALL, &sent).is_err() && !parts.uri.path().starts_with("/v1/sys/storage/raft/snapshot") {
            let head = Request::from_parts(parts.clone(), Body::empty());
            let times = self.door.authn.clock.times(&self.door.view().state);
            let mut call = Call::read(&self.inside, head, times).await?;
            let checked = match self.find_namespace(&mut call) {
                Ok(()) => {
                    self.assume_acl(&mut call);
                    self.lead(&mut call);
                    self.check_large(&call, &sent).await
                }
                Err(refusal) => Err(refusal),
            };
            if let Err(refusal) = checked {
                return Err(self.on_record(&call, refusal).await);
            }
        }
        Ok(Request::from_parts(parts, sent.into()))
    }

    async fn check_large(&self, call: &Call, sent: &[u8]) -> Result<(), Refusal> {
        let most = match call.path.split('/').next().unwrap_or_default() {
            "sys" if call.path.starts_with("sys/tools/hash") => &HASHED,
            "sys" | "auth" | "cubbyhole" => &SETTINGS,
            "database" | "identity" if self.mount_of(call, &call.path).is_none() => &SETTINGS,
            _ => {
                let (mount, rest) = self.asked_mount(call).await?;
                self.limits_in(call, &mount, &rest).await?
            }
        };
        check(most, sent).map_err(|excess| Refusal::bad(limits::refusal(most, excess).to_string()))
    }

    /// Only a caller who may write to the path gets the limits of values and batches.
    async fn limits_in(&self, call: &Call, mount: &Mount, rest: &str) -> Result<&'static JsonLimits, Refusal> {
        let wide = match mount.engine() {
            None => &VALUE,
            Some(TRANSIT) if rest.split('/').next() == Some("hash") => return Ok(&HASHED),
            Some(TRANSIT) => &BATCH,
            Some(_) => return Ok(&SETTINGS),
        };
        // The hash function may follow the name of the key, and a backup may be restored under the name that it contains.
        let is_signing = wide.bytes == BATCH.bytes && ["sign/", "verify/", "hmac/"].iter().any(|work| rest.starts_with(work));
        let rest = rest.match_indices('/').nth(1).filter(|_| is_signing).map_or(rest, |(end, _)| &rest[..end]);
        if mount.engine().is_some() && rest.trim_end_matches('/') == "restore" {
            return Ok(&HASHED);
        }
        let rights = legacy_policies::rights(mount, rest);
        let writing = rights.iter().filter(|(word, ..)| matches!(*word, "create" | "update"));
        let needed: Vec<(&str, &str)> =
            writing.flat_map(|(_, needed, path)| needed.split(',').map(move |right| (right, path.as_str()))).collect();
        if needed.is_empty() || !matches!(call.verb, Verb::Write | Verb::Patch) {
            return Ok(&SETTINGS);
        }
        self.check_any(call, &mount.place.environment, &needed).await?;
        Ok(wide)
    }
}

/// Checks a body, which is JSON or a form.
fn check(most: &JsonLimits, sent: &[u8]) -> Result<(), Excess> {
    let exceeds = |byte: u8, count: usize| memchr::memchr_iter(byte, sent).nth(count).is_some();
    if sent.trim_ascii_start().starts_with(b"{") {
        most.check(sent)?;
    } else if sent.len() > most.bytes {
        return Err(Excess::Bytes(most.bytes));
    } else if exceeds(b'&', most.members.min(most.values)) {
        return Err(Excess::Members(most.members));
    }
    // Policies, claims and templates are documents inside of strings, and are parsed later. A secret value may contain any text.
    if most.bytes <= SETTINGS.bytes && exceeds(b'{', 2 * most.objects) {
        return Err(Excess::Objects(most.objects));
    }
    Ok(())
}

/// Refuses a list that is too long before any work is done for its items. A string with commas is a list, too.
pub(super) fn check_list(name: &str, list: Option<&serde_json::Value>) -> Result<(), Refusal> {
    // A policy that is named before it exists gets a placeholder, which a later refusal would leave behind.
    let most = if name.ends_with("policies") { TOKEN_POLICIES_MAX } else { GROUP_MEMBERS_MAX };
    let is_too_long = match list {
        Some(serde_json::Value::String(text)) => text.trim_end_matches(',').split(',').nth(most).is_some(),
        Some(serde_json::Value::Array(items)) => items.len() > most,
        _ => false,
    };
    if is_too_long { Err(Refusal::bad(format!("the request is too large: {name:?} has more than {most} items"))) } else { Ok(()) }
}
