//! Version 1: one value at each path. Holdfast keeps the ones before; clients of Vault are shown the newest.

use super::values::Found;
use super::{Target, metadata};
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{LEASE_SECONDS, Mount};
use crate::vault::reply::{Answer, Envelope, Refusal};
use crate::vault::times;
use serde_json::{Map, Value};

pub(super) async fn answer(vault: &Vault, call: &Call, mount: &Mount, path: &str) -> Result<Answer, Refusal> {
    if call.verb == Verb::List {
        return metadata::list(vault, call, &mount.place, path).await;
    }
    if call.verb == Verb::Read && path.is_empty() {
        return Err(Refusal::unsupported_path());
    }
    if path.is_empty() || path.ends_with('/') {
        return Err(Refusal::bad("cannot write to a path ending in '/'"));
    }
    let target = Target::new(vault, call, &mount.place, path);
    match call.verb {
        Verb::Read => {
            let Found { data, of, .. } = target.get(0).await.map_err(Refusal::without_data)?;
            let of_mount = mount.lease_seconds("default_lease_ttl");
            let lease_seconds = lease(&data).unwrap_or(if of_mount > 0 { of_mount } else { LEASE_SECONDS });
            Ok(Envelope { data: data.into(), lease_seconds, of, ..Envelope::default() }.into())
        }
        Verb::Write if call.body.is_empty() => Err(Refusal::bad("missing data fields")),
        Verb::Write => target.put(call.whole_body(), None).await.map(|_| Answer::Nothing),
        Verb::Delete => metadata::remove(&target).await,
        Verb::Patch | Verb::List => Err(Refusal::unsupported_operation()),
    }
}

/// How soon a client is to ask again, where the value says so.
fn lease(data: &Map<String, Value>) -> Option<u64> {
    let said = data.get("ttl").or_else(|| data.get("lease"))?;
    let seconds = said.as_u64().or_else(|| u64::try_from(times::parse_ms(said.as_str()?)? / 1000).ok());
    seconds.filter(|seconds| *seconds > 0)
}
