//! Audit subjects of the requests that `node-areas` serves, used to record those that cannot be parsed.
//!
//! Rust's orphan rule keeps these impls out of that crate. They change only with the protobuf API.

use crate::api::convert;
use crate::request::RequestScope;
use node_domain::areas::audit_streams::{retention_path, snapshot_name_path, stream_path};
use node_domain::areas::break_glass::{audit_tag, profile_path};
use node_domain::areas::entities::{ENTITIES_FOLDER, GROUPS_FOLDER};
use node_domain::areas::lockout;
use node_domain::areas::pipelines::{pipeline_path, run_path};
use node_domain::areas::posture::{self, cycle_path, maintenance_path};
use node_domain::areas::protection::{measure_path, rule_path};
use node_domain::areas::proxies;
use node_domain::areas::reviews;
use node_domain::areas::scim::{self, scim_path};
use node_domain::areas::ssh::PathKind;
use node_domain::areas::stores::{ROUTES_FOLDER, STORES_FOLDER};
use node_domain::operation::Operation;
use node_domain::redaction::environment_or_placeholder;
use proto::v1;

convert::audited_in_env! {
    v1::ExportScanIndexRequest: prefix, v1::ReportScanMatchesRequest: prefix, v1::SetScanConsentRequest: scope, v1::ListScanConsentsRequest: prefix,
    v1::SshAuthorityRequest: name in PathKind::Authority.folder(), v1::PutSshAuthorityRequest: name in PathKind::Authority.folder(),
    v1::SshRoleRequest: name in PathKind::Role.folder(), v1::SshRole: name in PathKind::Role.folder(), v1::ListSshRolesRequest: prefix in PathKind::Role.folder(),
    v1::CreateSshPasswordRequest: role in PathKind::Password.folder(), v1::UseSshPasswordRequest: folder,
    v1::ListSshPasswordsRequest: roles in PathKind::Password.folder(), v1::RevokeSshPasswordsRequest: roles in PathKind::Password.folder(),
}

convert::audited_in_env! { v1::CanaryRequest: path, v1::ListAccessRequest: path }
convert::audited_in_env! {
    v1::PutStoreRequest: name in STORES_FOLDER, v1::CheckStoreRequest: name in STORES_FOLDER, v1::DeleteStoreRequest: name in STORES_FOLDER,
    v1::PutRouteRequest: name in ROUTES_FOLDER, v1::RouteRequest: name in ROUTES_FOLDER, v1::DeleteRouteRequest: name in ROUTES_FOLDER,
    v1::RouteStatusRequest: name in ROUTES_FOLDER, v1::ListStoreCopiesRequest: prefix, v1::ResolveDriftRequest: path,
    v1::RotateByStoreRequest: path,
}

convert::audited_in_env! {
    v1::PutProxyRequest: name in proxies::FOLDER, v1::ProxyNameRequest: name in proxies::FOLDER,
    v1::ProxyRequestHead: name in proxies::FOLDER,
}

impl RequestScope for v1::ListProxiesRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

impl RequestScope for v1::ListStoresRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

impl RequestScope for v1::ListRoutesRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

impl RequestScope for v1::SignSshKeyRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        &self.role
    }

    fn recorded_subject(&self, _operation: Operation) -> String {
        let part = if self.new_key_type.is_empty() { PathKind::Sign } else { PathKind::Issue };
        format!("{}{}", part.folder(), self.role)
    }
}

convert::audited_globally! {
    v1::CreateCheckpointRequest, v1::GetCheckpointRequest, v1::GetCheckpointKeysRequest, v1::ProveRequest, v1::ProveConsistencyRequest,
    v1::SummarizeRequest, v1::RecordReportRequest,
}
convert::audited_globally! { v1::ListBreakGlassProfilesRequest, v1::ListBreakGlassRequest, v1::ListApprovalsRequest }
convert::audited_globally! { v1::GrantPoliciesRequest: grantee, v1::ListPolicyGrantsRequest, v1::ConfirmUserRequest: name }
convert::audited_globally! { v1::EndGrantRequest: grantee }
convert::audited_globally! { v1::ListPeopleRequest, v1::SetEndDateRequest: name, v1::DeleteEndDateRequest: name, v1::SignOutRequest: name }
convert::audited_globally! { v1::ListExposuresRequest: person, v1::SignOffAccountRequest: name }
convert::audited_in_env! { v1::SignOffExposureRequest: path }
convert::audited_globally! { v1::GetOffboardingRequest: name, v1::ApplyOffboardingRequest: name }
convert::audited_globally! { v1::ListPipelinesRequest, v1::ListPipelineRunsRequest }
convert::audited_globally! {
    v1::ListDetectionRulesRequest, v1::SilenceDetectionRequest, v1::UnsilenceDetectionRequest, v1::ListCanariesRequest,
    v1::ReplayDetectionRequest, v1::ListMeasuresRequest, v1::ListPersonMeasuresRequest,
}

/// `Message: field by function`, where the function turns the field into the subject of its records.
macro_rules! audited_by_field {
    ($($message:ty: $field:ident by $subject:expr),* $(,)?) => {
        $(impl RequestScope for $message {
            fn recorded_subject(&self, _operation: Operation) -> String {
                $subject(&self.$field)
            }
        })*
    };
}

audited_by_field! {
    v1::PutBreakGlassProfileRequest: name by profile_path, v1::GetBreakGlassProfileRequest: name by profile_path,
    v1::DeleteBreakGlassProfileRequest: name by profile_path, v1::CreateBreakGlassRequest: profile by profile_path,
    v1::GetBreakGlassRequest: id by request_tag, v1::ApproveBreakGlassRequest: id by request_tag, v1::CloseBreakGlassRequest: id by request_tag,
    v1::ActivateBreakGlassRequest: id by request_tag, v1::ReviewBreakGlassRequest: id by request_tag,
    v1::PutPipelineRequest: name by pipeline_path, v1::DeletePipelineRequest: name by pipeline_path,
    v1::BeginPipelineRunRequest: name by pipeline_path, v1::EndPipelineRunRequest: id by run_tag, v1::PipelineRunRequest: id by run_tag,
    v1::RecordPipelineDeploymentRequest: id by run_tag,
    v1::SetDetectionRuleRequest: name by rule_path, v1::LiftMeasureRequest: id by measure_tag,
}

fn measure_tag(id: &u64) -> String {
    measure_path(*id)
}

convert::audited_globally! { v1::ListAuditStreamsRequest, v1::GetAuditRetentionRequest, v1::ListSnapshotNamesRequest }

audited_by_field! {
    v1::PutAuditStreamRequest: name by stream_path, v1::DeleteAuditStreamRequest: name by stream_path,
    v1::SetAuditRetentionRequest: environment by retention_subject,
    v1::PutSnapshotNameRequest: name by snapshot_name_path, v1::DeleteSnapshotNameRequest: name by snapshot_name_path,
}

audited_by_field! { v1::PdcaCycleRequest: id by cycle_tag, v1::CancelMaintenanceRequest: id by maintenance_tag }
convert::audited_globally! { v1::ReviewAccessRequest: policy }

/// `Message: subject`, for requests whose records always have the same subject.
macro_rules! audited_as {
    ($($message:ty: $subject:expr),* $(,)?) => {
        $(impl RequestScope for $message {
            fn subject(&self) -> &str {
                $subject
            }
        })*
    };
}

audited_as! {
    v1::ListDuplicatesRequest: ENTITIES_FOLDER, v1::MarkDistinctRequest: ENTITIES_FOLDER, v1::ConfirmNoOwnerRequest: ENTITIES_FOLDER,
    v1::ScimStatusRequest: scim::FOLDER,
    v1::GetLockoutRequest: lockout::PATH, v1::SetLockoutRequest: lockout::PATH,
    v1::StartReviewRequest: reviews::PATH, v1::ListReviewsRequest: reviews::PATH, v1::ListReviewEntriesRequest: reviews::PATH,
    v1::DecideReviewRequest: reviews::PATH, v1::FinishReviewRequest: reviews::PATH,
    v1::SetExpiryRequest: posture::EXPIRY_PATH, v1::PlanPdcaRequest: posture::CYCLES_FOLDER, v1::ListPdcaCyclesRequest: posture::CYCLES_FOLDER,
    v1::GetPdcaSettingsRequest: posture::PDCA_SETTINGS_PATH, v1::SetPdcaSettingsRequest: posture::PDCA_SETTINGS_PATH,
    v1::AnnounceMaintenanceRequest: posture::MAINTENANCE_FOLDER, v1::ListMaintenanceRequest: posture::MAINTENANCE_FOLDER,
}

audited_by_field! {
    v1::PutEntityRequest: name by entity_path, v1::EntityRequest: name by entity_path, v1::LinkEntityRequest: name by entity_path,
    v1::UnlinkEntityRequest: name by entity_path, v1::MergeEntitiesRequest: name by entity_path,
    v1::PutGroupRequest: name by group_path, v1::GroupRequest: name by group_path,
    v1::ListEntitiesRequest: prefix by entity_path, v1::ListGroupsRequest: prefix by group_path,
    v1::EnableScimRequest: mount by scim_path, v1::ScimMountRequest: mount by scim_path,
}

impl RequestScope for v1::PostureReportRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

impl RequestScope for v1::ExpiryStatusRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

audited_by_field! {
    v1::CreateEnvironmentRequest: name by environment_subject, v1::SetEnvironmentRequest: name by environment_subject,
    v1::DeleteEnvironmentRequest: name by environment_subject,
}

fn environment_subject(name: &str) -> String {
    environment_or_placeholder(name).to_owned()
}

fn retention_subject(environment: &str) -> String {
    retention_path(environment_or_placeholder(environment))
}

fn entity_path(name: &str) -> String {
    format!("{ENTITIES_FOLDER}{name}")
}

fn group_path(name: &str) -> String {
    format!("{GROUPS_FOLDER}{name}")
}

fn cycle_tag(id: &u64) -> String {
    cycle_path(*id)
}

fn maintenance_tag(id: &u64) -> String {
    maintenance_path(*id)
}

fn request_tag(id: &u64) -> String {
    audit_tag(*id)
}

fn run_tag(id: &u64) -> String {
    run_path(*id)
}
