//! The closed sets of connections, rotations and leases.

closed_set! {
    /// The kind of system that a connection reaches.
    ConnectionKind {
        /// PostgreSQL.
        Postgres "postgres",
        /// MySQL or MariaDB.
        Mysql "mysql",
        /// Redis.
        Redis "redis",
        /// A webhook that is sent the new value.
        Webhook "webhook",
        /// A webhook that issues the new value.
        KeyWebhook "key-webhook",
        /// AWS IAM, which issues access keys.
        AwsIam "aws-iam",
    }
    Connection.kind;
}

closed_set! {
    /// What happens to the old value in a rotation.
    RotationStrategy {
        /// It has no grace period.
        Immediate "immediate",
        /// It stays valid until its grace period ends.
        Graceful "graceful",
        /// Two users alternate, so that no login fails.
        TwoUsers "two-users",
    }
    Schedule.strategy;
}

closed_set! {
    /// The state of a secret's rotation.
    RotationState {
        /// It is not due yet, or runs only on request.
        Waiting "waiting",
        /// It starts when there is capacity, or when its window opens.
        Due "due",
        /// The new value is being set and tested.
        Running "running",
        /// It will be retried. Readers have the old value.
        Failed "failed",
        /// The rotation target is being rolled back to the current value.
        Undoing "undoing",
        /// Readers have the new value, and the old one is still valid.
        Grace "grace",
        /// The old value is being revoked.
        Ending "ending",
        /// Its environment is sealed, or its connection waits for a check after a restore.
        Paused "paused",
    }
    Rotation.state;
}

closed_set! {
    /// The state of a lease of dynamic credentials.
    LeaseState {
        /// Its user is being created.
        Making "making",
        /// Its credentials are valid.
        Active "active",
        /// Its user is being removed.
        Ending "ending",
        /// Removing its user has failed several times, and is still retried.
        Irrevocable "irrevocable",
    }
    Lease.state;
}
