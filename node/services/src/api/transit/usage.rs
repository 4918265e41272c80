//! Runs an operation with a key, and records its outcome.
//!
//! Whether a ciphertext decrypts is known only after the work. So if this node's state authorizes the caller, the work runs first
//! and the record follows: `done`, or `refused` if nothing succeeded. No result is returned before the record has committed.

use super::key_handle::KeyHandle;
use super::{KeyRequest, TransitService, transit};
use crate::request::{Caller, Reply};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::areas::transit::{KeyOperation, TransitCommand, TransitKey};
use node_domain::{Rejection, RejectionKind, limits};
use proto::v1;
use std::sync::Arc;

/// An operation, its key version (0: the newest), and its number of items.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    pub(super) operation: KeyOperation,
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
type Work<M, T> = fn(&mut KeyHandle, &M) -> Reply<Vec<T>>;

impl TransitService {
    /// Runs `work` and records the use of the key. Returns the results, and the number of the audit record.
    pub(super) async fn perform<M: KeyRequest + Send + 'static, T: ItemResult>(
        &self,
        caller: &Caller,
        message: M,
        usage: Usage,
        work: Work<M, T>,
    ) -> Reply<(Vec<T>, u64)> {
        let message = Arc::new(message);
        let run = |handle: KeyHandle| {
            let message = message.clone();
            handle.offload(move |handle| work(handle, &message))
        };
        let mut speculative = None;
        if let Some(handle) = self.authorized_handle(caller, &*message, usage, &self.0.view()) {
            let key = handle.key.clone();
            let results = run(handle).await;
            // This node may have failed because it does not know the newest version of the key yet.
            if let Some(failure) = failure(&results).filter(|_| has_no_success(&results))
                && self.is_current(caller, &*message, usage, &key).await
            {
                return match self.0.try_submit(caller, &*message, Err(failure)).await? {
                    Ok(_) => Ok((results?, self.0.view().state.revision().0)),
                    Err(rejection) if rejection.kind() == RejectionKind::Invalid => {
                        Ok((results?, self.0.view().state.revision().0))
                    }
                    Err(other) => Err(self.0.view().state.label_denial(other).into()),
                };
            }
            speculative = Some((key, results));
        }
        let handle = self.record_use(caller, &*message, usage.operation, usage.version, usage.items).await?;
        let index = handle.index;
        let results = match speculative {
            Some((key, results)) if Arc::ptr_eq(&key, &handle.key) => results,
            _ => run(handle).await,
        };
        if let Some(failure) = failure(&results) {
            // The use is recorded already, and the items that succeeded are returned even if this second record is lost.
            drop(self.0.try_submit(&caller.follow_up(), &*message, Err(failure)).await);
        }
        Ok((results?, index))
    }

    /// The key, if the leader would allow the request in the state of `view`.
    fn authorized_handle(&self, caller: &Caller, message: &impl KeyRequest, usage: Usage, view: &View) -> Option<KeyHandle> {
        caller.check_admitted().ok()?;
        let (environment, name) = message.parse_key().ok()?;
        let key = view.state.areas().transit.key(&environment, &name)?.clone();
        let env = view.state.environment(&environment).ok()?.metadata.clone();
        let Usage { operation, version, items } = usage;
        let count = u32::try_from(items).ok().filter(|_| items <= limits::TRANSIT_BATCH_MAX)?;
        let command = transit(TransitCommand::Use { environment, key: name, operation, version, texts: count });
        self.0.predict_rejection(caller, &command).is_none().then(|| KeyHandle::new(self.0.clone(), env, key, (version, 0), 0))
    }

    /// Whether the request is still allowed and the key unchanged after this node has caught up with the leader.
    async fn is_current(&self, caller: &Caller, message: &impl KeyRequest, usage: Usage, key: &Arc<TransitKey>) -> bool {
        let view = self.0.catch_up(caller).await;
        self.authorized_handle(caller, message, usage, &view).is_some_and(|handle| Arc::ptr_eq(&handle.key, key))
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
