//! Counts and times decided requests. The handles are cached, because each lookup by labels allocates, hashes and takes a lock.

use crate::prometheus;
use metrics::{Counter, Histogram};
use node_domain::Rejection;
use node_domain::operation::Operation;
use std::cell::RefCell;
use std::collections::BTreeMap;
use tokio::time::Instant;

/// By operation, and whether it was refused.
type Handles = BTreeMap<(u16, bool), (Histogram, Counter)>;

thread_local! {
    static HANDLES: RefCell<Handles> = const { RefCell::new(BTreeMap::new()) };
}

pub(super) fn record_metrics(operation: Operation, began: Instant, refusal: Option<&Rejection>) {
    // A handle created before the recorder is installed would discard all samples.
    if prometheus::exporter().is_none() {
        return;
    }
    let is_refused = refusal.is_some();
    HANDLES.with_borrow_mut(|handles| {
        let (seconds, total) = handles.entry((operation as u16, is_refused)).or_insert_with(|| register(operation, is_refused));
        seconds.record(began.elapsed());
        total.increment(1);
    });
    if refusal.is_some_and(Rejection::is_denial) {
        metrics::counter!("holdfast_denials_total").increment(1);
    }
}

fn register(operation: Operation, is_refused: bool) -> (Histogram, Counter) {
    let refused = if is_refused { "yes" } else { "no" };
    (
        metrics::histogram!("holdfast_operation_seconds", "operation" => operation.word()),
        metrics::counter!("holdfast_operations_total", "operation" => operation.word(), "refused" => refused),
    )
}
