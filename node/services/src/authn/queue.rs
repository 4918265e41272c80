//! Queues in which logins wait for an identity provider or a password check, until their caller's deadline.
//!
//! Unauthenticated clients cause this work, so only a few requests run at once. Each provider has its own queue: a slow one delays no other.

use node_core::network::{Network, network};
use node_core::status::{Code, Refused};
use node_core::unauthenticated::CONNECTIONS_MAX;
use node_core::unauthenticated::rate_limit::{Buckets, Rate};
use node_core::unauthenticated::slots::SlotPool;
use node_domain::ids::BadName;
use node_domain::{Reason, Rejection};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// The deadline of a login whose client sets none. It equals hvac's timeout, and is half of the Vault CLI's.
pub const LOGIN_DEADLINE: Duration = Duration::from_secs(30);
/// How long a login keeps its slot after the provider has reported overload. It limits the rate of retries there.
pub(super) const OVERLOAD_PAUSE: Duration = Duration::from_millis(250);
/// The maximum number of logins waiting in one queue. It leaves connections for the clients of other providers.
const WAITING_MAX: usize = CONNECTIONS_MAX * 5 / 6;
/// Maximum number of waiting logins from one network.
const PER_NETWORK_MAX: usize = CONNECTIONS_MAX * 2 / 3;

/// Limits the log to one line in five seconds for each provider and cause.
static LOG_LIMITER: LazyLock<Mutex<Buckets<String>>> =
    LazyLock::new(|| Mutex::new(Buckets::new(Rate { burst: 1.0, per_second: 0.2 }, 1024)));

/// The network and deadlines of a queued login.
#[derive(Clone, Copy, Debug)]
pub struct Waiter {
    pub(super) network: Network,
    /// The latest time to start the check. The client would probably abandon a later one, so under sustained overload no login
    /// would finish.
    pub(super) start_by: Instant,
    /// The latest time to finish the check. It leaves time to commit the login, or to return an error.
    pub(super) finish_by: Instant,
}

impl Waiter {
    /// A caller at this address whose deadline is `time_left` away.
    pub fn new(address: Option<IpAddr>, time_left: Duration) -> Waiter {
        let now = Instant::now();
        Waiter { network: address.map(network), start_by: now + time_left * 3 / 4, finish_by: now + time_left * 9 / 10 }
    }
}

/// This node or a provider is overloaded. The credential was not checked, so this is not a failed login and has no audit record.
#[derive(Debug, PartialEq, Eq)]
pub struct Busy;

impl Busy {
    /// Counts a shed login, and logs the cause. Only the origin of a URL is logged, because the rest may be secret.
    pub(super) fn report(provider: &str, cause: &str) -> Busy {
        metrics::counter!("holdfast_logins_shed_total").increment(1);
        let provider = url::Url::parse(provider).map_or_else(|_| provider.to_owned(), |url| url.origin().ascii_serialization());
        if LOG_LIMITER.lock().take(&format!("{provider} {cause}"), 1.0, Instant::now()).is_ok() {
            tracing::warn!(provider, cause, "a login cannot be verified because of overload, and its client is told to retry");
        }
        Busy
    }
}

impl From<Busy> for Refused {
    fn from(Busy: Busy) -> Refused {
        Refused::with_reason(Code::Unavailable, Reason::LoginOverload {})
    }
}

/// Why a credential was not checked.
#[derive(Debug)]
pub enum AttemptError {
    Rejected(Rejection),
    Busy,
}

impl AttemptError {
    /// The rejection to record.
    ///
    /// # Errors
    /// The response to overload, which is not recorded.
    pub fn into_rejection(self) -> Result<Rejection, Refused> {
        match self {
            AttemptError::Rejected(rejection) => Ok(rejection),
            AttemptError::Busy => Err(Busy.into()),
        }
    }
}

impl From<Rejection> for AttemptError {
    fn from(rejection: Rejection) -> AttemptError {
        AttemptError::Rejected(rejection)
    }
}

impl From<BadName> for AttemptError {
    fn from(error: BadName) -> AttemptError {
        AttemptError::Rejected(error.into())
    }
}

impl From<Busy> for AttemptError {
    fn from(Busy: Busy) -> AttemptError {
        AttemptError::Busy
    }
}

/// One queue for each name.
pub(super) struct LoginQueues {
    /// How many logins of one queue are checked at once.
    slots: usize,
    /// The queues that are in use.
    queues: Mutex<HashMap<String, Arc<Queue>>>,
}

struct Queue {
    slots: Arc<Semaphore>,
    waiting: Arc<SlotPool>,
}

/// The permission to check one login, until it is dropped.
pub(super) struct QueuePermit {
    _permit: OwnedSemaphorePermit,
    _queue: Arc<Queue>,
}

impl LoginQueues {
    pub(super) fn new(slots: usize) -> LoginQueues {
        LoginQueues { slots, queues: Mutex::default() }
    }

    /// Waits for a slot, in order of arrival. A full queue evicts the oldest login of the network that has the most.
    pub(super) async fn wait(&self, name: &str, waiter: Waiter) -> Result<QueuePermit, Busy> {
        let queue = self.queue(name);
        let entry = queue.waiting.acquire(waiter.network);
        let slots = queue.slots.clone();
        tokio::select! {
            biased;
            Ok(permit) = slots.acquire_owned() => Ok(QueuePermit { _permit: permit, _queue: queue }),
            () = entry.closed() => Err(Busy::report(name, "the queue is full")),
            () = tokio::time::sleep_until(waiter.start_by) => Err(Busy::report(name, "the caller's deadline passed in the queue")),
        }
    }

    fn queue(&self, name: &str) -> Arc<Queue> {
        let mut queues = self.queues.lock();
        queues.retain(|_, queue| Arc::strong_count(queue) > 1);
        let new = || {
            Arc::new(Queue { slots: Arc::new(Semaphore::new(self.slots)), waiting: SlotPool::new(WAITING_MAX, PER_NETWORK_MAX) })
        };
        queues.entry(name.to_owned()).or_insert_with(new).clone()
    }
}

#[cfg(test)]
pub(super) fn waiter_at(address: Option<IpAddr>) -> Waiter {
    Waiter::new(address, LOGIN_DEADLINE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;

    #[tokio::test(start_paused = true)]
    async fn a_provider_that_does_not_answer_holds_up_no_other() {
        let turns = LoginQueues::new(1);
        let waiter = waiter_at(None);
        let _held = turns.wait("away", waiter).await.unwrap();
        assert!(turns.wait("other", waiter).await.is_ok());
        assert!(turns.wait("away", waiter).await.is_err());
        assert!((waiter.start_by..waiter.finish_by).contains(&Instant::now()));
        assert_eq!(turns.queues.lock().len(), 1, "an unused queue is removed");
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_displaces_only_its_own_logins() {
        let turns = LoginQueues::new(1);
        let log_in = async |last: u8| {
            let slot = turns.wait("api", waiter_at(Some(IpAddr::from([192, 0, 2, last])))).await;
            tokio::time::sleep(Duration::from_millis(1)).await;
            slot.is_ok()
        };
        let served = join_all((0..1000).map(|number| log_in(u8::from(number < 10)))).await;
        assert_eq!(served[..10], [true; 10]);
        assert_eq!(served.iter().filter(|is_served| **is_served).count(), 10 + PER_NETWORK_MAX);
    }
}
