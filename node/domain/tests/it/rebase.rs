//! A head that is rebased decides exactly as one that is not. The specifications in `spec` decide on both.
//!
//! The *head* is the state on which the leader decides requests, including decisions that are not committed yet.

use node_domain::ids::{Revision, Stamp};
use node_domain::state::ApplyError;
use node_domain::{Command, CommandReply, Decision, Head, Rejection, RequestMeta, State};

/// A head, and a second one that is rebased before every decision.
#[derive(Clone)]
pub(crate) struct ComparedHead {
    plain: Head,
    rebased: Option<Head>,
    committed: State,
    pending: Vec<Decision>,
}

impl ComparedHead {
    pub(crate) fn new(committed: State) -> ComparedHead {
        let plain = Head::new(committed.clone());
        ComparedHead { rebased: Some(plain.clone()), plain, committed, pending: Vec::new() }
    }

    pub(crate) fn revision(&self) -> Revision {
        self.plain.revision()
    }

    /// For tests with thousands of requests.
    pub(crate) fn stop_comparing(&mut self) {
        self.rebased = None;
    }

    pub(crate) fn decide(
        &mut self,
        now: Stamp,
        meta: RequestMeta,
        command: Command,
    ) -> Result<(Decision, Result<CommandReply, Rejection>), ApplyError> {
        let Some(rebased) = &mut self.rebased else { return self.plain.decide(now, meta, command) };
        // Zero to two decisions stay pending.
        let commits = self.pending.len().saturating_sub(self.plain.revision().0 as usize % 3);
        self.pending.drain(..commits).try_for_each(|decision| self.committed.apply(&decision))?;
        assert!(rebased.rebase(&self.committed, &self.pending));
        let decided = self.plain.decide(now, meta.clone(), command.clone())?;
        assert_eq!(rebased.decide(now, meta, command)?, decided, "the rebased head made a different decision");
        self.pending.push(decided.0.clone());
        Ok(decided)
    }
}

#[test]
fn a_rebase_with_missing_repeated_or_reordered_decisions_changes_nothing() {
    let committed = State::empty([7; 16]);
    let mut head = Head::new(committed.clone());
    let [first, second] = [1, 2].map(|number| {
        let meta =
            RequestMeta { credential: None, request: [number; 16], fingerprint: 0, source: "1/test".into(), address: None };
        head.decide(Stamp(1), meta, Command::LookupSelf).unwrap().0
    });
    let revision = head.revision();
    for pending in [vec![], vec![&first], vec![&second], vec![&second, &first], vec![&first, &first]] {
        assert!(!head.rebase(&committed, pending));
        assert_eq!(head.revision(), revision);
    }
    assert!(head.rebase(&committed, [&first, &second]));
}
