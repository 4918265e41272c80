//! KV version 1: one value per path. Holdfast keeps earlier versions, but Vault clients see only the newest.

use super::values::ReadResult;
use super::{Target, metadata};
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{LEASE_SECONDS, Mount};
use crate::vault::reply::{Envelope, Refusal, Reply};
use crate::vault::times;
use serde_json::{Map, Value};

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount, path: &str) -> Result<Reply, Refusal> {
    if call.verb == Verb::List {
        return metadata::list(vault, call, &mount.location, path).await;
    }
    if call.verb == Verb::Read && path.is_empty() {
        return Err(Refusal::unsupported_path());
    }
    if path.is_empty() || path.ends_with('/') {
        return Err(Refusal::invalid("cannot write to a path ending in '/'"));
    }
    let target = Target::new(vault, call, &mount.location, path);
    match call.verb {
        Verb::Read => {
            let ReadResult { data, source, .. } = target.get(0).await.map_err(Refusal::without_data)?;
            let mount_ttl = mount.lease_seconds("default_lease_ttl");
            let lease_seconds = ttl_hint(&data).unwrap_or(if mount_ttl > 0 { mount_ttl } else { LEASE_SECONDS });
            Ok(Envelope { data: data.into(), lease_seconds, source, ..Envelope::default() }.into())
        }
        Verb::Write if call.body.is_empty() => Err(Refusal::invalid("missing data fields")),
        Verb::Write => target.put(call.whole_body(), None).await.map(|_| Reply::NoContent),
        Verb::Delete => metadata::remove(&target).await,
        Verb::Patch | Verb::List => Err(Refusal::unsupported_operation()),
    }
}

/// Returns the refresh interval in seconds from the value's `ttl` or `lease` field.
fn ttl_hint(data: &Map<String, Value>) -> Option<u64> {
    let value = data.get("ttl").or_else(|| data.get("lease"))?;
    let seconds = value.as_u64().or_else(|| u64::try_from(times::parse_ms(value.as_str()?)? / 1000).ok());
    seconds.filter(|seconds| *seconds > 0)
}
