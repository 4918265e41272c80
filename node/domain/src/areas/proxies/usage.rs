//! How often a proxy was called, and by whom.
//!
//! Every node derives this from the records of uses, which makes the rate limit cluster-wide. Like the last activity of people, it is
//! stored in snapshots but is not part of the digest: backups rely on a call leaving the digest unchanged.

use super::RateLimit;
use crate::ids::{EnvironmentName, IdentityName, PrincipalName, Stamp};
use crate::limits;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// The calls of one proxy since it was created.
#[derive(Clone, Debug, Default)]
pub struct Usage {
    /// Their number.
    pub count: u64,
    /// The time of the last one.
    pub last_used: Stamp,
    /// Invariant: at most `PROXY_CALLERS_MAX`.
    pub(super) callers: OrdMap<PrincipalName, CallerUsage>,
}

/// The calls of one principal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallerUsage {
    /// Their number. It is 0 if only others have called on this principal's allowance.
    pub count: u64,
    /// The time of the last one.
    pub last_used: Stamp,
    /// The start of the rate limit's latest window.
    pub window_begins: Stamp,
    /// The calls in that window.
    pub window_calls: u32,
}

/// A row of a snapshot. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum UsageRow {
    Total { environment: EnvironmentName, name: IdentityName, count: u64, last_used: Stamp },
    Caller { environment: EnvironmentName, name: IdentityName, principal: PrincipalName, usage: CallerUsage },
}

impl Usage {
    /// The recent callers, by name.
    pub fn callers(&self) -> impl Iterator<Item = (&PrincipalName, &CallerUsage)> {
        self.callers.iter().filter(|(_, usage)| usage.count > 0)
    }

    /// The time of this principal's last call, if it is among the recent callers.
    pub(crate) fn last_call_of(&self, principal: &str) -> Option<Stamp> {
        self.callers.get(principal).filter(|usage| usage.count > 0).map(|usage| usage.last_used)
    }

    /// How long calls on this allowance must wait, if it is used up.
    pub(crate) fn wait_ms(&self, allowance: &PrincipalName, limit: RateLimit, now: Stamp) -> Option<u64> {
        let usage = self.callers.get(allowance).filter(|usage| usage.window_calls >= limit.calls)?;
        let ends = usage.window_begins.plus_ms(limit.window_ms);
        (now < ends).then(|| (ends.0 - now.0).div_ceil(1000))
    }

    pub(super) fn count_call(&mut self, caller: &PrincipalName, now: Stamp) {
        self.count += 1;
        self.last_used = now;
        let usage = self.entry(caller);
        usage.count += 1;
        usage.last_used = now;
    }

    pub(super) fn charge(&mut self, allowance: &PrincipalName, limit: RateLimit, now: Stamp) {
        let usage = self.entry(allowance);
        if now >= usage.window_begins.plus_ms(limit.window_ms) {
            usage.window_begins = now;
            usage.window_calls = 0;
        }
        usage.window_calls = usage.window_calls.saturating_add(1);
    }

    fn entry(&mut self, principal: &PrincipalName) -> &mut CallerUsage {
        if self.callers.len() >= limits::PROXY_CALLERS_MAX && !self.callers.contains_key(principal) {
            let oldest = self.callers.iter().min_by_key(|(_, usage)| usage.last_used.max(usage.window_begins));
            if let Some(name) = oldest.map(|(name, _)| name.clone()) {
                self.callers.remove(&name);
            }
        }
        self.callers.entry(principal.clone()).or_default()
    }
}
