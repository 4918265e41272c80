//! The closed sets of external stores and routes.

closed_set! {
    /// Which way a route copies secrets.
    RouteDirection {
        /// To the store.
        Push "push",
        /// From the store.
        Pull "pull",
    }
    Route.direction;
    StoreCopy.direction;
}

closed_set! {
    /// Whether a route is in use.
    RouteState {
        /// It copies secrets.
        Active "active",
        /// It is paused.
        Paused "paused",
        /// It is being removed.
        Removing "removing",
    }
    Route.state;
}

closed_set! {
    /// How far a route is in sync, in all its stores or in one.
    SyncState {
        /// The route is being removed.
        Removing "removing",
        /// The route or the store is paused.
        Paused "paused",
        /// The store does not work.
        Down "down",
        /// A copy was changed in the store.
        Drift "drift",
        /// A copy or a scan has failed.
        Failed "failed",
        /// The route uses its backup.
        FailedOver "failed-over",
        /// The route's backup is not ready.
        Degraded "degraded",
        /// Copies are pending.
        Syncing "syncing",
        /// The store is the unused backup of a pull route.
        Standby "standby",
        /// The route matches no secret.
        Empty "empty",
        /// All copies are confirmed.
        InSync "in-sync",
    }
    RouteStatus.state;
    RouteStoreStatus.state;
}

closed_set! {
    /// The state of a store's circuit breaker.
    BreakerState {
        /// The store works.
        Closed "closed",
        /// The store is down.
        Open "open",
        /// The store is paused since a restore or an offboarding.
        Paused "paused",
    }
    Store.breaker;
    RouteStoreStatus.breaker;
}

closed_set! {
    /// The state of a secret's copy in a store.
    CopyState {
        /// Both sides have the same value.
        Synced "synced",
        /// It waits to be copied.
        Pending "pending",
        /// It was changed in the store.
        Drift "drift",
        /// Copying has failed.
        Failed "failed",
        /// It was kept, and is no longer synchronized.
        Kept "kept",
    }
    StoreCopy.state;
}
