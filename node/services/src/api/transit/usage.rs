//! Uses a key, and records what came of it.
//!
//! Whether a ciphertext decrypts is known only after the work. So a caller who is allowed by this node's state has the work done first,
//! and the record follows: `done`, or `refused` if nothing succeeded. No result is returned before the record has committed.

use super::key_handle::Keyring;
use super::{OfKey, TransitService, transit};
use crate::request::{Caller, Reply};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::areas::transit::{Deed, TransitCommand, TransitKey};
use node_domain::{Rejection, limits};
use proto::v1;
use std::sync::Arc;

/// What is done with which version of a key (0: the newest), and for how many items.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    pub(super) deed: Deed,
    pub(super) version: u32,
    pub(super) items: usize,
}

/// The result for one item of a request.
pub(super) trait ItemResult: Send + 'static {
    /// Empty if it succeeded.
    fn error(&self) -> &str;
}

macro_rules! item_results {
    ($($item:ty),*) => {
        $(impl ItemResult for $item {
            fn error(&self) -> &str { &self.error }
        })*
    };
}

item_results!(v1::CipherText, v1::OpenedText, v1::SignatureText, v1::VerifiedText);

impl ItemResult for v1::DataKeyResponse {
    fn error(&self) -> &str {
        ""
    }
}

/// The work for all items of a message.
type Work<M, T> = fn(&mut Keyring, &M) -> Reply<Vec<T>>;

impl TransitService {
    /// The results of `work`, and the number of the record.
    pub(super) async fn perform<M: OfKey + Send + 'static, T: ItemResult>(
        &self,
        caller: &Caller,
        message: M,
        usage: Usage,
        work: Work<M, T>,
    ) -> Reply<(Vec<T>, u64)> {
        let message = Arc::new(message);
        let run = |ring: Keyring| {
            let message = message.clone();
            ring.work(move |ring| work(ring, &message))
        };
        let mut early = None;
        if let Some(ring) = self.permitted_ring(caller, &*message, usage, &self.0.view()) {
            let (key, results) = (ring.key.clone(), run(ring).await);
            // This node may have failed because it does not know the newest version of the key yet.
            if let Some(failure) = failure(&results).filter(|_| has_no_success(&results))
                && self.is_current(caller, &*message, usage, &key).await
            {
                return match self.0.decided(caller, &*message, Err(failure)).await? {
                    Ok(_) | Err(Rejection::Invalid(_)) => Ok((results?, self.0.view().state.revision().0)),
                    Err(other) => Err(other.into()),
                };
            }
            early = Some((key, results));
        }
        let ring = self.used(caller, &*message, usage.deed, usage.version, usage.items).await?;
        let index = ring.index;
        let results = match early {
            Some((key, results)) if Arc::ptr_eq(&key, &ring.key) => results,
            _ => run(ring).await,
        };
        if let Some(failure) = failure(&results) {
            // The use is recorded already, and the items that succeeded are returned even if this second record is lost.
            drop(self.0.decided(&caller.again(), &*message, Err(failure)).await);
        }
        Ok((results?, index))
    }

    /// The key, if the leader would allow the request in the state of `view`.
    fn permitted_ring(&self, caller: &Caller, message: &impl OfKey, usage: Usage, view: &View) -> Option<Keyring> {
        caller.admitted().ok()?;
        let (environment, name) = message.named().ok()?;
        let key = view.state.areas().transit.key(&environment, &name)?.clone();
        let home = view.state.environment(&environment).ok()?.about.clone();
        let Usage { deed, version, items } = usage;
        let texts = u32::try_from(items).ok().filter(|_| items <= limits::TRANSIT_TEXTS_MAX)?;
        let command = transit(TransitCommand::Use { environment, key: name, deed, version, texts });
        self.0.foresee(caller, &command).is_none().then(|| Keyring::new(self.0.clone(), home, key, (version, 0), 0))
    }

    /// Whether the request is still allowed and the key unchanged after this node has caught up with the leader.
    async fn is_current(&self, caller: &Caller, message: &impl OfKey, usage: Usage, key: &Arc<TransitKey>) -> bool {
        let view = self.0.catch_up(caller).await;
        self.permitted_ring(caller, message, usage, &view).is_some_and(|ring| Arc::ptr_eq(&ring.key, key))
    }
}

fn has_no_success<T: ItemResult>(results: &Result<Vec<T>, Refused>) -> bool {
    results.iter().flatten().all(|item| !item.error().is_empty())
}

/// What is recorded if the request or some of its items failed.
fn failure<T: ItemResult>(results: &Result<Vec<T>, Refused>) -> Option<Rejection> {
    let items = match results {
        Ok(items) => items,
        Err(refused) => return Some(Rejection::invalid(refused.to_string())),
    };
    let mut errors = items.iter().map(ItemResult::error).filter(|error| !error.is_empty());
    let first = errors.next()?;
    Some(Rejection::invalid(format!("{} of {} items failed: {first}", errors.count() + 1, items.len())))
}
