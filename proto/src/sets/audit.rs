//! The closed sets of the journal, detection and PDCA cycles.

closed_set! {
    /// Why an answer from the journal (audit log) is incomplete.
    GapKind {
        /// The search reached a limit.
        Limit "limit",
        /// Some records are archived.
        Archived "archived",
        /// Some records are not available.
        Missing "missing",
        /// A restore or a failover left records out.
        Restore "restore",
        /// The secret had another path.
        Move "move",
        /// A login is probably the same person's, but is not linked.
        Duplicate "duplicate",
        /// The actor's name is not known.
        UnknownActor "unknown-actor",
        /// The records may be of a deleted environment with the same name.
        Deleted "deleted",
        /// The past state could not be rebuilt completely.
        Replay "replay",
        /// The members of some groups are not known.
        Groups "groups",
    }
    CoverageGap.kind;
}

closed_set! {
    /// The state of a value that a person has seen. Listings are sorted in this order.
    ExposureState {
        /// It is still in use.
        Open "open",
        /// Its rotation is queued or running.
        Rotating "rotating",
        /// Someone has accepted the risk.
        SignedOff "signed-off",
        /// The person has not left.
        Known "known",
        /// It was deleted.
        Deleted "deleted",
        /// It is no longer in use.
        Replaced "replaced",
    }
    ExposedValue.state;
}

closed_set! {
    /// What a detection rule does besides its alert.
    ProtectionAction {
        /// Limits the rate of reads.
        RateLimit "rate-limit",
        /// Suspends the identity.
        Suspend "suspend",
        /// Rotates the secrets that were read.
        Rotate "rotate",
        /// Seals the environment.
        Seal "seal",
    }
    Measure.action;
}

closed_set! {
    /// A phase of a PDCA cycle.
    CyclePhase {
        /// Measures, and chooses tasks.
        Plan "plan",
        /// Runs the tasks.
        Do "do",
        /// Measures again.
        Check "check",
        /// Keeps or drops standing rules, and escalates.
        Act "act",
    }
    PdcaCycle.phase;
    PdcaPhase.phase;
}

closed_set! {
    /// The state of a task of a PDCA cycle.
    PdcaTaskState {
        /// The settings do not allow its action.
        NotAllowed "not-allowed",
        /// It has not run yet.
        Planned "planned",
        /// It was only reported.
        DryRun "dry-run",
        /// It was not run.
        Skipped "skipped",
        /// It has started.
        Pending "pending",
        /// It fixed the finding.
        Fixed "fixed",
        /// It failed.
        Failed "failed",
        /// It was rolled back.
        Undone "undone",
    }
    PdcaTask.state;
}
