//! Dynamic credentials that templates use, and the renewal of their leases.

use std::collections::BTreeMap;

use proto_client::{Client, v1};
use zeroize::Zeroizing;

use super::reader::Reader;
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::{Output, time},
};

/// Returns the local time at which to renew: after two thirds of the remaining lifetime. `skew_ms` is how far the cluster's clock
/// is ahead.
pub(crate) fn renewal_due_ms(expires_at_ms: u64, skew_ms: i64) -> u64 {
    let now_ms = time::now_ms();
    now_ms + expires_at_ms.saturating_sub(now_ms.saturating_add_signed(skew_ms)) / 3 * 2
}

/// Re-estimates the clock skew from the expiry that a renewal by `ttl_ms` returned.
///
/// After a clock jump, the cluster's time runs ahead by a shrinking amount, and a stale estimate would cause back-to-back
/// renewals. The old estimate is kept if the skew is small, or if the expiry was capped at the maximum lifetime (`latest_ms`),
/// because it then does not reveal the cluster's time.
pub(crate) fn skew_after_renewal(skew_ms: i64, ttl_ms: u64, expires_at_ms: u64, latest_ms: u64) -> i64 {
    const ORDINARY_SKEW_MS: i64 = 5000;
    let measured_ms = expires_at_ms.saturating_sub(ttl_ms).checked_signed_diff(time::now_ms()).unwrap_or(0);
    if expires_at_ms != latest_ms && skew_ms.max(measured_ms) > ORDINARY_SKEW_MS { measured_ms.max(0) } else { skew_ms }
}

struct ActiveLease {
    password: Zeroizing<String>,
    lease: v1::Lease,
    ttl_ms: u64,
    skew_ms: i64,
    due_ms: u64,
}

/// One database user for each environment and role, shared by all templates.
#[derive(Default)]
pub(crate) struct Leases(BTreeMap<String, ActiveLease>);

impl Leases {
    /// User name and password for `orders-db` or `production:orders-db`. The user is created at the first call.
    pub(crate) async fn credentials(&mut self, reader: &Reader, text: &str) -> Result<(String, Zeroizing<String>), Failure> {
        let client = reader.client(&format!("credentials of {text}"))?;
        let (environment, role) = reader.locate(text).await?;
        let key = format!("{environment}:{role}");
        if let Some(active) = self.0.get(&key) {
            return Ok((active.lease.username.clone(), active.password.clone()));
        }
        let request = v1::CreateCredentialsRequest { environment, role, ttl_ms: 0 };
        let response = client.credentials().create(request).await.context(|| format!("create credentials of {text}"))?;
        let lease = v1::Lease { username: response.username.clone(), ..response.lease.unwrap_or_default() };
        let skew_ms = lease.created_at_ms.checked_signed_diff(time::now_ms()).unwrap_or(0);
        let password = Zeroizing::new(response.password);
        let ttl_ms = lease.expires_at_ms.saturating_sub(lease.created_at_ms);
        let due_ms = renewal_due_ms(lease.expires_at_ms, skew_ms);
        self.0.insert(key, ActiveLease { password: password.clone(), lease, ttl_ms, skew_ms, due_ms });
        Ok((response.username, password))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// When the next lease needs renewing.
    pub(crate) fn due_ms(&self) -> Option<u64> {
        self.0.values().map(|active| active.due_ms).min()
    }

    /// Warns that the leases will not be renewed, because the command is about to exit.
    pub(crate) fn warn_unrenewed(&self, out: &Output) {
        for ActiveLease { lease, .. } in self.0.values() {
            let expiry = time::local(lease.expires_at_ms);
            out.warn(&format!(
                "nothing renews the lease {}: its user works until {expiry} at most; a running agent would",
                lease.name
            ));
        }
    }

    /// Renews the lease that is due next. Returns false if it cannot be extended: it is forgotten, so that the next render creates a new
    /// user while the old one still works.
    pub(crate) async fn renew_next(&mut self, client: &Client) -> Result<bool, Failure> {
        let Some((key, active)) = self.0.iter_mut().min_by_key(|(_, active)| active.due_ms) else { return Ok(true) };
        let key = key.clone();
        let name = active.lease.name.clone();
        let request =
            v1::RenewLeaseRequest { environment: active.lease.environment.clone(), lease: name.clone(), increment_ms: 0 };
        match client.leases().renew(request).await.context(|| format!("renew the lease {name}")) {
            Ok(lease) if lease.expires_at_ms > active.lease.expires_at_ms => {
                active.skew_ms = skew_after_renewal(active.skew_ms, active.ttl_ms, lease.expires_at_ms, lease.expires_latest_ms);
                active.due_ms = renewal_due_ms(lease.expires_at_ms, active.skew_ms);
                active.lease.expires_at_ms = lease.expires_at_ms;
                Ok(true)
            }
            Err(failure) if matches!(failure.exit, Exit::Unavailable | Exit::NotAuthenticated) => Err(failure),
            _ => {
                self.0.remove(&key);
                Ok(false)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renewal_measures_a_large_skew_again() {
        const HOUR_MS: u64 = 3_600_000;
        let hours = |skew_hours: i64, expires_in_hours: u64, is_last: bool| {
            let end_ms = time::now_ms() + expires_in_hours * HOUR_MS;
            let skew_ms = skew_after_renewal(skew_hours * 3_600_000, HOUR_MS, end_ms, if is_last { end_ms } else { 0 });
            (skew_ms + 1_800_000).div_euclid(3_600_000)
        };
        assert_eq!([hours(5, 3, false), hours(0, 3, false), hours(5, 3, true), hours(0, 0, false)], [2, 2, 5, 0]);
    }
}
