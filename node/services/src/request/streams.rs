//! Limits the streams that one principal has open on this node: watches, journal tails and streamed reads.
//!
//! A stream uses memory for as long as it lives, and a watch also examines every change, so request rate limits do not bound
//! their cost.

use crate::request::Caller;
use crate::request::change_feed::ChangeFeed;
use crate::request::rate_limit::ClientId;
use node_core::config::LimitsConfig;
use node_core::engine::View;
use node_domain::Rejection;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Watches of one principal, unless a limit is set: enough for 500 replicas with 8 worker processes each.
const WATCHES_DEFAULT: usize = 4096;
/// Appended to the error for a refused watch, because the limit may come from a generated configuration and not from the
/// operator.
const UNSET_ADVICE: &str = ". Earlier kits set it to 64 in holdfast.toml; remove it on every node to allow 4,096 watches";
/// Each multiple of this size in a watch's paths is charged as one more watch, which bounds a principal's paths to 64 MiB.
const WATCH_BYTES: usize = 16 << 10;
/// Watches that read the journal at once. Each holds a block of it meanwhile.
const JOURNAL_READS_MAX: usize = 8;

/// A node's open streams, counted per client.
#[derive(Clone)]
pub struct Streams {
    /// The feed of new journal records, shared by all watches.
    pub(crate) feed: ChangeFeed,
    pub(crate) journal_reads: Arc<Semaphore>,
    common: Budget,
    /// `None` if the operator has set one limit for all streams.
    watches: Option<Budget>,
}

/// One open stream; it is counted until this is dropped.
pub struct OpenStream {
    client: ClientId,
    weight: usize,
    budget: Budget,
}

#[derive(Clone)]
struct Budget {
    max: usize,
    open: Arc<Mutex<HashMap<ClientId, usize>>>,
}

impl Streams {
    pub fn new(limits: &LimitsConfig) -> Streams {
        let budget = |max: usize| Budget { max, open: Arc::default() };
        Streams {
            feed: ChangeFeed::default(),
            journal_reads: Arc::new(Semaphore::new(JOURNAL_READS_MAX)),
            common: budget(limits.streams_per_principal.unwrap_or(LimitsConfig::STREAMS_DEFAULT) as usize),
            watches: limits.streams_per_principal.is_none().then(|| budget(WATCHES_DEFAULT)),
        }
    }

    /// Counts one more stream of the caller, or refuses it.
    pub fn open(&self, view: &View, caller: &Caller) -> Result<OpenStream, Rejection> {
        self.open_for(ClientId::for_caller(view, caller))
    }

    /// Like `open`, for a watch whose paths use `bytes` of memory.
    pub(crate) fn open_watch(&self, view: &View, caller: &Caller, bytes: usize) -> Result<OpenStream, Rejection> {
        self.open_watch_for(ClientId::for_caller(view, caller), bytes)
    }

    fn open_for(&self, client: ClientId) -> Result<OpenStream, Rejection> {
        self.common.take(client, 1, "")
    }

    fn open_watch_for(&self, client: ClientId, bytes: usize) -> Result<OpenStream, Rejection> {
        match &self.watches {
            Some(watches) => watches.take(client, 1 + bytes / WATCH_BYTES, ""),
            None => self.common.take(client, 1, UNSET_ADVICE),
        }
    }
}

impl Budget {
    fn take(&self, client: ClientId, weight: usize, advice: &str) -> Result<OpenStream, Rejection> {
        let mut open = self.open.lock();
        let count = open.get(&client).copied().unwrap_or(0);
        if count + weight > self.max {
            metrics::counter!("holdfast_streams_refused_total").increment(1);
            return Err(Rejection::Limit(format!(
                "{} has {count} open streams on this node already: close one, use another node, or raise \
                 limits.streams_per_principal{advice}",
                client.name()
            )));
        }
        open.insert(client.clone(), count + weight);
        drop(open);
        Ok(OpenStream { client, weight, budget: self.clone() })
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        let mut open = self.budget.open.lock();
        // Removes empty entries, so that the map does not grow with every name and address.
        match open.get_mut(&self.client) {
            Some(count) if *count > self.weight => *count -= self.weight,
            _ => drop(open.remove(&self.client)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::PrincipalName;

    fn principal(name: &str) -> ClientId {
        ClientId::Principal(PrincipalName::parse(name).unwrap())
    }

    #[test]
    fn streams_per_principal_are_limited_and_closing_one_frees_a_slot() {
        let streams = Streams::new(&LimitsConfig { streams_per_principal: Some(2), ..LimitsConfig::default() });
        let first = streams.open_for(principal("ana")).ok().unwrap();
        let _second = streams.open_for(principal("ana")).ok().unwrap();
        let refused = streams.open_for(principal("ana")).err().unwrap();
        assert!(refused.to_string().starts_with("ana has 2 open streams on this node already: close one"), "{refused}");
        assert!(streams.open_for(principal("bob")).is_ok(), "others have their own");
        drop(first);
        assert!(streams.open_for(principal("ana")).is_ok());
    }

    #[test]
    fn watches_have_their_own_budget_by_size_unless_a_limit_is_set() {
        for (streams_per_principal, bytes, most) in [(None, 3000, 4096), (None, 120_000, 512), (Some(64), 120_000, 64)] {
            let streams = Streams::new(&LimitsConfig { streams_per_principal, ..LimitsConfig::default() });
            let mut open: Vec<_> = std::iter::from_fn(|| streams.open_watch_for(principal("ana"), bytes).ok()).collect();
            assert_eq!(open.len(), most);
            assert_eq!(streams.open_for(principal("ana")).is_ok(), streams_per_principal.is_none());
            let refused = streams.open_watch_for(principal("ana"), bytes).err().unwrap().to_string();
            assert_eq!(refused.contains("Earlier kits set it to 64"), streams_per_principal.is_some(), "{refused}");
            open.pop();
            assert!(streams.open_watch_for(principal("ana"), bytes).is_ok());
        }
    }

    #[test]
    fn nothing_is_kept_of_who_has_no_stream() {
        let streams = Streams::new(&LimitsConfig::default());
        drop((streams.open_for(principal("ana")).ok(), streams.open_for(ClientId::Network(None)).ok()));
        assert!(streams.common.open.lock().is_empty());
    }
}
