//! Opens a wrapping exactly once, also if the leader is lost before it answers.
//!
//! The journal then says whether that leader has opened it for this very call. The contents come from the state that this node had before,
//! because the newer one has them no more.

use super::without_token;
use super::wrapping::handed_over;
use crate::api::audit::offloaded;
use crate::request::{Caller, Reply, ServiceContext};
use node_core::engine::Lost;
use node_core::status::Refused;
use node_domain::identity::{IdentityEvent, LoginCommand, Wrapped};
use node_domain::ids::{Accessor, TokenHash};
use node_domain::{Ask, Command, Event};
use proto::v1;
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use std::ops::Range;
use storage::journal_index::{Search, Wanted};
use tokio::time::Instant;

/// How often an opening is brought to a leader, when leaders are lost one after the other.
const TRIES: u32 = 3;
/// Records of one request that are read at a time.
const SEARCHED_AT_ONCE: usize = 16;

impl ServiceContext {
    /// Has the cluster hand over what is wrapped.
    pub(super) async fn open_once(&self, caller: &Caller, asked: &v1::UnwrapRequest, hash: TokenHash) -> Reply<Wrapped> {
        let turn = tokio::time::timeout_at(caller.deadline, self.unwrap_locks.lock(hash)).await;
        let _turn = turn.map_err(|_| Refused::unavailable("another request is unwrapping this token: try again"))?;
        let mut tries = 1;
        loop {
            let before = self.view();
            let doubt = match self.submit(caller, asked, Ok(without_token(LoginCommand::Unwrap { hash }))).await {
                Err(doubt @ Refused::Lost(Lost::Unknown(_))) if tries < TRIES && Instant::now() < caller.deadline => doubt,
                done => return handed_over(done?.answer),
            };
            // Whatever the lost leader has committed stands before the next record.
            let ask = Ask { request: uuid::Uuid::new_v4().into_bytes(), ..caller.ask.clone() };
            let next = self.conduit.submit_for_caller(ask, Command::CatchUp, (caller.deadline, caller.patience)).await;
            let Ok((_, after)) = next else { return Err(doubt) };
            let meanwhile = before.state.revision().0 + 1..after.state.revision().0 + 1;
            if let Some(opened) = after.state.identity().wrapped(&hash).filter(|wrapped| wrapped.unwrapped.is_some())
                && self.has_opened(caller, opened.accessor, meanwhile).await?
            {
                // A node that lagged behind has never had the contents.
                let lost =
                    "the token was unwrapped, but the response was lost when the leader changed: ask for a new wrapping token";
                return before.state.identity().wrapped(&hash).cloned().ok_or_else(|| Refused::failed_precondition(lost));
            }
            tries += 1;
        }
    }

    /// Whether one of these records says that this request, at this node, has opened this wrapping.
    async fn has_opened(&self, caller: &Caller, wrapping: Accessor, records: Range<u64>) -> Reply<bool> {
        let (source, index) = (caller.ask.source.clone(), self.index.clone());
        let wanted = Wanted { request: Some(caller.ask.request), ..Wanted::default() };
        offloaded(move || {
            let mut search = Search::new(index, wanted, records, true);
            while let Some(found) = search.next(SEARCHED_AT_ONCE)? {
                if found.iter().any(|(_, record)| opened_by(record, &source) == Some(wrapping)) {
                    return Ok(true);
                }
            }
            Ok(false)
        })
        .await
    }
}

/// The wrapping that a record says was opened, if the request came from this source.
fn opened_by(record: &[u8], source: &str) -> Option<Accessor> {
    let leaf = Leaf::decode(record).ok().filter(|leaf| leaf.source == source)?;
    match codec::decode(Kind::Event, leaf.detail).ok()? {
        Event::Identity(IdentityEvent::Unwrapped { accessor, .. }) => Some(accessor),
        _ => None,
    }
}
