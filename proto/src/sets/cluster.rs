//! The closed sets of nodes and their health.

closed_set! {
    /// Whether a node is sealed.
    SealPhase {
        /// It has no seal yet.
        Uninitialized "uninitialized",
        /// It waits to be unsealed.
        Sealed "sealed",
        /// It has the key and is starting.
        Unsealing "unsealing",
        /// It has the key and has started.
        Unsealed "unsealed",
        /// It is stopping, and will be sealed.
        Sealing "sealing",
    }
    SealStatusResponse.phase;
}

closed_set! {
    /// The result of a health check.
    HealthStatus {
        /// Healthy.
        Pass "pass",
        /// Working, but needs attention.
        Warn "warn",
        /// Not working.
        Fail "fail",
        /// Not checked.
        Unknown "unknown",
    }
    HealthResponse.status;
    Indicator.status;
}

closed_set! {
    /// A node's part in its cluster.
    NodeRole {
        /// It leads the cluster.
        Leader "leader",
        /// It votes, and follows the leader.
        Follower "follower",
        /// It follows the leader without a vote.
        Learner "learner",
        /// It is a learner that can be promoted after a disaster.
        Standby "standby",
        /// It stands for election.
        Candidate "candidate",
        /// Its replica has stopped.
        Stopped "stopped",
        /// It is sealed.
        Sealed "sealed",
        /// It refuses requests, because its timeline was superseded.
        Fenced "fenced",
        /// It is paused because of its storage.
        Paused "paused",
    }
    HealthResponse.role;
}

closed_set! {
    /// Whether a cluster acts on other systems.
    TimelineRole {
        /// It changes databases, stores and backups, and sends alerts and audit streams.
        Live "live",
        /// It was restored for a test.
        TestCopy "test-copy",
        /// Another cluster has taken over.
        Superseded "superseded",
    }
    StatusResponse.timeline_role;
}
