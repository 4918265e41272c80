//! Decrypts the values of a change request, after the audit record of the reveal has committed.

use crate::api::convert;
use crate::api::read::readable_versions;
use crate::api::write::crypto_rejection;
use crate::request::{Caller, Committed, Reply, ServiceContext};
use node_core::status::Refused;
use proto::v1;

pub(super) async fn decrypt_values(
    services: &ServiceContext,
    caller: &Caller,
    done: Committed,
    id: u64,
) -> Reply<v1::RevealChangeResponse> {
    let viewer = caller.token_for_reply(&done.view)?.principal.clone();
    let view = &done.view;
    let mut stored = readable_versions(done.reply)?.into_iter();
    let closed = || Refused::failed_precondition(format!("change request {id} was closed meanwhile"));
    let changes = &view.state.areas().changes;
    let change = &changes.request(id).ok_or_else(closed)?.change;
    let environment = change.environment().ok_or_else(closed)?;
    let mut items = Vec::new();
    for (position, item) in (0_u32..).zip(change.items()) {
        if !item.step.adds_version() {
            continue;
        }
        let current = match stored.next() {
            Some(Ok(readable)) => services.read_version(view, environment, readable).await?.value,
            _ => None,
        };
        let proposed = if let Some(Ok(source)) = stored.next() {
            services.read_version(view, environment, source).await?.value
        } else {
            let clearance = view.state.reveal_clearance(&viewer, id, position).ok_or_else(closed)?;
            let payload = changes.value(id, position).and_then(|pending| pending.payload.as_ref()).ok_or_else(closed)?;
            let plaintext = services
                .barrier
                .open(&view.state.environment(environment)?.metadata, clearance, payload)
                .map_err(crypto_rejection)?;
            let value = convert::value_to_proto(&plaintext, clearance.seal().structured);
            Some(value.map_err(|error| Refused::fault("decrypt a value", &error))?)
        };
        items.push(v1::RevealedItem { path: item.path.to_string(), current, proposed });
    }
    Ok(v1::RevealChangeResponse { items, index: done.index })
}
