//! Tests regularly that each KMS key, or the key file, still opens the seal file.
//!
//! A running node needs no KMS, so a deleted key would otherwise be noticed at the next restart or restore, when it is too late to
//! rekey. Every node tests for itself, because credentials and networks differ.

mod metrics;

use crate::feature::{BackgroundTask, Feature, FeatureContext, NodeParts};
use node_core::seal::SealManager;
use node_core::seal::kms::SealKms;
use node_core::seal::unseal::{UnsealError, open_with_key_at};
use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::health::indicators::{fail, pass, warn};
use node_services::prometheus::Metric;
use parking_lot::Mutex;
use proto_time::Backoff;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use storage_crypto::{SealFile, SealKind};
use tokio::time::Instant;

const NAME: &str = "seals";
/// How soon a rekey is noticed.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The first retry happens before the health indicator raises an alert, so a single failed KMS request causes no alert.
const RETRY: Backoff = Backoff::from_millis(4000, 60_000);

pub(crate) struct Seals(Arc<SealMonitor>);

#[derive(Default)]
struct SealMonitor {
    seal: OnceLock<Weak<SealManager>>,
    indicator: Mutex<Option<Indicator>>,
}

impl Feature for Seals {
    fn new(_context: &FeatureContext) -> Seals {
        Seals(Arc::default())
    }

    fn attach(&self, parts: &NodeParts) {
        self.0.seal.get_or_init(|| parts.seal.clone());
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(self.0.clone().run())]
    }

    fn indicators(&self, _state: &State, _now: Stamp) -> Vec<Indicator> {
        self.0.indicator.lock().iter().cloned().collect()
    }
}

impl SealMonitor {
    async fn run(self: Arc<Self>) {
        let mut generation = 0;
        let mut due = Instant::now();
        let mut retry = RETRY;
        let mut rewrap_error = None;
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let Some(seal) = self.seal.get().and_then(Weak::upgrade) else { continue };
            let Some(file) = seal.unsealed_file() else { continue };
            let previous_error = std::mem::replace(&mut rewrap_error, seal.kms().rewrap_error());
            if file.generation() == generation && previous_error == rewrap_error && Instant::now() < due {
                continue;
            }
            let (indicator, failures) = check(seal.kms(), &file).await;
            metrics::set_failing(failures.len());
            let outdated = check_key_file(seal.kms(), &file).await;
            let has_passed = failures.is_empty() && outdated.is_none();
            *self.indicator.lock() = outdated.or(rewrap_error.clone().filter(|_| has_passed).map(rotation_warning)).or(indicator);
            let interval = seal.kms().check_interval();
            if has_passed {
                due = Instant::now() + interval;
                retry = RETRY;
            } else {
                due = Instant::now() + interval.min(retry.next_delay());
            }
            generation = file.generation();
        }
    }
}

fn rotation_warning(why: String) -> Indicator {
    warn(NAME, "the seal cannot follow its KMS key's rotation: keep the key's old versions enabled".to_owned()).with_details(why)
}

/// Warns if the key file does not open the seal, which would stop the next start.
///
/// There is no warning if the seal also has a KMS key, or if the file is missing: the node then waits to be unsealed. A key
/// staged next to the key file is ignored, because if only the key file is bind-mounted, the staged key is lost with the
/// container.
async fn check_key_file(manager: &SealKms, file: &SealFile) -> Option<Indicator> {
    if file.kind() != SealKind::KeyFile || file.has_kms() {
        return None;
    }
    let path = manager.config().key_file.clone();
    let file = file.clone();
    let Ok(Err(UnsealError::Invalid(why))) = raft::offload(move || open_with_key_at(&path, &file)).await else { return None };
    Some(
        warn(NAME, "seal.key_file does not open the seal: copy the current key there before this node restarts".to_owned())
            .with_details(why),
    )
}

/// Tests the KMS keys, and returns the indicator and the failures. If this node's own key works, the keys of other regions are
/// skipped, because they may be unreachable.
async fn check(manager: &SealKms, file: &SealFile) -> (Option<Indicator>, Vec<String>) {
    let own = file.kms_seals().into_iter().find(|seal| manager.is_own(seal));
    if let Some(own) = own
        && manager.open_with(file, own).await.is_ok()
    {
        return (Some(pass(NAME, "this node's own KMS key opened the seal at the last test".to_owned())), Vec::new());
    }
    let failures = failures(manager, file).await;
    let indicator = match &manager.config().own_kms_key {
        Some(name) if own.is_none() && failures.len() < file.kinds().count() => {
            let advice = format!("add it with `holdfast operator rekey --keep-others --kms {name}`");
            Some(warn(NAME, "seal.own_kms_key is not one of the cluster's seals".to_owned()).with_details(advice))
        }
        _ => file.has_kms().then(|| indicator(file, &failures)),
    };
    (indicator, failures)
}

async fn failures(manager: &SealKms, file: &SealFile) -> Vec<String> {
    let mut failures = Vec::new();
    for seal in file.kms_seals() {
        failures.extend(manager.open_with(file, seal).await.err().map(|why| format!("{}: {why}", seal.name())));
    }
    failures
}

/// Only authenticated callers see the key names and the KMS errors.
fn indicator(file: &SealFile, failures: &[String]) -> Indicator {
    let total = file.kms_seals().len();
    let failed = failures.len();
    let summary = format!("{} of {total} KMS keys opened the seal at the last test", total - failed);
    if failed == 0 {
        return pass(NAME, summary);
    }
    let indicator = if failed == file.kinds().count() {
        fail(NAME, format!("{summary}, and there is no other seal. Fix the key or rekey before this node stops"))
    } else {
        warn(NAME, summary)
    };
    indicator.with_details(failures.join("; "))
}
