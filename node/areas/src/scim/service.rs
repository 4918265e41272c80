//! The gRPC service `Scim`.

use super::to_command;
use node_core::engine::barrier::new_token;
use node_core::status::Refused;
use node_domain::areas::scim::{Deactivation, ScimCommand, ScimConnection, ScimUser};
use node_domain::operation::Operation;
use node_domain::{State, limits};
use node_services::api::convert::ms_or_zero;
use node_services::request::{Call, Reply, ServiceContext, served};
use node_services::scim::PREFIX;
use proto::v1;
use std::sync::Arc;

pub(super) struct ScimService(pub(super) Arc<ServiceContext>);

served! { scim_server::Scim for ScimService }

impl ScimService {
    async fn enable(&self, call: Call<v1::EnableScimRequest>) -> Reply<v1::EnableScimResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::ScimEnable);
        let text = new_token(self.0.barrier.entropy());
        let token = self.0.barrier.token_hash(&text);
        let command = ScimCommand::Enable { mount: message.mount.clone(), token, ttl_ms: message.ttl_ms };
        let committed = self.0.submit(&caller, &message, Ok(to_command(command))).await?;
        let state = &committed.view.state;
        // After a retry, the stored token is that of the first attempt, whose text is lost.
        let connection = state.areas().scim.connection(&message.mount).filter(|_| state.token(&token).is_some());
        let lost = || Refused::failed_precondition("SCIM is enabled, but the response with its token was lost: enable it again");
        let mount = Some(endpoint(&self.0, state, connection.ok_or_else(lost)?));
        Ok(v1::EnableScimResponse { mount, token: text.to_string(), index: committed.index })
    }

    async fn disable(&self, call: Call<v1::ScimMountRequest>) -> Reply<v1::DisableScimResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::ScimDisable);
        let command = to_command(ScimCommand::Disable { mount: message.mount.clone() });
        Ok(v1::DisableScimResponse { index: self.0.submit(&caller, &message, Ok(command)).await?.index })
    }

    async fn status(&self, call: Call<v1::ScimStatusRequest>) -> Reply<v1::ScimStatusResponse> {
        let (caller, message) = self.0.receive(call, Operation::ScimStatus);
        let view = self.0.submit(&caller, &message, Ok(to_command(ScimCommand::Status))).await?.view;
        let services = self.0.clone();
        let mounts = raft::offload(move || {
            let state = &view.state;
            state
                .areas()
                .scim
                .connections()
                .map(|connection| with_people(state, endpoint(&services, state, connection)))
                .collect()
        });
        Ok(v1::ScimStatusResponse { mounts: mounts.await.map_err(|error| Refused::fault("list the users of SCIM", &error))? })
    }
}

fn endpoint(services: &ServiceContext, state: &State, connection: &ScimConnection) -> v1::ScimMount {
    let token = state.scim_token(connection);
    v1::ScimMount {
        mount: connection.mount.clone(),
        url: format!("{}{PREFIX}{}", services.http.base_url().unwrap_or_default(), connection.mount),
        token_accessor: token.map(|token| token.accessor.to_string()).unwrap_or_default(),
        token_expires_at_ms: ms_or_zero(token.and_then(|token| token.expires)),
        token_creator_has_left: token.is_some_and(|token| state.has_creator_left(token)),
        user_count: state.areas().scim.count(&connection.mount) as u64,
        ..Default::default()
    }
}

fn with_people(state: &State, mount: v1::ScimMount) -> v1::ScimMount {
    let scim = &state.areas().scim;
    let users = || scim.users().filter(|user| user.mount == mount.mount);
    let mut left: Vec<(&ScimUser, &Deactivation)> =
        users().filter_map(|user| Some((user, user.deactivation.as_ref()?))).collect();
    left.sort_by_key(|(_, deactivation)| std::cmp::Reverse(deactivation.at));
    let leavers = left.iter().take(limits::SCIM_LISTED_MAX).map(|(user, deactivation)| v1::ScimLeaver {
        user_name: user.attributes.user_name.clone(),
        reported_at_ms: deactivation.at.as_ms(),
        logins: deactivation.logins.iter().map(ToString::to_string).collect(),
        has_access: deactivation.logins.iter().any(|login| state.access_ended(login).is_none()),
    });
    let uncovered = state.logins_without_scim(&mount.mount);
    let uncovered_logins: Vec<String> = uncovered.iter().take(limits::SCIM_LISTED_MAX).map(ToString::to_string).collect();
    v1::ScimMount {
        last_write_at_ms: ms_or_zero(users().map(|user| user.modified).max()),
        leavers: leavers.collect(),
        leaver_count: left.len() as u64,
        display_names: uncovered_logins.iter().filter_map(|login| Some((login.clone(), state.display_name(login)?))).collect(),
        uncovered_logins,
        uncovered_count: uncovered.len() as u64,
        ..mount.clone()
    }
}
