//! The gRPC service `Changes`: change requests that need approval. Values are encrypted and compared on the node that receives
//! the call. Only `reveal` returns them.

mod auto_apply;
mod consequences;
mod evicted;
mod items;
mod proposal;
mod reveal;
mod rules;
mod to_proto;

use crate::api::convert;
use crate::request::{Call, Caller, Committed, Reply, RequestScope, ServiceContext, served};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::changes::{Change, ChangesCommand};
use node_domain::operation::Operation;
use node_domain::{Command, CommandReply, ObjectKind, Rejection};
use proto::v1;
use std::sync::Arc;

pub(crate) struct ChangesService(pub(crate) Arc<ServiceContext>);

served! { changes_server::Changes for ChangesService }

impl ChangesService {
    async fn set_rule(&self, call: Call<v1::SetChangeRuleRequest>) -> Reply<v1::SetChangeRuleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeRuleSet);
        let requested = proposal::parse_rule(&message.environment, &message.folder, message.approvals, &message.exceptions);
        let authenticated = self.0.check_authenticated(&caller).await;
        let requested = authenticated.and(requested).map(|rule| rules::resolve_logins(&self.0.view().state, rule));
        let requested = requested.map(|rule| auto_apply::set_option(&self.0, rule, message.auto_apply));
        let requested = match requested {
            Ok(rule) => rules::check_folder(&self.0, &caller, &rule).await.map(|()| rule),
            invalid => invalid,
        };
        let done = self.0.submit(&caller, &message, requested.clone().map(|rule| command(ChangesCommand::SetRule(rule)))).await?;
        let state = &done.view.state;
        let requested = requested?;
        let rule = state.areas().changes.rule(&requested.environment, &requested.folder).unwrap_or(&requested);
        let access = caller.token_for_reply(&done.view).ok().map(|token| caller.access(&done.view, token));
        let warnings = to_proto::rule_warnings(state, &requested, rule);
        let rule = Some(to_proto::rule_with_coverage(state, access.as_ref(), rule));
        Ok(v1::SetChangeRuleResponse { rule, warnings, index: done.index })
    }

    async fn list_rules(&self, call: Call<v1::ListChangeRulesRequest>) -> Reply<v1::ListChangeRulesResponse> {
        let (caller, message) = self.0.receive(call, Operation::ChangeRuleList);
        let environment = convert::optional(&message.environment, convert::environment);
        let list = environment.map(|environment| command(ChangesCommand::ListRules { environment }));
        let done = self.0.submit(&caller, &message, list).await?;
        let state = &done.view.state;
        let access = caller.access(&done.view, caller.token_for_reply(&done.view)?);
        let rules = state.areas().changes.rules();
        let wanted = rules.filter(|rule| message.environment.is_empty() || rule.environment.as_str() == message.environment);
        let visible = wanted.filter(|rule| state.may_see_change_rule(&access, rule));
        let rules = visible.map(|rule| to_proto::rule_with_coverage(state, Some(&access), rule)).collect();
        Ok(v1::ListChangeRulesResponse { rules, index: done.index })
    }

    async fn propose(&self, call: Call<v1::ProposeChangeRequest>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangePropose);
        let build = || async { proposal::parse(&self.0, &caller, &message).await.map(command) };
        let done = self.0.submit_rebuilding(&caller, &message, true, build).await?;
        let CommandReply::Written { version: id, .. } = done.reply else {
            return Err(Refused::failed_precondition("this request id was used for another request"));
        };
        let state = &done.view.state;
        if let Some(Change::Rule { after: Some(rule), .. }) = state.areas().changes.request(id).map(|request| &request.change) {
            rules::unresolved_exceptions(state, rule).into_iter().for_each(|warning| caller.warn(warning));
        }
        self.build_response(&caller, &done, id).await
    }

    async fn get(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive(call, Operation::ChangeRead);
        if let Some(response) = evicted::get(&self.0, &caller, &message).await? {
            return Ok(response);
        }
        let read = command(ChangesCommand::Read { id: message.id });
        self.build_response(&caller, &self.0.submit(&caller, &message, Ok(read)).await?, message.id).await
    }

    async fn reveal(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::RevealChangeResponse> {
        let (caller, message) = self.0.receive(call, Operation::ChangeReveal);
        let done = self.0.submit(&caller, &message, Ok(command(ChangesCommand::Reveal { id: message.id }))).await?;
        reveal::decrypt_values(&self.0, &caller, done, message.id).await
    }

    async fn list(&self, call: Call<v1::ListChangesRequest>) -> Reply<v1::ListChangesResponse> {
        let (caller, message) = self.0.receive(call, Operation::ChangeRead);
        let done = self.0.submit(&caller, &message, Ok(command(ChangesCommand::List))).await?;
        let state = &done.view.state;
        let access = caller.access(&done.view, caller.token_for_reply(&done.view)?);
        let wanted = state.areas().changes.requests().filter(|request| !message.open_only || request.is_open(access.now));
        let visible = wanted.filter(|request| state.may_see_change(&access, request));
        let requests = visible.map(|request| to_proto::request(state, Some(&access), request, done.index)).collect();
        Ok(v1::ListChangesResponse { requests, index: done.index })
    }

    async fn approve(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeApprove);
        let approve = command(ChangesCommand::Approve { id: message.id });
        let mut done = self.0.submit(&caller, &message, Ok(approve)).await?;
        let failure = auto_apply::after_approval(&self.0, &caller, &message, &mut done).await.err();
        if let Some(why) = &failure {
            let id = message.id;
            caller.warn(format!("your approval counts, but applying the change failed: {why}. Someone who may make the change can run `holdfast change apply {id}`"));
        }
        let response = self.build_response(&caller, &done, message.id).await?;
        Ok(v1::ChangeRequest { auto_apply_error: failure.unwrap_or_default(), ..response })
    }

    async fn reject(&self, call: Call<v1::RejectChangeRequest>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeReject);
        let reject = command(ChangesCommand::Reject { id: message.id, reason: message.reason.clone() });
        self.build_response(&caller, &self.0.submit(&caller, &message, Ok(reject)).await?, message.id).await
    }

    async fn cancel(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeCancel);
        let cancel = command(ChangesCommand::Cancel { id: message.id });
        self.build_response(&caller, &self.0.submit(&caller, &message, Ok(cancel)).await?, message.id).await
    }

    async fn apply(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeApply);
        let parse = || items::apply_command(&self.0, &caller, message.id);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        self.build_response(&caller, &done, message.id).await
    }

    /// Builds the response for one change request. Unlike a listing, it includes the eligible approvers and the access risks,
    /// which require a scan of all logins.
    async fn build_response(&self, caller: &Caller, done: &Committed, id: u64) -> Reply<v1::ChangeRequest> {
        let state = &done.view.state;
        let request = state.areas().changes.request(id).ok_or_else(|| Rejection::missing(ObjectKind::ChangeRequest, id))?;
        let (mut response, after) = {
            // The call has succeeded, even if its token has been revoked since.
            let access = caller.token_for_reply(&done.view).ok().map(|token| caller.access(&done.view, token));
            let response =
                to_proto::with_approvers(state, request, to_proto::request(state, access.as_ref(), request, done.index));
            let after = access.and_then(|access| state.after_admin_change(&access, request));
            (response, after.map(|state| Arc::new(View { state, chain: done.view.chain })))
        };
        if let Some(after) = after {
            let risks = self.0.access_risks(caller, &done.view, after).await?;
            response.consequences.extend(risks.iter().map(|risk| format!("Warning: {risk}.")));
        }
        Ok(response)
    }
}

fn command(command: ChangesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Changes(command)))
}

impl RequestScope for v1::SetChangeRuleRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        &self.folder
    }
}

impl RequestScope for v1::ListChangeRulesRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

impl RequestScope for v1::ProposeChangeRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        self.items.first().map_or("", |item| &item.path)
    }

    fn weight(&self) -> usize {
        self.items.len().max(1)
    }
}

convert::audited_globally! { v1::ChangeRequestId, v1::RejectChangeRequest, v1::ListChangesRequest }
