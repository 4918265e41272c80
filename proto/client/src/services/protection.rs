//! Detection of abuse, and protective measures.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use crate::streams::Answers;
use proto::v1::{self, detection_client::DetectionClient, protection_client::ProtectionClient};

service! {
    /// Detection rules, silences and canaries.
    Detection as DetectionClient, raw detection;
    calls {
        /// Lists all rules and silences.
        list_rules(ListDetectionRulesRequest) -> ListDetectionRulesResponse;
        /// Changes settings of a rule.
        set_rule(SetDetectionRuleRequest) -> DetectionRule;
        /// Exempts principals or secrets from a rule for some time.
        silence(SilenceDetectionRequest) -> DetectionSilence;
        /// Ends a silence early.
        unsilence(UnsilenceDetectionRequest) -> UnsilenceDetectionResponse;
        /// Makes an existing secret a canary.
        add_canary(CanaryRequest) -> Canary;
        /// Makes a canary an ordinary secret again.
        remove_canary(CanaryRequest) -> RemoveCanaryResponse;
        /// Lists all canaries.
        list_canaries(ListCanariesRequest) -> ListCanariesResponse;
    }
    streams {
        /// What the rules would have raised in the past. The last event is a progress with `done`.
        replay(ReplayDetectionRequest) -> ReplayDetectionEvent;
    }
}

service! {
    /// The measures that detection rules have imposed.
    Protection as ProtectionClient, raw protection;
    calls {
        /// Lists measures, the newest first.
        list(ListMeasuresRequest) -> ListMeasuresResponse;
        /// Lists the active measures that one person has caused.
        list_of_person(ListPersonMeasuresRequest) -> ListMeasuresResponse;
        /// Ends a measure now.
        lift(LiftMeasureRequest) -> Measure;
    }
    streams {}
}
