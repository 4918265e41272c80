//! Operations of detection and protection.
//!
//! Policies refer to them by the system paths below `detection/` and `protection/`, and to a canary by the path of its secret.

macro_rules! protection {
    ($($before:tt)*) => {
        table! { $($before)*
            /// List detection rules and silences.
            DetectionList = 560 "detection.list" Alerts Query Allowed,
            /// Change a detection rule.
            DetectionSet = 561 "detection.set" Governance Setting Admin,
            /// Exempt principals or secrets from a detection rule for some time.
            DetectionSilence = 562 "detection.silence" Governance Setting Admin,
            /// End a silence early.
            DetectionUnsilence = 563 "detection.unsilence" Governance Setting Admin,
            /// Show what the detection rules would have raised in the past.
            DetectionReplay = 564 "detection.replay" Audit Query Allowed,
            /// Record that a detection rule has matched.
            DetectionReport = 565 "detection.report" nothing Progress Admin,
            /// Escalate an alert that nobody has acknowledged. The leader does this by itself.
            DetectionEscalate = 566 "detection.escalate" nothing Progress Admin,
            /// Cancel the escalation of an acknowledged alert. The leader does this by itself.
            DetectionSettle = 567 "detection.settle" nothing Progress Admin,
            /// Make a secret a canary.
            CanaryAdd = 568 "canary.add" Governance Setting Admin,
            /// Make a canary an ordinary secret again.
            CanaryRemove = 569 "canary.remove" Governance Setting Admin,
            /// List canaries.
            CanaryList = 570 "canary.list" Governance Query Allowed,
            /// List protective measures.
            ProtectionList = 571 "protection.list" Alerts Query Allowed,
            /// End a protective measure early.
            ProtectionLift = 572 "protection.lift" Governance AccessChange Admin,
            /// Record a protective measure that a detection rule imposes.
            ProtectionImpose = 573 "protection.impose" nothing AccessChange Admin,
            /// Record that a protective measure has ended. The leader does this by itself.
            ProtectionEnd = 574 "protection.end" nothing AccessChange Admin,
            /// Start the rotation of what a principal has read. The leader does this by itself.
            ProtectionRotate = 575 "protection.rotate" nothing Progress Admin,
            /// Count a read towards a rate limit or the limit on distinct secrets.
            ProtectionCount = 576 "protection.count" nothing Progress Admin,
        }
    };
}
