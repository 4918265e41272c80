//! Operations of detection and protection.
//!
//! Policies refer to them by the system paths below `detection/` and `protection/`, and to a canary by the path of its secret.

macro_rules! protection {
    ($($before:tt)*) => {
        table! { $($before)*
            /// List detection rules and silences.
            DetectionList = 560 "detection.list" Alerts,
            /// Change a detection rule.
            DetectionSet = 561 "detection.set" Governance,
            /// Exempt principals or secrets from a detection rule for some time.
            DetectionSilence = 562 "detection.silence" Governance,
            /// End a silence early.
            DetectionUnsilence = 563 "detection.unsilence" Governance,
            /// Show what the detection rules would have raised in the past.
            DetectionReplay = 564 "detection.replay" Audit,
            /// Record that a detection rule has matched.
            DetectionReport = 565 "detection.report" nothing,
            /// Escalate an alert that nobody has acknowledged. The leader does this by itself.
            DetectionEscalate = 566 "detection.escalate" nothing,
            /// Cancel the escalation of an acknowledged alert. The leader does this by itself.
            DetectionSettle = 567 "detection.settle" nothing,
            /// Make a secret a canary.
            CanaryAdd = 568 "canary.add" Governance,
            /// Make a canary an ordinary secret again.
            CanaryRemove = 569 "canary.remove" Governance,
            /// List canaries.
            CanaryList = 570 "canary.list" Governance,
            /// List protective measures.
            ProtectionList = 571 "protection.list" Alerts,
            /// End a protective measure early.
            ProtectionLift = 572 "protection.lift" Governance,
            /// Record a protective measure that a detection rule imposes.
            ProtectionImpose = 573 "protection.impose" nothing,
            /// Record that a protective measure has ended. The leader does this by itself.
            ProtectionEnd = 574 "protection.end" nothing,
            /// Start the rotation of what a principal has read. The leader does this by itself.
            ProtectionRotate = 575 "protection.rotate" nothing,
            /// Count a read towards a rate limit or the limit on distinct secrets.
            ProtectionCount = 576 "protection.count" nothing,
        }
    };
}
