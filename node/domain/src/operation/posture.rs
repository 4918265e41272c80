//! Operations of the posture report, expiry, the PDCA cycle and maintenance announcements.
//!
//! Policies refer to them by the system paths `expiry`, `pdca/settings`, `pdca/cycles/ID` and `maintenance/ID`.

macro_rules! posture {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Create a posture report. It shows only what the caller may see.
            PostureReport = 600 "posture.report" nothing Query Allowed,
            /// Check the values that the caller may read against value rules that changed after they were written.
            PostureInspect = 601 "posture.inspect" Read Disclosure Never Below,
            /// Review which permissions were not used.
            PolicyReview = 602 "policy.review" Audit Query Allowed,
            /// Count expiring secrets and pending rotations. It counts only what the caller may list.
            ExpiryStatus = 603 "expiry.status" nothing Query Allowed,
            /// Change the periods of a type.
            ExpirySet = 604 "expiry.set" Governance Setting Admin,
            /// Request the rotation of generated values that are expiring. Only earlier releases record this.
            ExpiryRotate = 605 "expiry.rotate" nothing Progress Admin,
            /// Notify an owner of secrets that are expiring or overdue. The leader does this by itself.
            ExpiryNotice = 606 "expiry.notice" nothing Progress Admin,
            /// Open a PDCA cycle. Allowing an action also requires the permission for it.
            PdcaPlan = 607 "pdca.plan" Governance Action Admin,
            /// Start the allowed tasks of a cycle.
            PdcaDo = 608 "pdca.do" Governance Action Admin,
            /// Measure the results of a cycle.
            PdcaCheck = 609 "pdca.check" Governance Action Admin,
            /// Close a cycle: keep, undo and escalate.
            PdcaAct = 610 "pdca.act" Governance Action Admin,
            /// Read a cycle.
            PdcaRead = 611 "pdca.show" Governance Query Allowed,
            /// List cycles.
            PdcaList = 612 "pdca.list" Governance Query Allowed,
            /// Read the schedule, the allowed actions and the standing rules.
            PdcaSettings = 613 "pdca.settings" Governance Query Allowed,
            /// Change them. Allowing an action also requires the permission for it.
            PdcaSet = 614 "pdca.set" Governance Setting Admin,
            /// Announce planned maintenance.
            MaintenanceAnnounce = 615 "maintenance.announce" Cluster Setting Allowed,
            /// List planned maintenance.
            MaintenanceList = 616 "maintenance.list" nothing Query Allowed,
            /// Cancel planned maintenance.
            MaintenanceCancel = 617 "maintenance.cancel" Cluster Setting Allowed,
        }
    };
}
