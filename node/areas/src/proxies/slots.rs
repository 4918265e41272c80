//! Bounds the calls that run on this node, and those of one caller. That also bounds the buffers and the upstream connections.

use super::limits::CALLER_SHARE;
use node_core::status::{Code, Refused};
use node_domain::Reason;
use node_domain::ids::PrincipalName;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

#[derive(Clone)]
pub(super) struct Slots {
    max: u32,
    open: Arc<Mutex<OpenCalls>>,
}

/// One running call. It is counted until this is dropped.
pub(super) struct Slot {
    caller: PrincipalName,
    open: Arc<Mutex<OpenCalls>>,
}

#[derive(Default)]
struct OpenCalls {
    total: u32,
    /// Invariant: no count is 0.
    by_caller: HashMap<PrincipalName, u32>,
}

impl Slots {
    pub(super) fn new(max: u32) -> Slots {
        Slots { max, open: Arc::default() }
    }

    /// Counts one more call, or refuses it at once: a queue would only hide the overload.
    pub(super) fn take(&self, caller: PrincipalName) -> Result<Slot, Refused> {
        let mut open = self.open.lock();
        let own = open.by_caller.get(&caller).copied().unwrap_or(0);
        if own >= self.max.div_ceil(CALLER_SHARE) {
            return Err(busy(&format!("{caller} has {own} proxy calls running on this node, the most for one caller")));
        }
        if open.total >= self.max {
            return Err(busy(&format!("this node has {} proxy calls running", open.total)));
        }
        open.total += 1;
        open.by_caller.insert(caller.clone(), own + 1);
        metrics::gauge!("holdfast_proxy_open_calls").set(open.total);
        Ok(Slot { caller, open: self.open.clone() })
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut open = self.open.lock();
        open.total -= 1;
        match open.by_caller.get_mut(&self.caller) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(open.by_caller.remove(&self.caller)),
        }
        metrics::gauge!("holdfast_proxy_open_calls").set(open.total);
    }
}

fn busy(what: &str) -> Refused {
    metrics::counter!("holdfast_proxy_busy_total").increment(1);
    let detail = format!("{what}: try again, use another node, or raise limits.proxy_calls_max");
    Refused::with_reason(Code::Unavailable, Reason::ProxyBusy { detail })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_caller_gets_a_quarter_of_the_slots_and_all_together_get_all() {
        let slots = Slots::new(8);
        let take_all =
            |name: &str| -> Vec<Slot> { std::iter::from_fn(|| slots.take(PrincipalName::parse(name).unwrap()).ok()).collect() };
        let mut taken = Vec::from(["ana", "ben", "cat", "dan", "eve"].map(take_all));
        assert_eq!(taken.iter().map(Vec::len).collect::<Vec<_>>(), [2, 2, 2, 2, 0]);
        taken[0].pop();
        assert_eq!(take_all("eve").len(), 1);
        drop(taken);
        assert!(slots.open.lock().by_caller.is_empty());
    }
}
