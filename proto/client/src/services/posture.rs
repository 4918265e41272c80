//! The posture report, expiry, the PDCA cycle and maintenance announcements.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{
    self, expiry_client::ExpiryClient, maintenance_client::MaintenanceClient, pdca_client::PdcaClient,
    posture_client::PostureClient,
};

service! {
    /// What weakens the cluster's security, and how to fix it.
    Posture as PostureClient, raw posture;
    calls {
        /// Lists the findings that the caller may see, the most severe first.
        report(PostureReportRequest) -> PostureReport;
        /// Lists unused permissions, and proposes smaller policies.
        review_access(ReviewAccessRequest) -> AccessReview;
    }
    streams {}
}

service! {
    /// Rotation and notification before secrets reach the maximum age of their type.
    Expiry as ExpiryClient, raw expiry;
    calls {
        /// Counts secrets and pending rotations, and shows the settings.
        status(ExpiryStatusRequest) -> ExpiryStatus;
        /// Changes the settings.
        set(SetExpiryRequest) -> ExpirySettings;
    }
    streams {}
}

service! {
    /// The plan-do-check-act cycle.
    Pdca as PdcaClient, raw pdca;
    calls {
        /// Opens a cycle. Without `apply` it is a dry run.
        plan_phase(PlanPdcaRequest) -> PdcaCycle;
        /// Starts the tasks that are allowed.
        do_phase(PdcaCycleRequest) -> PdcaCycle;
        /// Measures again. Repeat it while a task is pending.
        check_phase(PdcaCycleRequest) -> PdcaCycle;
        /// Keeps what helped, and undoes or escalates the rest.
        act_phase(PdcaCycleRequest) -> PdcaCycle;
        /// Shows a cycle; the id 0 means the newest.
        get(PdcaCycleRequest) -> PdcaCycle;
        /// Lists recent cycles, the newest first.
        list(ListPdcaCyclesRequest) -> ListPdcaCyclesResponse;
        /// Shows the schedule, the allowed actions and the standing rules.
        get_settings(GetPdcaSettingsRequest) -> PdcaSettings;
        /// Changes the settings of the cycle.
        set_settings(SetPdcaSettingsRequest) -> PdcaSettings;
    }
    streams {}
}

service! {
    /// Announcements of planned maintenance.
    Maintenance as MaintenanceClient, raw maintenance;
    calls {
        /// Announces a window to alert sinks and watchers.
        announce(AnnounceMaintenanceRequest) -> PlannedMaintenance;
        /// Lists the windows that have not ended.
        list(ListMaintenanceRequest) -> ListMaintenanceResponse;
        /// Cancels a window.
        cancel(CancelMaintenanceRequest) -> PlannedMaintenance;
    }
    streams {}
}
