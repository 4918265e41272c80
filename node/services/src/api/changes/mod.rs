//! The gRPC service `Changes`. Values are encrypted and compared on the node that takes the call. Only `reveal` returns them.

mod consequences;
mod items;
mod proposal;
mod reveal;
mod rules;
mod to_proto;

use crate::api::convert;
use crate::request::{Asked, Call, Caller, Done, Reply, ServiceContext, served};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::changes::{Change, ChangesCommand};
use node_domain::operation::Operation;
use node_domain::{Answer, Command, Rejection};
use proto::v1;
use std::sync::Arc;

pub(crate) struct ChangesService(pub(crate) Arc<ServiceContext>);

served! {
    changes_server::Changes for ChangesService {
        set_rule(v1::SetChangeRuleRequest) -> v1::SetChangeRuleResponse;
        list_rules(v1::ListChangeRulesRequest) -> v1::ListChangeRulesResponse;
        propose(v1::ProposeChangeRequest) -> v1::ChangeRequest;
        get(v1::ChangeRequestId) -> v1::ChangeRequest;
        list(v1::ListChangesRequest) -> v1::ListChangesResponse;
        approve(v1::ChangeRequestId) -> v1::ChangeRequest;
        reject(v1::RejectChangeRequest) -> v1::ChangeRequest;
        cancel(v1::ChangeRequestId) -> v1::ChangeRequest;
        apply(v1::ChangeRequestId) -> v1::ChangeRequest;
        reveal(v1::ChangeRequestId) -> v1::RevealChangeResponse;
    }
}

impl ChangesService {
    async fn set_rule(&self, call: Call<v1::SetChangeRuleRequest>) -> Reply<v1::SetChangeRuleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeRuleSet);
        let asked = proposal::rule(&message.environment, &message.folder, message.approvals, &message.exceptions);
        let known = self.0.check_known(&caller).await;
        let asked = known.and(asked).map(|rule| rules::with_logins(&self.0.view().state, rule));
        let done = self.0.submit(&caller, &message, asked.clone().map(|rule| command(ChangesCommand::SetRule(rule)))).await?;
        let (state, asked) = (&done.view.state, asked?);
        let rule = state.areas().changes.rule(&asked.environment, &asked.folder).unwrap_or(&asked);
        let asking = caller.token_of_answer(&done.view).ok().map(|token| caller.asking(&done.view, token));
        let mut warnings = to_proto::rule_warnings(state, &asked, rule);
        warnings.extend(asking.as_ref().and_then(|asking| rules::missed_secret(state, asking, rule)));
        let rule = Some(to_proto::rule_with_coverage(state, asking.as_ref(), rule));
        Ok(v1::SetChangeRuleResponse { rule, warnings, index: done.index })
    }

    async fn list_rules(&self, call: Call<v1::ListChangeRulesRequest>) -> Reply<v1::ListChangeRulesResponse> {
        let (caller, message) = self.0.receive(call, Operation::ChangeRuleList);
        let environment = convert::optional(&message.environment, convert::environment);
        let list = environment.map(|environment| command(ChangesCommand::ListRules { environment }));
        let done = self.0.submit(&caller, &message, list).await?;
        let (state, asking) = (&done.view.state, caller.asking(&done.view, caller.token_of_answer(&done.view)?));
        let rules = state.areas().changes.rules();
        let wanted = rules.filter(|rule| message.environment.is_empty() || rule.environment.as_str() == message.environment);
        let visible = wanted.filter(|rule| state.may_see_change_rule(&asking, rule));
        let rules = visible.map(|rule| to_proto::rule_with_coverage(state, Some(&asking), rule)).collect();
        Ok(v1::ListChangeRulesResponse { rules, index: done.index })
    }

    async fn propose(&self, call: Call<v1::ProposeChangeRequest>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangePropose);
        let build = || async { proposal::parse(&self.0, &caller, &message).await.map(command) };
        let done = self.0.submit_rebuilding(&caller, &message, true, build).await?;
        let Answer::Written { version: id, .. } = done.answer else {
            return Err(Refused::failed_precondition("this request id was used for another request"));
        };
        let state = &done.view.state;
        if let Some(Change::Rule { after: Some(rule), .. }) = state.areas().changes.request(id).map(|request| &request.change) {
            rules::unresolved_exceptions(state, rule).into_iter().for_each(|warning| caller.warn(warning));
        }
        self.answer(&caller, &done, id).await
    }

    async fn get(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive(call, Operation::ChangeRead);
        let read = command(ChangesCommand::Read { id: message.id });
        self.answer(&caller, &self.0.submit(&caller, &message, Ok(read)).await?, message.id).await
    }

    async fn reveal(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::RevealChangeResponse> {
        let (caller, message) = self.0.receive(call, Operation::ChangeReveal);
        // A leader of an earlier release cannot decode the command.
        let known = self.0.check_feature(Operation::ChangeReveal.level(), "revealing a change request");
        let done = self.0.submit(&caller, &message, known.map(|()| command(ChangesCommand::Reveal { id: message.id }))).await?;
        reveal::values(&self.0, &caller, done, message.id).await
    }

    async fn list(&self, call: Call<v1::ListChangesRequest>) -> Reply<v1::ListChangesResponse> {
        let (caller, message) = self.0.receive(call, Operation::ChangeRead);
        let done = self.0.submit(&caller, &message, Ok(command(ChangesCommand::List))).await?;
        let (state, asking) = (&done.view.state, caller.asking(&done.view, caller.token_of_answer(&done.view)?));
        let wanted = state.areas().changes.requests().filter(|request| !message.open_only || request.is_open(asking.now));
        let visible = wanted.filter(|request| state.may_see_change(&asking, request));
        let requests = visible.map(|request| to_proto::request(state, Some(&asking), request, done.index)).collect();
        Ok(v1::ListChangesResponse { requests, index: done.index })
    }

    async fn approve(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeApprove);
        let approve = command(ChangesCommand::Approve { id: message.id });
        self.answer(&caller, &self.0.submit(&caller, &message, Ok(approve)).await?, message.id).await
    }

    async fn reject(&self, call: Call<v1::RejectChangeRequest>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeReject);
        let reject = command(ChangesCommand::Reject { id: message.id, reason: message.reason.clone() });
        self.answer(&caller, &self.0.submit(&caller, &message, Ok(reject)).await?, message.id).await
    }

    async fn cancel(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeCancel);
        let cancel = command(ChangesCommand::Cancel { id: message.id });
        self.answer(&caller, &self.0.submit(&caller, &message, Ok(cancel)).await?, message.id).await
    }

    async fn apply(&self, call: Call<v1::ChangeRequestId>) -> Reply<v1::ChangeRequest> {
        let (caller, message) = self.0.receive_change(call, Operation::ChangeApply);
        let parse = || items::apply_command(&self.0, &caller, message.id);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        self.answer(&caller, &done, message.id).await
    }

    /// Unlike a list, this includes the approvers and the risks, which examine every login.
    async fn answer(&self, caller: &Caller, done: &Done, id: u64) -> Reply<v1::ChangeRequest> {
        let state = &done.view.state;
        let request = state.areas().changes.request(id).ok_or_else(|| Rejection::not_found("change request", id))?;
        let (mut shown, after) = {
            // The call has succeeded, even if its token has been revoked since.
            let asking = caller.token_of_answer(&done.view).ok().map(|token| caller.asking(&done.view, token));
            let shown = to_proto::with_approvers(state, request, to_proto::request(state, asking.as_ref(), request, done.index));
            let after = asking.and_then(|asking| state.after_admin_change(&asking, request));
            (shown, after.map(|state| Arc::new(View { state, chain: done.view.chain })))
        };
        if let Some(after) = after {
            let risks = self.0.access_risks(caller, &done.view, after).await?;
            shown.consequences.extend(risks.iter().map(|risk| format!("Warning: {risk}.")));
        }
        Ok(shown)
    }
}

fn command(command: ChangesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Changes(command)))
}

impl Asked for v1::SetChangeRuleRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        &self.folder
    }
}

impl Asked for v1::ListChangeRulesRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

impl Asked for v1::ProposeChangeRequest {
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

convert::asked_of_system! { v1::ChangeRequestId, v1::RejectChangeRequest, v1::ListChangesRequest }
