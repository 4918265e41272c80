//! Handlers for the lifecycle of a request.

use super::profiles::parse_name;
use super::service::{BreakGlassService, break_glass};
use super::{signatures, views};
use crate::derived_token::derived_token;
use node_core::engine::barrier::new_token;
use node_core::status::Refused;
use node_domain::areas::break_glass::{BreakGlassCommand, Incident, RequestKind, Signature, Status};
use node_domain::ids::Accessor;
use node_domain::operation::Operation;
use node_domain::{CommandReply, ObjectKind, Rejection, State};
use node_services::request::{Call, Caller, Reply};
use proto::v1;
use proto_time::duration;
use storage_crypto::entropy::random;
use zeroize::Zeroizing;

/// How many requests a listing shows if the caller names no limit.
const LISTED_DEFAULT: usize = 100;

impl BreakGlassService {
    pub(super) async fn request(&self, call: Call<v1::CreateBreakGlassRequest>) -> Reply<v1::BreakGlassRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::BreakGlassRequest);
        let reason = message.reason.clone();
        let nonce = random(self.0.barrier.entropy());
        let command = parse_name(&message.profile).map(|profile| {
            break_glass(BreakGlassCommand::Request { profile, reason, ttl_ms: message.ttl_ms, is_drill: message.drill, nonce })
        });
        let committed = self.0.submit(&caller, &message, command).await?;
        let CommandReply::Written { version: id, .. } = committed.reply else {
            return Err(Refused::failed_precondition("this request id was used for another request"));
        };
        Ok(views::response(&caller, &committed, id)?)
    }

    pub(super) async fn get(&self, call: Call<v1::GetBreakGlassRequest>) -> Reply<v1::BreakGlassRequest> {
        let (caller, message) = self.0.receive(call, Operation::BreakGlassRead);
        let committed = self.0.submit(&caller, &message, Ok(break_glass(BreakGlassCommand::Read { id: message.id }))).await?;
        Ok(views::response(&caller, &committed, message.id)?)
    }

    pub(super) async fn list(&self, call: Call<v1::ListBreakGlassRequest>) -> Reply<v1::ListBreakGlassResponse> {
        let (caller, message) = self.0.receive(call, Operation::BreakGlassList);
        let committed = self.0.submit(&caller, &message, Ok(break_glass(BreakGlassCommand::List))).await?;
        let state = &committed.view.state;
        let access = caller.access(&committed.view, caller.token_for_reply(&committed.view)?);
        let area = &state.areas().break_glass;
        let profiles = area.profiles().filter(|profile| state.may_see_profile(&access, profile));
        let requested = area.incidents().filter(|incident| state.may_see_incident(&access, incident));
        let mut names = profiles.chain(requested.map(|incident| &incident.request.profile)).map(|profile| profile.name.as_str());
        if !message.profile.is_empty() && !names.any(|name| name == message.profile) {
            return Err(Rejection::missing(ObjectKind::BreakGlassProfile, &message.profile).into());
        }
        let mut wanted = area.incidents().rev().filter(|incident| {
            let matches_profile = message.profile.is_empty() || incident.request.profile.name.as_str() == message.profile;
            matches_profile
                && (!message.open_only || needs_attention(state, incident))
                && state.may_see_incident(&access, incident)
        });
        let limit = if message.limit == 0 { LISTED_DEFAULT } else { message.limit as usize };
        let requests = wanted
            .by_ref()
            .take(limit)
            .map(|incident| views::to_proto(state, Some(&access), incident, committed.index))
            .collect();
        Ok(v1::ListBreakGlassResponse { requests, more: wanted.next().is_some(), index: committed.index })
    }

    pub(super) async fn approve(&self, call: Call<v1::ApproveBreakGlassRequest>) -> Reply<v1::BreakGlassRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::BreakGlassApprove);
        let id = message.id;
        let comment = message.comment.clone();
        let signature = self.verify_signature(&caller, &message).await;
        let command = signature.map(|signature| break_glass(BreakGlassCommand::Approve { id, comment, signature }));
        Ok(views::response(&caller, &self.0.submit(&caller, &message, command).await?, id)?)
    }

    pub(super) async fn deny(&self, call: Call<v1::CloseBreakGlassRequest>) -> Reply<v1::BreakGlassRequest> {
        self.close(call, Operation::BreakGlassDeny, |id, reason| BreakGlassCommand::Deny { id, reason }).await
    }

    pub(super) async fn withdraw(&self, call: Call<v1::CloseBreakGlassRequest>) -> Reply<v1::BreakGlassRequest> {
        self.close(call, Operation::BreakGlassWithdraw, |id, reason| BreakGlassCommand::Withdraw { id, reason }).await
    }

    pub(super) async fn end(&self, call: Call<v1::CloseBreakGlassRequest>) -> Reply<v1::BreakGlassRequest> {
        self.close(call, Operation::BreakGlassEnd, |id, reason| BreakGlassCommand::End { id, reason }).await
    }

    pub(super) async fn activate(&self, call: Call<v1::ActivateBreakGlassRequest>) -> Reply<v1::ActivateBreakGlassResponse> {
        let text = self.grant_token(&call);
        let (caller, message) = self.0.receive_change(call, Operation::BreakGlassActivate);
        let id = message.id;
        let token = self.0.barrier.token_hash(&text);
        let committed = self.0.submit(&caller, &message, Ok(break_glass(BreakGlassCommand::Activate { id, token }))).await?;
        let incident = views::incident(&committed, id)?;
        let request = views::response(&caller, &committed, id)?;
        if incident.request.kind == RequestKind::Drill {
            return Ok(v1::ActivateBreakGlassResponse { token: String::new(), request: Some(request), warnings: Vec::new() });
        }
        if incident.token() != Some(Accessor::from_hash(&token)) {
            return Err(Refused::failed_precondition(
                "this request already activated the grant, and only the first response contained its token: end it and request again",
            ));
        }
        let lasts_ms = request.ends_at_ms.saturating_sub(request.activated_at_ms);
        let shortened = (lasts_ms < request.ttl_ms).then(|| {
            let lasts = duration::rounded(lasts_ms);
            let requested = duration::rounded(request.ttl_ms);
            format!(
                "the grant lasts {lasts} instead of {requested}, because your login or the TTL limit of tokens ends it earlier"
            )
        });
        Ok(v1::ActivateBreakGlassResponse {
            token: text.to_string(),
            request: Some(request),
            warnings: shortened.into_iter().collect(),
        })
    }

    pub(super) async fn review(&self, call: Call<v1::ReviewBreakGlassRequest>) -> Reply<v1::BreakGlassRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::BreakGlassReview);
        let command = break_glass(BreakGlassCommand::Review { id: message.id, notes: message.notes.clone() });
        Ok(views::response(&caller, &self.0.submit(&caller, &message, Ok(command)).await?, message.id)?)
    }

    async fn close(
        &self,
        call: Call<v1::CloseBreakGlassRequest>,
        operation: Operation,
        command: fn(u64, String) -> BreakGlassCommand,
    ) -> Reply<v1::BreakGlassRequest> {
        let (caller, message) = self.0.receive_change(call, operation);
        let command = break_glass(command(message.id, message.reason.clone()));
        Ok(views::response(&caller, &self.0.submit(&caller, &message, Ok(command)).await?, message.id)?)
    }

    /// Verifies the approval's signature, if it has one. The domain later checks that the signing key belongs to the approver.
    async fn verify_signature(
        &self,
        caller: &Caller,
        message: &v1::ApproveBreakGlassRequest,
    ) -> Result<Option<Signature>, Rejection> {
        if message.signature.is_empty() {
            return Ok(None);
        }
        caller.check_admitted()?;
        let mut view = self.0.view();
        if caller.token(&view).is_err() || view.state.areas().break_glass.incident(message.id).is_none() {
            view = self.0.catch_up(caller).await;
        }
        let state = &view.state;
        let access = caller.access(&view, caller.token(&view)?);
        let incident =
            state.areas().break_glass.incident(message.id).filter(|incident| state.may_see_incident(&access, incident));
        let incident = incident.ok_or_else(|| Rejection::missing(ObjectKind::BreakGlassRequest, message.id))?;
        let text = signatures::text_to_sign(state.cluster(), &incident.request, &access.token.principal);
        signatures::verify(&message.signature, text).map(Some).map_err(Rejection::invalid)
    }

    /// A request is activated only once, so a retry after a lost response must return the same token, on any node. The token is therefore
    /// derived from the cluster's lookup key and the text of the caller's token, which the cluster never stores.
    fn grant_token(&self, call: &Call<v1::ActivateBreakGlassRequest>) -> Zeroizing<String> {
        let barrier = &self.0.barrier;
        let Some(login) = call.bearer_token() else { return new_token(barrier.entropy()) };
        derived_token(&self.0, &Zeroizing::new(format!("break-glass grant {} {login}", call.message.id)))
    }
}

fn needs_attention(state: &State, incident: &Incident) -> bool {
    match state.break_glass_status(incident, state.stamp()) {
        Status::Pending | Status::Approved | Status::Active => true,
        Status::Ended => incident.token().is_some(),
        _ => state.open_exposures(incident) > 0,
    }
}
