//! Unwraps a wrapping token exactly once, even if the leader fails before it responds.
//!
//! The journal then shows whether that leader unwrapped it for this call. The contents come from this node's earlier view,
//! because the newer state no longer has them.

use super::login_command;
use super::wrapping::extract_wrapped;
use crate::api::audit::offload_read;
use crate::request::{Caller, Reply, ServiceContext};
use node_core::engine::SubmitError;
use node_core::status::Refused;
use node_domain::identity::{IdentityEvent, LoginCommand, Wrapped};
use node_domain::ids::{Accessor, TokenHash};
use node_domain::{Command, Event, RequestMeta};
use proto::v1;
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use std::ops::Range;
use storage::journal_index::{RecordFilter, Search};
use tokio::time::Instant;

/// Maximum attempts when leaders fail one after another.
const ATTEMPTS_MAX: u32 = 3;
/// The number of records that are read at a time.
const PAGE_SIZE: usize = 16;

impl ServiceContext {
    /// Consumes a wrapping token, and returns its encrypted contents.
    pub(super) async fn unwrap_once(&self, caller: &Caller, message: &v1::UnwrapRequest, hash: TokenHash) -> Reply<Wrapped> {
        let lock = tokio::time::timeout_at(caller.deadline, self.unwrap_locks.lock(hash)).await;
        let _guard = lock.map_err(|_| Refused::unavailable("another request is unwrapping this token: try again"))?;
        let mut tries = 1;
        loop {
            let before = self.view();
            let unknown = match self.submit(caller, message, Ok(login_command(LoginCommand::Unwrap { hash }))).await {
                Err(unknown @ Refused::Submit(SubmitError::Unknown(_)))
                    if tries < ATTEMPTS_MAX && Instant::now() < caller.deadline =>
                {
                    unknown
                }
                done => return extract_wrapped(done?.reply),
            };
            // Anything that the failed leader committed precedes the next record.
            let meta = RequestMeta { request: uuid::Uuid::new_v4().into_bytes(), ..caller.meta.clone() };
            let next = self.forwarder.submit_for_caller(meta, Command::CatchUp, caller.deadline, caller.leader_timeout).await;
            let Ok((_, after)) = next else { return Err(unknown) };
            let new_records = before.state.revision().0 + 1..after.state.revision().0 + 1;
            if let Some(unwrapped) = after.state.identity().wrapped(&hash).filter(|wrapped| wrapped.unwrapped.is_some())
                && self.has_unwrapped(caller, unwrapped.accessor, new_records).await?
            {
                // A lagging node may never have had the contents.
                let lost =
                    "the token was unwrapped, but the response was lost when the leader changed: ask for a new wrapping token";
                return before.state.identity().wrapped(&hash).cloned().ok_or_else(|| Refused::failed_precondition(lost));
            }
            tries += 1;
        }
    }

    /// Whether one of `records` shows that this request, at this node, unwrapped this token.
    async fn has_unwrapped(&self, caller: &Caller, accessor: Accessor, records: Range<u64>) -> Reply<bool> {
        let source = caller.meta.source.clone();
        let index = self.index.clone();
        let filter = RecordFilter { request: Some(caller.meta.request), ..RecordFilter::default() };
        offload_read(move || {
            let mut search = Search::new(index, filter, records, true);
            while let Some(found) = search.next(PAGE_SIZE)? {
                if found.iter().any(|(_, record)| unwrapped_accessor(record, &source) == Some(accessor)) {
                    return Ok(true);
                }
            }
            Ok(false)
        })
        .await
    }
}

/// Returns the accessor of the token that a record unwrapped, if its request came from `source`.
fn unwrapped_accessor(record: &[u8], source: &str) -> Option<Accessor> {
    let leaf = Leaf::decode(record).ok().filter(|leaf| leaf.source == source)?;
    match codec::decode(Kind::Event, leaf.detail).ok()? {
        Event::Identity(IdentityEvent::Unwrapped { accessor, .. }) => Some(accessor),
        _ => None,
    }
}
