//! What the report says about the operations, accumulated so that they need not be kept.

use std::collections::BTreeMap;

use chaos_history::{Call, Operation, Outcome};

use crate::series::{Series, SeriesBuilder};

#[derive(Clone, Debug, Default)]
pub(crate) struct Statistics {
    /// The number of operations, by call and then by outcome.
    pub(crate) counts: BTreeMap<String, BTreeMap<String, u64>>,
    series: SeriesBuilder,
}

impl Statistics {
    pub(crate) fn add(&mut self, operations: &[Operation]) {
        self.series.add(operations);
        for operation in operations {
            let outcome = match operation.outcome {
                Outcome::Written { .. } | Outcome::Found { .. } | Outcome::Listed { .. } | Outcome::Deleted { .. } => "done",
                Outcome::Refused { .. } => "refused",
                Outcome::NotDone => "not done",
                Outcome::Unknown => "unknown",
            };
            let call = match operation.call {
                Call::Put { .. } => "put",
                Call::Get => "get",
                Call::List => "list",
                Call::Delete => "delete",
            };
            *self.counts.entry(call.to_owned()).or_default().entry(outcome.to_owned()).or_default() += 1;
        }
    }

    pub(crate) fn operations_total(&self) -> u64 {
        self.counts.values().flat_map(BTreeMap::values).sum()
    }

    pub(crate) fn series(&self) -> Series {
        self.series.build()
    }
}
