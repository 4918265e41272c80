//! Operations of offboarding.
//!
//! Policies refer to them by the name of the person.

macro_rules! offboarding {
    ($($before:tt)*) => {
        table! { $($before)*
            /// List what a person holds and has set up. `audit` is enough too.
            OffboardRead = 670 "offboard.read" Identities Query Allowed,
            /// Revoke, pause or transfer one item of a person. Also requires the permission to manage that item.
            OffboardApply = 671 "offboard.apply" Identities AccessChange Admin NotReplayed,
            /// Record which object `offboard.apply` has paused.
            OffboardPause = 672 "offboard.pause" nothing AccessChange Admin,
            /// Record which object `offboard.apply` has given a new owner.
            OffboardTransfer = 673 "offboard.transfer" nothing Setting Admin,
            /// Record that a person who has left has no usable credential any more.
            OffboardAccessEnded = 1030 "offboard.access-ended" nothing Progress Admin,
        }
    };
}
