//! The outcomes of recent requests by request id, which make retries idempotent.

use crate::ids::{PrincipalName, RequestId, Revision, Stamp};
use crate::limits;
use imbl::Vector;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;

/// The outcome of one request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The request id.
    pub request: RequestId,
    /// The caller.
    pub actor: PrincipalName,
    /// Keyed hash of the request's content.
    pub fingerprint: u64,
    /// Its last record.
    pub index: Revision,
    /// The time of its last record.
    pub stamp: Stamp,
    /// The versions that it created or changed, in order, each with its expiry.
    pub versions: ReceiptVersions,
}

/// The number of a version, and its expiry.
type VersionExpiry = (u64, Option<Stamp>);

/// The versions of a receipt. They are run-length encoded in memory, because those of an import are all equal, and stored as a plain list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<VersionExpiry>", into = "Vec<VersionExpiry>")]
pub struct ReceiptVersions {
    runs: Vec<(VersionExpiry, usize)>,
}

impl From<Vec<VersionExpiry>> for ReceiptVersions {
    fn from(versions: Vec<VersionExpiry>) -> ReceiptVersions {
        let equal = || versions.chunk_by(|one, next| one == next);
        let mut runs = Vec::with_capacity(equal().count());
        runs.extend(equal().map(|run| (run[0], run.len())));
        ReceiptVersions { runs }
    }
}

impl From<ReceiptVersions> for Vec<VersionExpiry> {
    fn from(versions: ReceiptVersions) -> Vec<VersionExpiry> {
        versions.runs.into_iter().flat_map(|(version, count)| std::iter::repeat_n(version, count)).collect()
    }
}

/// The newest receipts, bounded by number and by age.
#[derive(Clone, Debug, Default)]
pub struct Receipts {
    /// Oldest first.
    order: Vector<(RequestId, Arc<Receipt>)>,
    /// The number of evicted receipts.
    evicted: usize,
    /// The position of each request id's newest receipt, counting evicted ones. Only a head has this index, because it slows
    /// every change: all nodes store receipts, but only the leader looks them up.
    index: Option<Arc<HashMap<RequestId, usize>>>,
}

impl Receipts {
    /// Returns the newest receipt for a request id.
    #[must_use]
    pub fn find(&self, request: &RequestId) -> Option<&Receipt> {
        let found = match &self.index {
            Some(index) => self.order.get(index.get(request)? - self.evicted),
            None => self.order.iter().rev().find(|(id, _)| id == request),
        };
        found.map(|(_, receipt)| &**receipt)
    }

    /// Builds the lookup index.
    pub(crate) fn with_index(self) -> Receipts {
        let index = self.order.iter().map(|(request, _)| *request).zip(self.evicted..).collect();
        Receipts { index: Some(Arc::new(index)), ..self }
    }

    /// Takes over the lookup map of another list of the same receipts, instead of building it again.
    pub(crate) fn take_index(&mut self, same: &mut Receipts) {
        self.index = same.index.take();
        self.evicted = same.evicted;
    }

    /// Adds a receipt, and evicts those beyond the count and age limits.
    pub(crate) fn remember(&mut self, receipt: Receipt) {
        let now = receipt.stamp;
        let request = receipt.request;
        if let Some(index) = &mut self.index {
            Arc::make_mut(index).insert(request, self.evicted + self.order.len());
        }
        self.order.push_back((request, Arc::new(receipt)));
        let is_expired =
            |(_, oldest): &(RequestId, Arc<Receipt>)| now.0.saturating_sub(oldest.stamp.0) > limits::RECEIPT_AGE_US_MAX;
        while self.order.len() > limits::RECEIPTS_MAX || self.order.front().is_some_and(is_expired) {
            let Some((evicted, _)) = self.order.pop_front() else { break };
            if let Some(index) = &mut self.index
                && index.get(&evicted) == Some(&self.evicted)
            {
                Arc::make_mut(index).remove(&evicted);
            }
            self.evicted += 1;
        }
    }

    /// Oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Receipt> {
        self.order.iter().map(|(_, receipt)| &**receipt)
    }
}
