//! Raises alerts before a certificate expires, and when new TLS files cannot be used.

use super::renewal::CA;
use super::{Certificates, Lifetimes};
use crate::alert::NodeAlert;
use crate::clock::Clock;
use crate::engine::Engine;
use node_domain::guard::{AlertKind, Severity};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How often expiry is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The name of the CRLs in health and alerts.
pub const REVOCATIONS: &str = "client-revocations";
/// Sections of the manual that help when a certificate expires, and when new files are not used.
const EXPIRING: &str = "alerts.md#certificates-expire";
const CA_EXPIRING: &str = "alerts.md#the-cluster-ca-expires";
const UNUSED: &str = "alerts.md#new-certificates-are-not-used";
/// The remaining days at which an alert is raised, and its severity.
const STAGES: [(f64, Severity); 4] =
    [(0.0, Severity::Critical), (1.0, Severity::Critical), (7.0, Severity::Warning), (30.0, Severity::Warning)];
/// Certificates that are valid for fewer days have proportionally shorter alert stages.
const LONG_LIVED_DAYS: f64 = 120.0;

/// The remaining and total validity of a certificate.
#[derive(Clone, Copy, Debug)]
pub struct Validity {
    /// The days left; negative once it has expired.
    pub days: f64,
    /// The total validity in days.
    pub total_days: f64,
}

impl Validity {
    /// Whether it should have been replaced.
    pub fn expires_soon(self) -> bool {
        self.stage().is_some()
    }

    /// The most urgent stage that it has reached. Short-lived certificates are routinely renewed with a third of their validity
    /// left, so their alerts begin only at a quarter.
    fn stage(self) -> Option<usize> {
        let scale = (self.total_days / LONG_LIVED_DAYS).clamp(f64::EPSILON, 1.0);
        STAGES.iter().position(|(limit, _)| self.days <= limit * scale)
    }
}

impl Certificates {
    /// Raises an alert once for each expiry stage of a certificate, and when files cannot be used.
    pub async fn watch_expiry(self: Arc<Self>, engine: Arc<Engine>, clock: Arc<dyn Clock>) {
        let mut raised = BTreeMap::new();
        let mut interval = tokio::time::interval(CHECK_INTERVAL);
        interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            interval.tick().await;
            if !engine.view().state.is_initialized() {
                continue;
            }
            let Lifetimes { certificates, revocations, reload_error, .. } = self.lifetimes(&*clock);
            let expiry_alert = |left: Validity| left.stage().map(|at| (STAGES[at].1, at, describe_expiry(left.days)));
            let expiring = certificates
                .into_iter()
                .map(|(name, left)| (name, if name == CA { CA_EXPIRING } else { EXPIRING }, expiry_alert(left)));
            let unusable = reload_error.map(|why| (Severity::Warning, 0, format!("new certificates are not used: {why}")));
            let outdated = revocations.filter(|days| *days < 0.0).map(|days| (Severity::Warning, 0, describe_outdated_crl(days)));
            let others = [("certificates", UNUSED, unusable), (REVOCATIONS, UNUSED, outdated)];
            for (name, manual, alert) in expiring.chain(others) {
                let Some((severity, stage, text)) = alert else {
                    raised.remove(name);
                    continue;
                };
                if raised.get(name) != Some(&stage) && raise(&engine, name, severity, text, manual).await {
                    raised.insert(name, stage);
                }
            }
        }
    }
}

async fn raise(engine: &Engine, name: &str, severity: Severity, text: String, manual: &'static str) -> bool {
    let subject = format!("{name} of node {}", engine.node_id);
    let text = format!("{subject}: {text}");
    NodeAlert { kind: AlertKind::Node, severity, subject, text, manual }.raise(engine, "certificates").await
}

/// Describes the expiry of a certificate with this many days left.
pub fn describe_expiry(days: f64) -> String {
    match days {
        days if days < 0.0 => format!("expired {:.0} days ago", -days),
        days if days < 2.0 => format!("expires in {:.0} hours", days * 24.0),
        days => format!("expires in {days:.0} days"),
    }
}

/// Describes an outdated CRL. `days` is the time left, and so negative.
pub fn describe_outdated_crl(days: f64) -> String {
    let days = -days;
    format!(
        "a revocation list of tls.client_crl has been outdated for {days:.1} days: certificates revoked since then still log in"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alarm_is_raised_at_each_stage() {
        let stage = |days, life| Validity { days, total_days: life }.stage();
        assert_eq!([31.0, 29.0, 6.0, 0.5, -1.0].map(|days| stage(days, 365.0)), [None, Some(3), Some(2), Some(1), Some(0)]);
        assert_eq!([0.7, 0.3, 0.2, -0.1].map(|days| stage(days, 1.0)), [None, None, Some(3), Some(0)], "made for a day");
        assert_eq!([2.0, 1.0].map(|days| stage(days, 6.0)), [None, Some(3)], "made for six days");
        assert_eq!(describe_expiry(0.5), "expires in 12 hours");
    }
}
