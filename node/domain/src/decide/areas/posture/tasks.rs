//! The tasks of a PDCA cycle. Each is checked again when it starts, because the plan was made on an older state.

use crate::areas::posture::limits::TASK_NOTE_BYTES_MAX;
use crate::areas::posture::{Action, Cycle, Target, Task, TaskState};
use crate::decide::{RequestContext, Trigger};
use crate::event::Event;
use crate::ids::{Accessor, EnvironmentName, SecretId, Stamp};
use crate::limits;
use crate::policy::Capability;
use crate::rejection::{Rejection, SYSTEM};
use crate::rotation::{RotationEvent, RunStep};
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeSet;

/// A cycle acts on the whole cluster, so only a caller who could take an action everywhere may allow it.
pub(super) fn permit(ctx: &RequestContext<'_>, action: Action) -> Result<(), Rejection> {
    let state = ctx.state;
    let access = ctx.access();
    let on_the_system = |capability| {
        ctx.permit_system(capability, "")?;
        let grants = state.grants_of(ctx.token);
        let mut rules = grants.policies().flat_map(|policy| &policy.rules);
        match rules.find(|rule| rule.deny && rule.environment.is_none() && rule.capabilities.has(capability)) {
            None => Ok(()),
            Some(rule) => Err(Rejection::Denied {
                principal: ctx.token.principal.to_string(),
                capability: "allow".to_owned(),
                subject: action.word().to_owned(),
                environment: SYSTEM.to_owned(),
                why: format!("a policy denies {} on {}", capability.word(), rule.path),
            }),
        }
    };
    match action {
        Action::RotateOverdue | Action::RotateExposed | Action::RetryRotation => state
            .environments
            .keys()
            .try_for_each(|name| state.authorize_all_under(&access, Capability::Update, name, "").map(drop)),
        Action::RevokeUnusedToken => on_the_system(Capability::Tokens),
        Action::SaveSnapshot => on_the_system(Capability::Cluster),
    }
}

/// Starts the tasks of one do phase, and collects their records.
pub(super) struct Starter<'a> {
    state: &'a State,
    cycle: u64,
    unused: &'a BTreeSet<Accessor>,
    secrets: BTreeSet<SecretId>,
    revoked: BTreeSet<Accessor>,
    events: Vec<Event>,
}

impl<'a> Starter<'a> {
    pub(super) fn new(state: &'a State, cycle: &Cycle, unused: &'a BTreeSet<Accessor>) -> Starter<'a> {
        Starter { state, cycle: cycle.id, unused, secrets: BTreeSet::new(), revoked: BTreeSet::new(), events: Vec::new() }
    }

    /// # Errors
    /// The reason to skip the task.
    pub(super) fn start(&mut self, task: &Task) -> Result<(), &'static str> {
        match (task.action, &task.target) {
            (Action::RevokeUnusedToken, Target::Token { accessor, .. }) => self.revoke(accessor),
            // The node saves it once this record has committed.
            (Action::SaveSnapshot, Target::Cluster) => Ok(()),
            (
                Action::RotateOverdue | Action::RotateExposed | Action::RetryRotation,
                Target::Secret { environment, secret, version, .. },
            ) => self.rotate(task.action, environment, *secret, *version),
            _ => Err("the action does not apply to this target"),
        }
    }

    /// Revoking a token revokes its children, and a record must not name a token that is gone. So only the topmost ones get a record.
    pub(super) fn into_events(self) -> Vec<Event> {
        let Starter { state, revoked, mut events, .. } = self;
        let is_topmost = |token: &&Token| !state.lineage(token).skip(1).any(|parent| revoked.contains(&parent.accessor));
        let topmost = revoked.iter().filter_map(|accessor| state.token_by_accessor(accessor)).filter(is_topmost);
        events.extend(topmost.map(|token| Event::TokenRevoked { accessor: token.accessor, principal: token.principal.clone() }));
        events
    }

    fn revoke(&mut self, accessor: &Accessor) -> Result<(), &'static str> {
        let token = self.state.token_by_accessor(accessor).ok_or("the token no longer exists")?;
        if !self.unused.contains(accessor) {
            return Err("the token was used meanwhile");
        }
        if self.state.is_administrative(token) {
            return Err("a cycle never revokes the token of an administrator");
        }
        self.revoked.insert(*accessor);
        Ok(())
    }

    fn rotate(&mut self, action: Action, environment: &EnvironmentName, id: SecretId, version: u64) -> Result<(), &'static str> {
        let state = self.state;
        let secret = state.environment(environment).ok().and_then(|env| env.secret_by_id(id));
        let secret =
            secret.filter(|secret| secret.newest == version && secret.live().is_some()).ok_or("the secret has changed")?;
        state.check_unsealed_at(environment, secret.path.as_str()).map_err(|_| "the environment is sealed")?;
        if !self.secrets.insert(id) {
            return Err("another task covers the secret");
        }
        let env = state.rotation.environment(environment);
        let path = secret.path.clone();
        let event = if action == Action::RetryRotation {
            let run = env.runs.get(&id).filter(|run| run.allows(&RunStep::Resumed)).ok_or("the rotation is no longer failing")?;
            RotationEvent::RunStepped { environment: environment.clone(), path, secret: id, run: run.id, step: RunStep::Resumed }
        } else if env.runs.contains_key(&id) || env.queued.contains_key(&id) {
            return Err("a rotation is already in progress");
        } else if !state.may_replace(Trigger::Pdca, environment, secret) {
            return Err("Holdfast can no longer rotate the secret");
        } else {
            let reason = reason(self.cycle, action);
            RotationEvent::Wanted { environment: environment.clone(), path, secret: id, reason, is_emergency: false }
        };
        self.events.push(Event::Rotation(event));
        Ok(())
    }
}

impl State {
    /// Whether a token can restore others' access: it may manage policies, tokens or identities. It may be a spare kept for emergencies.
    #[must_use]
    pub fn is_administrative(&self, token: &Token) -> bool {
        let grants = self.grants_of(token);
        let mut rules = grants.estimate();
        let needed = [Capability::Policies, Capability::Tokens, Capability::Identities];
        !token.is_scoped() && rules.any(|rule| !rule.deny && needed.iter().any(|capability| rule.matches(*capability, None, "")))
    }

    /// The state of a task that was started at `started`, with the reason if it has failed.
    #[must_use]
    pub fn task_result(&self, task: &Task, started: Stamp) -> (TaskState, String) {
        let is_fixed = |is_fixed| (if is_fixed { TaskState::Fixed } else { TaskState::Pending }, String::new());
        let failed = |why: &str| (TaskState::Failed, limits::truncate(why.to_owned(), TASK_NOTE_BYTES_MAX));
        match &task.target {
            Target::Token { accessor, .. } => is_fixed(self.token_by_accessor(accessor).is_none()),
            Target::Cluster => match self.recovery.last_snapshot().is_some_and(|saved| saved.at > started) {
                false if self.recovery.failed_at().is_some_and(|at| at > started) => failed("the snapshot could not be saved"),
                is_saved => is_fixed(is_saved),
            },
            Target::Secret { environment, secret, version, .. } => {
                let env = self.rotation.environment(environment);
                let newest =
                    self.environment(environment).ok().and_then(|env| env.secret_by_id(*secret)).map(|found| found.newest);
                let is_replaced = newest.is_some_and(|newest| newest > *version);
                match env.runs.get(secret) {
                    _ if is_replaced => is_fixed(true),
                    Some(run) if run.failures > 0 && run.failed > started => failed(&run.last_failure),
                    Some(_) => is_fixed(false),
                    None if env.queued.contains_key(secret) => is_fixed(false),
                    // A retry also ends well when the old value is finally revoked.
                    None if task.action == Action::RetryRotation => is_fixed(true),
                    None => failed("the rotation ended without a new value"),
                }
            }
        }
    }
}

/// Gives up the failing rotation that a task started, so that its target gets the current value back. The rotation of an exposed value
/// keeps trying.
pub(super) fn undo(state: &State, cycle: u64, task: &Task) -> Option<Event> {
    let (Action::RotateOverdue, Target::Secret { environment, secret, .. }) = (task.action, &task.target) else { return None };
    let run = state.rotation.environment(environment).runs.get(secret)?;
    let step = RunStep::GivenUp { why: format!("PDCA cycle {cycle} took it back because it failed") };
    let is_ours = run.beginning.asked.as_ref().is_some_and(|request| request.reason == reason(cycle, task.action));
    let path = state.environment(environment).ok()?.secret_by_id(*secret)?.path.clone();
    (is_ours && run.failures > 0 && run.allows(&step)).then(|| {
        Event::Rotation(RotationEvent::RunStepped { environment: environment.clone(), path, secret: *secret, run: run.id, step })
    })
}

fn reason(cycle: u64, action: Action) -> String {
    format!("PDCA cycle {cycle}: {}", action.word())
}
