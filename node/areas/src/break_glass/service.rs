//! The gRPC service `BreakGlass`. Its handlers are in `profiles`, `requests` and `report`.

use node_domain::Command;
use node_domain::areas::AreaCommand;
use node_domain::areas::break_glass::BreakGlassCommand;
use node_services::request::{ServiceContext, served};
use proto::v1;
use std::sync::Arc;

pub(super) struct BreakGlassService(pub(super) Arc<ServiceContext>);

pub(super) fn break_glass(command: BreakGlassCommand) -> Command {
    Command::Area(Box::new(AreaCommand::BreakGlass(command)))
}

served! {
    break_glass_server::BreakGlass for BreakGlassService {
        put_profile(v1::PutBreakGlassProfileRequest) -> v1::BreakGlassProfile;
        get_profile(v1::GetBreakGlassProfileRequest) -> v1::BreakGlassProfile;
        list_profiles(v1::ListBreakGlassProfilesRequest) -> v1::ListBreakGlassProfilesResponse;
        delete_profile(v1::DeleteBreakGlassProfileRequest) -> v1::DeleteBreakGlassProfileResponse;
        request(v1::CreateBreakGlassRequest) -> v1::BreakGlassRequest;
        get(v1::GetBreakGlassRequest) -> v1::BreakGlassRequest;
        list(v1::ListBreakGlassRequest) -> v1::ListBreakGlassResponse;
        approve(v1::ApproveBreakGlassRequest) -> v1::BreakGlassRequest;
        deny(v1::CloseBreakGlassRequest) -> v1::BreakGlassRequest;
        withdraw(v1::CloseBreakGlassRequest) -> v1::BreakGlassRequest;
        activate(v1::ActivateBreakGlassRequest) -> v1::ActivateBreakGlassResponse;
        end(v1::CloseBreakGlassRequest) -> v1::BreakGlassRequest;
        review(v1::ReviewBreakGlassRequest) -> v1::BreakGlassRequest;
        report(v1::GetBreakGlassRequest) -> v1::BreakGlassReport;
    }
}
