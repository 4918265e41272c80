//! What recent request ids led to, so that a request asked twice is done once.

use crate::ids::{PrincipalName, RequestId, Revision, Stamp};
use crate::limits;
use imbl::Vector;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;

/// What one request id led to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The request id.
    pub request: RequestId,
    /// Who asked.
    pub actor: PrincipalName,
    /// Keyed hash of the request's content.
    pub fingerprint: u64,
    /// Its last record.
    pub index: Revision,
    /// When.
    pub stamp: Stamp,
    /// The versions that it made or changed, in order, each with its expiry.
    pub versions: ReceiptVersions,
}

/// The number of a version, and its expiry.
type Written = (u64, Option<Stamp>);

/// The versions of a receipt. They are run-length encoded in memory, because those of an import are all equal, and stored as a plain list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Written>", into = "Vec<Written>")]
pub struct ReceiptVersions {
    runs: Vec<(Written, usize)>,
}

impl From<Vec<Written>> for ReceiptVersions {
    fn from(versions: Vec<Written>) -> ReceiptVersions {
        let equal = || versions.chunk_by(|one, next| one == next);
        let mut runs = Vec::with_capacity(equal().count());
        runs.extend(equal().map(|run| (run[0], run.len())));
        ReceiptVersions { runs }
    }
}

impl From<ReceiptVersions> for Vec<Written> {
    fn from(versions: ReceiptVersions) -> Vec<Written> {
        versions.runs.into_iter().flat_map(|(version, count)| std::iter::repeat_n(version, count)).collect()
    }
}

/// The newest receipts, bounded by number and by age.
#[derive(Clone, Debug, Default)]
pub struct Receipts {
    /// Oldest first.
    order: Vector<(RequestId, Arc<Receipt>)>,
    /// How many there were before the oldest.
    forgotten: usize,
    /// For each request id, how many receipts there were before its newest one. Only a head has this map, because it costs time at each change: every
    /// node remembers receipts, but only the leader looks them up.
    places: Option<Arc<HashMap<RequestId, usize>>>,
}

impl Receipts {
    /// What this request id led to.
    #[must_use]
    pub fn find(&self, request: &RequestId) -> Option<&Receipt> {
        let found = match &self.places {
            Some(places) => self.order.get(places.get(request)? - self.forgotten),
            None => self.order.iter().rev().find(|(known, _)| known == request),
        };
        found.map(|(_, receipt)| &**receipt)
    }

    /// The same receipts, to be looked up often.
    pub(crate) fn with_places(self) -> Receipts {
        let places = self.order.iter().map(|(request, _)| *request).zip(self.forgotten..).collect();
        Receipts { places: Some(Arc::new(places)), ..self }
    }

    /// Takes over the lookup map of another list of the same receipts, instead of building it again.
    pub(crate) fn take_places(&mut self, same: &mut Receipts) {
        (self.places, self.forgotten) = (same.places.take(), same.forgotten);
    }

    /// Remembers a receipt and forgets those beyond the bounds.
    pub(crate) fn remember(&mut self, receipt: Receipt) {
        let (now, request) = (receipt.stamp, receipt.request);
        if let Some(places) = &mut self.places {
            Arc::make_mut(places).insert(request, self.forgotten + self.order.len());
        }
        self.order.push_back((request, Arc::new(receipt)));
        let is_aged = |(_, oldest): &(RequestId, Arc<Receipt>)| now.0.saturating_sub(oldest.stamp.0) > limits::RECEIPT_AGE_US_MAX;
        while self.order.len() > limits::RECEIPTS_MAX || self.order.front().is_some_and(is_aged) {
            let Some((gone, _)) = self.order.pop_front() else { break };
            if let Some(places) = &mut self.places
                && places.get(&gone) == Some(&self.forgotten)
            {
                Arc::make_mut(places).remove(&gone);
            }
            self.forgotten += 1;
        }
    }

    /// Oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Receipt> {
        self.order.iter().map(|(_, receipt)| &**receipt)
    }
}
