//! What the audit log says about secrets and tokens. It is searched only when a check needs it.

use crate::posture::viewer::Viewer;
use node_core::engine::Engine;
use node_domain::ids::{Accessor, SecretId, Stamp};
use node_domain::operation::Operation;
use proto_record::leaf::Outcome;
use std::cell::OnceCell;
use std::collections::HashSet;
use storage::journal::JournalError;
use storage::journal_index::RecordFilter;

const TOO_SHORT: &str = "this node's audit log does not reach back far enough: use a shorter --unused-after";
const RESTORED: &str = "a restore or recovery left a gap in the audit log of that time: use a shorter --unused-after";
const PROMOTED: &str = "the old primary may have served requests in that time: fail back, then use a shorter --unused-after";
const TEST_COPY: &str = "a test copy does not have the requests of the live cluster";
const UNREADABLE: &str = "this node's audit log cannot be read";

/// Which secrets and tokens are in use. An error says why that is unknown, and never means that nothing was used.
pub(in crate::posture) struct Usage<'a> {
    engine: &'a Engine,
    viewer: &'a Viewer,
    /// Anything not used since this time is reported as unused.
    pub(super) since: Stamp,
    used: OnceCell<Result<UsedIds, &'static str>>,
}

struct UsedIds {
    secrets: HashSet<SecretId>,
    tokens: HashSet<Accessor>,
}

impl<'a> Usage<'a> {
    pub(in crate::posture) fn new(engine: &'a Engine, viewer: &'a Viewer, unused_after_ms: Option<u64>) -> Usage<'a> {
        let idle_ms = unused_after_ms.unwrap_or_else(|| viewer.state().areas().posture.pdca().idle_ms_max());
        Usage { engine, viewer, since: Stamp(viewer.now.0.saturating_sub(idle_ms * 1000)), used: OnceCell::new() }
    }

    /// Whether the secret was read, or used through a proxy.
    pub(super) fn was_read_or_used(&self, secret: SecretId) -> Result<bool, &'static str> {
        Ok(self.used()?.secrets.contains(&secret))
    }

    /// A token is also in use while it has a lease, or a descendant that is new or in use: those would be revoked with it.
    pub(in crate::posture) fn is_in_use(&self, token: &Accessor) -> Result<bool, &'static str> {
        Ok(self.used()?.tokens.contains(token))
    }

    fn used(&self) -> Result<&UsedIds, &'static str> {
        self.used.get_or_init(|| self.search()).as_ref().map_err(|why| *why)
    }

    /// Checks that this cluster has seen every request of the period.
    pub(super) fn check_no_gap(&self) -> Result<(), &'static str> {
        let state = self.viewer.state();
        if state.recovery().is_test_copy() {
            return Err(TEST_COPY);
        }
        // After a promotion, the gap lasts until the old primary is known to have stopped.
        let timelines = state.recovery().timelines();
        let mut failbacks = timelines.iter().filter_map(|timeline| state.recovery().failback_into(timeline.epoch));
        if failbacks.any(|failback| failback.stopped_at().is_none_or(|ended| ended >= self.since)) {
            return Err(PROMOTED);
        }
        if timelines.iter().any(|timeline| timeline.since >= self.since) {
            return Err(RESTORED);
        }
        Ok(())
    }

    fn search(&self) -> Result<UsedIds, &'static str> {
        self.check_no_gap()?;
        let index = &self.engine.index;
        let state = self.viewer.state();
        let from = index.first_since(self.since.0).map_err(unreadable)?;
        let check_on_disk = || {
            let first = self.engine.journal.first_seq();
            if from <= first && first > 1 { Err(TOO_SHORT) } else { Ok(()) }
        };
        check_on_disk()?;
        let mut used = UsedIds { secrets: HashSet::new(), tokens: HashSet::new() };
        let counted = index.count(&RecordFilter::default(), from, |record, _| {
            let is_read_or_use =
                matches!(Operation::from_number(record.operation), Some(Operation::SecretRead | Operation::SecretUse));
            if is_read_or_use && record.outcome == Outcome::Done {
                used.secrets.insert(SecretId(record.secret));
            }
            if state.token_by_accessor(&Accessor(record.accessor)).is_some() {
                used.tokens.insert(Accessor(record.accessor));
            }
        });
        // The start of the period may have been archived meanwhile.
        check_on_disk()?;
        counted.map_err(unreadable)?;
        used.tokens.extend(state.areas().leases.all().map(|lease| lease.beginning.token));
        let active = state.tokens().filter(|token| token.created >= self.since || used.tokens.contains(&token.accessor));
        let with_ancestors: HashSet<Accessor> =
            active.flat_map(|token| state.lineage(token)).map(|token| token.accessor).collect();
        Ok(UsedIds { tokens: with_ancestors, ..used })
    }
}

fn unreadable(error: JournalError) -> &'static str {
    tracing::warn!(%error, "the posture report could not search the journal");
    UNREADABLE
}
