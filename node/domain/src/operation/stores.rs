//! Operations of external secret stores and their routes.
//!
//! Policies refer to them by the paths `stores/NAME` and `routes/NAME` of an environment.

macro_rules! stores {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Write a store. Also requires `read` on its credential, and what its routes require.
            StorePut = 480 "store.put" Governance Destination AdminLasting,
            /// List stores.
            StoreList = 481 "store.list" Governance Query Allowed Below,
            /// Test a store's login and permissions, and resume it after a restore.
            StoreCheck = 482 "store.check" Governance Action Admin,
            /// Delete a store.
            StoreDelete = 483 "store.delete" Governance Destination Admin,
            /// Record that a store's circuit breaker has opened. The leader does this by itself.
            StoreDown = 484 "store.down" nothing Progress Admin,
            /// Record that a store's circuit breaker has closed. The leader does this by itself.
            StoreUp = 485 "store.up" nothing Progress Admin,
            /// Write a route. Also requires `governance` on its stores, and `read` on all that it covers.
            RoutePut = 486 "route.put" Governance Destination AdminLasting,
            /// Show what a route would do. Requires the same as writing it.
            RoutePlan = 487 "route.plan" Governance Action Admin,
            /// List routes.
            RouteList = 488 "route.list" Governance Query Allowed Below,
            /// Show the status of routes.
            RouteStatus = 489 "route.status" Governance Query Allowed Below,
            /// Request a scan of a route.
            RouteCheck = 490 "route.check" Governance Action Allowed,
            /// Pause a route.
            RoutePause = 491 "route.pause" Governance Destination Admin NotReplayed,
            /// Resume a route.
            RouteResume = 492 "route.resume" Governance Destination Admin NotReplayed,
            /// Delete a route.
            RouteDelete = 493 "route.delete" Governance Destination Admin,
            /// List the copies of secrets in stores.
            RouteCopies = 494 "route.copies" List Query Allowed Below,
            /// Choose the value that wins after drift. Also requires `read`, and `governance` on the route.
            RouteResolve = 495 "route.resolve" Update Action Admin,
            /// Request or schedule a rotation by the store. Also requires `governance` on the route.
            RouteRotate = 496 "route.rotate" Update Action Allowed,
            /// Record a completed scan. The leader does this by itself.
            RouteScanned = 497 "route.scanned" nothing Progress Admin,
            /// Record that a route depends on its backup store. The leader does this by itself.
            RouteFailover = 498 "route.failover" nothing Progress Admin,
            /// Record that a route uses its first store again. The leader does this by itself.
            RouteReturn = 499 "route.return" nothing Progress Admin,
            /// Delete a route whose copies have been removed. The leader does this by itself.
            RouteRemoved = 500 "route.removed" nothing Destination Admin,
            /// Record that values are about to be sent to a store. Each is also recorded as a read by that store.
            SyncSend = 501 "sync.send" nothing Progress Admin,
            /// Record which version a store has.
            SyncConfirm = 502 "sync.confirm" nothing Progress Admin,
            /// Record that a value was pulled from a store.
            SyncPull = 503 "sync.pull" nothing Progress Admin,
            /// Record that a secret was changed in a store.
            SyncDrift = 504 "sync.drift" nothing Progress Admin,
            /// Record that one secret could not be synced, or rotated by its store.
            SyncFail = 505 "sync.fail" nothing Progress Admin,
            /// Record that drift was resolved.
            SyncResolve = 506 "sync.resolve" nothing Progress Admin,
            /// Record that a copy was deleted, or is no longer tracked.
            SyncRemove = 507 "sync.remove" nothing Progress Admin,
            /// Record that a store is about to be asked to rotate a secret.
            SyncRotate = 508 "sync.rotate" nothing Progress Admin,
        }
    };
}
