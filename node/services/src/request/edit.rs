//! Previews a configuration edit on a copy of the state, to report its effect. Dry runs and unconfirmed risky edits stop there.

use super::{Caller, Committed, Hold, RequestScope, ServiceContext, Warnings};
use futures::future::BoxFuture;
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::command::Attempt;
use node_domain::ids::EnvironmentName;
use node_domain::policy::Capability;
use node_domain::{Command, Event, Head, Rejection, RejectionKind, State};
use parking_lot::Mutex;
use proto::v1;
use std::sync::Arc;

/// The states before and after an edit.
pub struct Transition {
    before: Arc<View>,
    after: Arc<View>,
    caller: Caller,
}

impl Transition {
    pub fn before(&self) -> &State {
        &self.before.state
    }

    pub fn after(&self) -> &State {
        &self.after.state
    }

    pub fn warn(&self, text: String) {
        self.caller.warn(text);
    }

    /// Whether the caller had this capability on a system path before the edit.
    pub fn caller_may(&self, capability: Capability, subject: &str) -> bool {
        self.caller_may_in(capability, None, subject)
    }

    /// As `caller_may`, in an environment.
    pub fn caller_may_in(&self, capability: Capability, environment: Option<&EnvironmentName>, subject: &str) -> bool {
        let access = self.caller.token(&self.before).map(|token| self.caller.access(&self.before, token));
        access.is_ok_and(|access| self.before.state.evaluate(&access, capability, environment, subject).is_allowed())
    }
}

/// Reports what differs between two states.
pub type Describe = Box<dyn Fn(&Transition) -> v1::EditReport + Send + Sync>;

/// Request extension: the command is an edit, and its effect must be reported. Only this process can set it.
pub struct Edit {
    pub options: v1::EditOptions,
    /// Whether the client has called the object's own method. It gets no report, so only the risks matter.
    pub is_direct: bool,
    /// For a partial update: the view that supplied the fields which the request left unchanged.
    pub merged_with: Option<Arc<View>>,
    /// Whether this is an update that only adds policies or roles to a login.
    pub only_adds_grants: bool,
    pub describe: Describe,
    pub outcome: Mutex<Option<EditOutcome>>,
}

pub enum EditOutcome {
    Reported(Box<v1::EditReport>),
    /// Another write came first, so the update has to be merged again.
    Conflict,
}

impl std::fmt::Debug for Edit {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Edit").field("options", &self.options).finish_non_exhaustive()
    }
}

impl Edit {
    /// Builds the report on a blocking thread, because it compares the access of every identity.
    async fn report(self: &Arc<Edit>, caller: &Caller, before: &Arc<View>, after: &Arc<View>) -> Result<v1::EditReport, Refused> {
        let edit = self.clone();
        let transition = Transition { before: before.clone(), after: after.clone(), caller: caller.clone() };
        let report = tokio::task::spawn_blocking(move || (edit.describe)(&transition)).await;
        report.map_err(|error| Refused::fault("describing an edit", &error))
    }

    fn finish(&self, report: v1::EditReport, applied: bool) {
        *self.outcome.lock() = Some(EditOutcome::Reported(Box::new(v1::EditReport { applied, ..report })));
    }
}

impl ServiceContext {
    /// A view that has every change which was committed before the call. On a follower it costs an audit record.
    pub async fn current_view(&self, caller: &Caller) -> Arc<View> {
        if self.forwarder.leader_is_current().await { self.view() } else { self.catch_up(caller).await }
    }

    /// The risks to access that an edit from `before` to `after` would report, such as leaving no administrator.
    pub(crate) async fn access_risks(
        &self,
        caller: &Caller,
        before: &Arc<View>,
        after: Arc<View>,
    ) -> Result<Vec<String>, Refused> {
        let report_access = self.catalog.report_access;
        let transition = Transition { before: before.clone(), after, caller: caller.clone() };
        let risks = tokio::task::spawn_blocking(move || {
            let mut report = v1::EditReport::default();
            report_access(&transition, &mut report);
            report.risks
        });
        risks.await.map_err(|error| Refused::fault("describing a change request", &error))
    }

    /// Like `try_submit`. An edit that is not applied is recorded as refused, and its handler gets the view that it would have
    /// produced.
    pub(super) fn decide_edit<'a>(
        &'a self,
        edit: &'a Arc<Edit>,
        caller: &'a Caller,
        request: &'a (dyn RequestScope + Sync),
        command: Command,
    ) -> BoxFuture<'a, Result<Result<Committed, Rejection>, Refused>> {
        Box::pin(async move {
            let caller = &Caller { edit: None, ..caller.clone() };
            if edit.is_direct && !self.may_need_acceptance(caller, &command) {
                return self.try_submit(caller, request, Ok(command)).await;
            }
            let before = match &edit.merged_with {
                Some(view) => view.clone(),
                None => self.current_view(caller).await,
            };
            let command = if edit.only_adds_grants { command.preserve_tokens(&before.state) } else { command };
            // The warnings of a preview are about its report.
            let warnings = if edit.is_direct { Warnings::default() } else { caller.warnings.clone() };
            let previewer = &Caller { warnings, ..caller.clone() };
            let preview = match self.preview(previewer, &before, command.clone())? {
                Ok(preview) => preview,
                Err(rejection) if edit.options.dry_run => return self.try_submit(caller, request, Err(rejection)).await,
                // The leader refuses it too, with the usual record, unless the state has just changed.
                Err(_) if edit.is_direct => return self.try_submit(caller, request, Ok(command)).await,
                Err(_) => return self.apply_edit(edit, caller, request, command, &before, None).await,
            };
            let report = edit.report(previewer, &before, &preview.view).await?;
            let Some(hold) = Hold::of(caller, &edit.options, &report) else {
                return self.apply_edit(edit, caller, request, command, &before, Some(report)).await;
            };
            if let Some(outcome) = hold.record(self, caller, request).await? {
                return Ok(outcome);
            }
            edit.finish(report, false);
            Ok(Ok(preview))
        })
    }

    /// Whether a direct call is worth a preview, which may cost an audit record and a comparison of all identities.
    fn may_need_acceptance(&self, caller: &Caller, command: &Command) -> bool {
        // Every logout and the end of every job revokes a token that expires, which is never the last administrator.
        let revokes_expiring = matches!(command, Command::RevokeToken { accessor }
            if self.view().state.token_by_accessor(accessor).is_some_and(|token| token.expires.is_some()));
        let is_denied = || {
            let kind = self.predict_rejection(caller, command).map(|rejection| rejection.kind());
            matches!(kind, Some(RejectionKind::Unauthenticated | RejectionKind::Denied | RejectionKind::Violation))
        };
        !(caller.accepts_all_risks() || revokes_expiring || is_denied())
    }

    async fn apply_edit(
        &self,
        edit: &Arc<Edit>,
        caller: &Caller,
        request: &(dyn RequestScope + Sync),
        command: Command,
        before: &Arc<View>,
        report: Option<v1::EditReport>,
    ) -> Result<Result<Committed, Rejection>, Refused> {
        let command = if edit.merged_with.is_some() { command.if_unchanged_since(&before.state) } else { command };
        let merging = caller.retrying_conflicts(edit.merged_with.is_some() && report.is_some());
        let decided = self.try_submit(&merging, request, Ok(command)).await?;
        match (&decided, report) {
            (Ok(_), Some(report)) => edit.finish(report, true),
            (Ok(done), None) => edit.finish(edit.report(caller, before, &done.view).await?, true),
            (Err(rejection), Some(_)) if rejection.kind() == RejectionKind::Conflict => {
                *edit.outcome.lock() = Some(EditOutcome::Conflict)
            }
            (Err(_), _) => {}
        }
        Ok(decided)
    }

    /// Decides and applies a command as the leader does, on a copy of `view`.
    fn preview(&self, caller: &Caller, view: &View, command: Command) -> Result<Result<Committed, Rejection>, Refused> {
        let mut head = Head::new(view.state.clone());
        let command = Command::Attempt { attempt: Attempt::UNTRACKED, command: Box::new(command) };
        let decided = head.decide_at(self.authn.clock.times(&view.state), caller.meta.clone(), caller.wrap_command(command));
        let (decision, reply) = decided.map_err(|error| Refused::fault("previewing an edit", &error))?;
        if matches!(decision.events.first(), Some(Event::AnsweredAgain { .. })) {
            caller.warn("an earlier attempt has already applied this edit, so its changes are not listed");
        }
        Ok(reply.map(|reply| Committed { index: 0, reply, view: Arc::new(View { state: head.into_state(), chain: view.chain }) }))
    }
}
