//! Requests that change secrets. Each item is decided as the equivalent ordinary command, once to propose it and once to apply
//! it.

use super::{promote, reveal};
use crate::areas::AreaEvent;
use crate::areas::changes::{Change, ChangeItem, ChangeRequest, PreparedItem, ReviewedState, Step};
use crate::areas::exposures::{Access, ExposuresEvent, Fact, VersionId};
use crate::command::{Command, Expectation};
use crate::decide::checks::{check_command, decide_step};
use crate::decide::comparisons::{ValueUse, use_record};
use crate::decide::guard::inspection::rules_can_confirm;
use crate::decide::secrets::check_expectation;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext, decide_new};
use crate::event::{Cause, Event};
use crate::guard::{Difference, DifferenceKind};
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::limits;
use crate::policy::Capability;
use crate::policy::vault_settings::is_setting;
use crate::rejection::Rejection;
use crate::sealed::Sealed;
use crate::secret::MetadataPatch;
use crate::state::State;
use std::collections::BTreeSet;

/// Builds the change to review. Rejects a proposal that could not be applied.
pub(super) fn prepare_change(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    items: &[ChangeItem],
    prepared: &[PreparedItem],
) -> Result<(Change, Vec<Event>), Rejection> {
    check_shape(environment, items, prepared)?;
    let context = Context { assumes_approval: true, accepts_promote: true, ..ctx.context.clone() };
    let trial = RequestContext { state: ctx.state, context: &context, token: ctx.token };
    permit(&trial, environment, items)?;
    let secrets = &ctx.state.environment(environment)?.secrets;
    for (item, prepared) in items.iter().zip(prepared) {
        check_expectation(&item.path, secrets.get(&item.path), prepared.expect)?;
    }
    check_fresh(ctx.state, environment, items)?;
    let (events, _) = decide_items(&trial, environment, items, prepared, dry_run)?;
    let mut events = trial_records(ctx.state, environment, &events);
    let mut items = items.to_vec();
    for item in &mut items {
        let Some(difference) = item.difference.as_mut().filter(|diff| diff.kind != DifferenceKind::New) else { continue };
        // Without read permission the diff is hidden, or a writer could use it to test guesses.
        match ctx.gate().admit(environment, &item.path) {
            Ok(admitted) => {
                let usage = ValueUse::of_comparison(difference.can_confirm());
                events.push(use_record(environment, admitted.secret, admitted.secret.newest, usage));
            }
            Err(_) => *difference = Difference { kind: DifferenceKind::Changed, ..Difference::default() },
        }
    }
    let change = Change::Secrets { environment: environment.clone(), items };
    let max = limits::CHANGE_DESCRIPTION_BYTES_MAX;
    if change.size_hint() > max {
        return Err(Rejection::Limit(format!("a request can have at most {max} bytes of metadata and field names: split it")));
    }
    Ok((change, events))
}

/// What remains of the records of a trial: the uses of stored values. The source of a copy was only checked, because nothing is
/// copied yet.
fn trial_records(state: &State, environment: &EnvironmentName, events: &[Event]) -> Vec<Event> {
    let usage = ValueUse::of_comparison(rules_can_confirm(state, environment.as_str()));
    let record = |index: usize| match (&events[index], events.get(index + 1)) {
        (Event::SecretRead { secret, version, .. }, Some(Event::SecretVersionAdded { cause: Cause::Copy { .. }, .. })) => {
            // A source that an earlier item creates has no stored value.
            Some(use_record(environment, state.environment(environment).ok()?.secret_by_id(*secret)?, *version, usage))
        }
        (event @ (Event::SecretRead { .. } | Event::SecretCompared { .. }), _) => Some(event.clone()),
        _ => None,
    };
    (0..events.len()).filter_map(record).collect()
}

pub(super) fn effects(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    request: &ChangeRequest,
    prepared: &[PreparedItem],
) -> Result<(Vec<Event>, Vec<u64>), Rejection> {
    let items = request.change.items();
    if prepared.len() != items.len() {
        // The node was behind and did not know that the request is ready. This makes it prepare the command again.
        return Err(Rejection::RulesMoved { path: request.name(), rules: ctx.state.revision });
    }
    // What is written is the stored value. The node contributes only its check against the current value rules.
    let mut prepared = prepared.to_vec();
    for (item, stored) in ctx.state.areas.changes.values(request.id) {
        let slot = &mut prepared[item as usize].sealed;
        let checked = slot.take().filter(|sent| sent.seal.value_id == stored.seal.value_id).and_then(|sent| sent.checked);
        *slot = Some(Sealed { checked, ..stored.clone() });
    }
    let context = context_for_applying(ctx, environment, request);
    let for_requester = RequestContext { state: ctx.state, context: &context, token: ctx.token };
    let (mut events, versions) = decide_items(&for_requester, environment, items, &prepared, decide_step)?;
    // The records name the caller, but it is the requester who knows the values.
    let entered = |event: &Event| {
        let Event::SecretVersionAdded { secret, version, cause: Cause::Put | Cause::Patch, .. } = event else { return None };
        Some(Fact::Known(VersionId { secret: *secret, number: *version }, request.requested_by.clone(), Access::Entered))
    };
    let facts: Vec<_> = events.iter().filter_map(entered).collect();
    if request.requested_by != ctx.token.principal && !facts.is_empty() {
        events.push(Event::Area(AreaEvent::Exposures(ExposuresEvent::Noted { facts, archived: None })));
    }
    let seen = reveal::seen_records(ctx.state, request.id, &events);
    events.extend(seen);
    Ok((events, versions))
}

pub(super) fn permit_apply(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    request: &ChangeRequest,
) -> Result<(), Rejection> {
    let context = context_for_applying(ctx, environment, request);
    permit(&RequestContext { state: ctx.state, context: &context, token: ctx.token }, environment, request.change.items())
}

fn context_for_applying(ctx: &RequestContext<'_>, environment: &EnvironmentName, request: &ChangeRequest) -> Context {
    let accepts_promote = promote::is_enough_to_apply(ctx, environment, request);
    Context { requester: Some(request.requested_by.clone()), accepts_promote, ..ctx.context.clone() }
}

/// The main permissions of each item. The commands themselves check the rest.
fn permit(ctx: &RequestContext<'_>, environment: &EnvironmentName, items: &[ChangeItem]) -> Result<(), Rejection> {
    let require = |capability, path: &SecretPath| ctx.permit(capability, environment, path.clone()).map(drop);
    let write = |path: &SecretPath| ctx.permit_write(environment, path.clone()).map(drop);
    items.iter().try_for_each(|ChangeItem { path, step, .. }| match step {
        Step::Put(_) => ctx.permit_put(environment, path.clone()).map(drop),
        Step::Patch | Step::Rollback { .. } => require(Capability::Update, path),
        Step::Copy { from } => require(Capability::Read, from).and(write(path)),
        Step::Delete(_) | Step::Undelete(_) => require(Capability::Delete, path),
        Step::Destroy(_) => require(Capability::Destroy, path),
        Step::Metadata(_) => require(Capability::Metadata, path),
        Step::Move { to } => {
            require(Capability::Delete, path).and(require(Capability::Read, path)).and(require(Capability::Create, to))
        }
    })
}

pub(super) fn check_fresh(state: &State, environment: &EnvironmentName, items: &[ChangeItem]) -> Result<(), Rejection> {
    let secrets = &state.environment(environment)?.secrets;
    let others = items.iter().filter_map(|item| Some((item.step.other_path()?, item.other_reviewed)));
    for (path, reviewed) in items.iter().map(|item| (&item.path, item.reviewed)).chain(others) {
        if secrets.get(path).map(|secret| ReviewedState::from_secret(secret)) != reviewed {
            let expected = "as it was reviewed: propose the change again".into();
            return Err(Rejection::Conflict { path: format!("{environment}:{path}"), found: "changed".into(), expected });
        }
    }
    Ok(())
}

/// Decides a command for a proposal as if it were sent alone, and approved. Its writes are discarded.
fn dry_run(ctx: &RequestContext<'_>, mut command: Command) -> DecideResult {
    if let Command::Put { environment, path, sealed, patch: false, .. } = &mut command
        && promote::has_only_promote(ctx, environment, path)
    {
        // A rule against reuse would confirm a guessed value. It is checked when the request is applied.
        sealed.reuse = Default::default();
    }
    check_command(ctx, &command)?;
    decide_new(ctx, command)
}

/// Each item is decided on the result of those before it.
fn decide_items(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    items: &[ChangeItem],
    prepared: &[PreparedItem],
    decide: fn(&RequestContext<'_>, Command) -> DecideResult,
) -> Result<(Vec<Event>, Vec<u64>), Rejection> {
    let mut state = ctx.state.clone();
    let mut context = ctx.context.clone();
    let mut events = Vec::new();
    let mut versions = Vec::new();
    for (item, prepared) in items.iter().zip(prepared) {
        let command = item.command(environment, prepared);
        let command = command.ok_or_else(|| Rejection::invalid(format!("the value of {} is missing", item.path)))?;
        let (decided, reply) = decide(&RequestContext { state: &state, context: &context, token: ctx.token }, command)?;
        state = state.after_events(&decided, context.stamp, &ctx.token.principal)?;
        context.stamp = Stamp(context.stamp.0 + decided.len() as u64);
        events.extend(decided);
        versions.push(if let CommandReply::Written { version, .. } = reply { version } else { 0 });
    }
    Ok((events, versions))
}

fn check_shape(environment: &EnvironmentName, items: &[ChangeItem], prepared: &[PreparedItem]) -> Result<(), Rejection> {
    if items.is_empty() || items.len() > limits::TRANSACTION_ITEMS_MAX || items.len() != prepared.len() {
        return Err(Rejection::invalid(format!("a request must change 1 to {} secrets", limits::TRANSACTION_ITEMS_MAX)));
    }
    let bytes: usize = prepared.iter().filter_map(|prepared| prepared.sealed.as_ref()).map(Sealed::payload_bytes).sum();
    if bytes > limits::TRANSACTION_BYTES_MAX {
        return Err(Rejection::Limit(format!("a request can contain at most {} bytes of values", limits::TRANSACTION_BYTES_MAX)));
    }
    let mut seen = BTreeSet::new();
    for path in items.iter().flat_map(ChangeItem::changed_paths) {
        if !seen.insert(path) {
            return Err(Rejection::invalid(format!("{path} appears twice in the request")));
        }
        if is_setting(environment, path) {
            return Err(Rejection::invalid(format!("{path} is a setting of the Vault API, which rules do not protect")));
        }
    }
    Ok(())
}

impl ChangeItem {
    /// The command that makes the change. `None` if it needs a value that `prepared` lacks.
    pub(crate) fn command(&self, environment: &EnvironmentName, prepared: &PreparedItem) -> Option<Command> {
        let environment = environment.clone();
        let path = self.path.clone();
        let PreparedItem { sealed, held: value_check, .. } = prepared.clone();
        let expect = Some(self.reviewed.map_or(Expectation::Absent, |reviewed| Expectation::Version(reviewed.newest)));
        Some(match self.step.clone() {
            Step::Put(metadata) => Command::Put { environment, path, sealed: sealed?, expect, about: metadata, patch: false },
            Step::Patch => {
                Command::Put { environment, path, sealed: sealed?, expect, about: MetadataPatch::default(), patch: true }
            }
            Step::Rollback { to } => Command::Rollback { environment, path, to, sealed: sealed?, expect },
            Step::Copy { from } => Command::Copy { environment, from, to: path, sealed: sealed?, expect },
            Step::Delete(versions) => Command::Delete { environment, path, versions },
            Step::Undelete(versions) => Command::Undelete { environment, path, versions },
            Step::Destroy(versions) => Command::Destroy { environment, path, versions },
            Step::Metadata(metadata) => Command::SetMetadata { environment, path, about: metadata, held: value_check },
            Step::Move { to } => Command::Move { environment, from: path, to, held: value_check },
        })
    }
}
