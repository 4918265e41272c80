//! Dynamic credentials that templates use, and the renewal of their leases.

use std::collections::BTreeMap;

use proto_client::{Client, v1};
use zeroize::Zeroizing;

use super::reader::Reader;
use crate::{
    exit::{Doing, Exit, Failure},
    output::{Output, time},
};

/// When to renew what expires at this time: after two thirds of what is left. `skew_ms` is how far the cluster's clock is ahead.
pub(crate) fn renewal_due_ms(expires_at_ms: u64, skew_ms: i64) -> u64 {
    let now_ms = time::now_ms();
    now_ms + expires_at_ms.saturating_sub(now_ms.saturating_add_signed(skew_ms)) / 3 * 2
}

struct Held {
    password: Zeroizing<String>,
    lease: v1::Lease,
    skew_ms: i64,
    due_ms: u64,
}

/// One database user for each environment and role, shared by all templates.
#[derive(Default)]
pub(crate) struct Leases(BTreeMap<String, Held>);

impl Leases {
    /// User name and password for `orders-db` or `production:orders-db`. The user is created at the first call.
    pub(crate) async fn credentials(&mut self, reader: &Reader, text: &str) -> Result<(String, Zeroizing<String>), Failure> {
        let client = reader.client(&format!("credentials of {text}"))?;
        let (environment, role) = reader.locate(text).await?;
        let key = format!("{environment}:{role}");
        if let Some(held) = self.0.get(&key) {
            return Ok((held.lease.username.clone(), held.password.clone()));
        }
        let request = v1::CreateCredentialsRequest { environment, role, ttl_ms: 0 };
        let answer = client.credentials().create(request).await.doing(|| format!("create credentials of {text}"))?;
        let lease = v1::Lease { username: answer.username.clone(), ..answer.lease.unwrap_or_default() };
        let skew_ms = lease.created_at_ms.checked_signed_diff(time::now_ms()).unwrap_or(0);
        let password = Zeroizing::new(answer.password);
        let due_ms = renewal_due_ms(lease.expires_at_ms, skew_ms);
        self.0.insert(key, Held { password: password.clone(), lease, skew_ms, due_ms });
        Ok((answer.username, password))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// When the next lease needs renewing.
    pub(crate) fn due_ms(&self) -> Option<u64> {
        self.0.values().map(|held| held.due_ms).min()
    }

    /// For a command that exits now.
    pub(crate) fn warn_unrenewed(&self, out: &Output) {
        for Held { lease, .. } in self.0.values() {
            let end = time::local(lease.expires_at_ms);
            out.warn(&format!(
                "nothing renews the lease {}: its user works until {end} at most; a running agent would",
                lease.name
            ));
        }
    }

    /// Renews the lease that is due next. Returns false if it cannot be extended: it is forgotten, so that the next render creates a new
    /// user while the old one still works.
    pub(crate) async fn renew_next(&mut self, client: &Client) -> Result<bool, Failure> {
        let Some((key, held)) = self.0.iter_mut().min_by_key(|(_, held)| held.due_ms) else { return Ok(true) };
        let (key, name) = (key.clone(), held.lease.name.clone());
        let request = v1::RenewLeaseRequest { environment: held.lease.environment.clone(), lease: name.clone(), increment_ms: 0 };
        match client.leases().renew(request).await.doing(|| format!("renew the lease {name}")) {
            Ok(lease) if lease.expires_at_ms > held.lease.expires_at_ms => {
                held.due_ms = renewal_due_ms(lease.expires_at_ms, held.skew_ms);
                held.lease.expires_at_ms = lease.expires_at_ms;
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
