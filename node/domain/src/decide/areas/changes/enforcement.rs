//! Refuses unapproved changes of protected secrets.
//!
//! The check looks at the records that a request would write, so it covers every API and every part of a compound request. The matches have
//! no wildcard: a new event does not compile until it is classified here.
//!
//! The leader's own writes do not pass here. They come from schedules and routes, which a rule must name before they can be set up.

use super::{mounts, to_event};
use crate::areas::AreaEvent;
use crate::areas::changes::{ChangeRule, ChangesEvent, Exception, Outcome};
use crate::areas::stores::{CopyStep, Direction, Keep, Route, RouteStep, StoresEvent};
use crate::decide::RequestContext;
use crate::decide::guard::alerts;
use crate::event::Event;
use crate::guard::{AlertKind, GuardEvent, Severity};
use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::ROOT;
use crate::rejection::Rejection;
use crate::rotation::RotationEvent;
use crate::secret::Secret;
use crate::state::State;
use crate::token::{Login, Token};

const PROPOSE: &str = "propose it instead, with `--propose` on the holdfast command line, in the web UI, or with Changes.Propose";
const LOG_IN: &str = "your exception applies only to a login or to a token that root created; log in, or use `--propose`";

/// Refuses the decision, or adds the records of the exceptions that it uses.
pub(in crate::decide) fn check_effects(ctx: &RequestContext<'_>, events: &mut Vec<Event>) -> Result<(), Rejection> {
    if !ctx.state.areas.changes.has_rules() {
        return Ok(());
    }
    mounts::check(ctx, events)?;
    if ctx.context.assumes_approval || events.iter().any(is_approved) {
        return Ok(());
    }
    let mut check = Check { ctx, records: Vec::new(), bypassed: None };
    events.iter().try_for_each(|event| check.event(event))?;
    events.extend(check.records);
    if let Some((grant, location)) = check.bypassed {
        let text = format!("{} changed {location} without approval, under break-glass request {grant}", ctx.token.principal);
        events.extend(alerts::alert(ctx.state, AlertKind::Governance, Severity::Warning, &location, text));
    }
    Ok(())
}

/// Rejects the rotation of a protected secret that has no schedule, because its rules exempt only the schedules that they name.
pub(in crate::decide) fn check_rotation(state: &State, environment: &EnvironmentName, secret: &Secret) -> Result<(), Rejection> {
    let rules = state.areas.changes.covering(environment, &secret.path);
    match rules.first().filter(|_| state.rotation.environment(environment).schedule(secret).is_none()) {
        Some(rule) => {
            Err(rule.refusal(format!("rotating {} without a schedule", secret.path), "put a new value with `--propose`"))
        }
        None => Ok(()),
    }
}

/// Whether the event marks its decision as approved. Both of these events are written only if the whole decision has the
/// approvals that the current rules require.
fn is_approved(event: &Event) -> bool {
    matches!(
        event,
        Event::Guard(GuardEvent::PromotionApplied { .. })
            | Event::Area(AreaEvent::Changes(ChangesEvent::Closed { outcome: Outcome::Applied { .. }, .. }))
    )
}

struct Check<'a> {
    ctx: &'a RequestContext<'a>,
    records: Vec<Event>,
    /// A break-glass grant, and a folder whose rule it has bypassed.
    bypassed: Option<(u64, String)>,
}

impl Check<'_> {
    fn event(&mut self, event: &Event) -> Result<(), Rejection> {
        match event {
            // Metadata decides when a value expires, how many versions are kept, and which schedules and routes apply.
            Event::SecretVersionAdded { environment, path, .. }
            | Event::SecretMetadataChanged { environment, path, .. }
            | Event::SecretVersionsDeleted { environment, path, .. }
            | Event::SecretVersionsUndeleted { environment, path, .. }
            | Event::SecretVersionsDestroyed { environment, path, .. } => self.check_write(environment, path, None),
            Event::SecretMoved { environment, from, to, .. } | Event::SecretRenamed { environment, from, to, .. } => {
                [from, to].into_iter().try_for_each(|path| self.check_write(environment, path, None))
            }
            Event::Rotation(event) => self.rotation(event),
            Event::Area(event) => self.area(event),
            // A key is retired only when it encrypts nothing, and an environment with a rule cannot be deleted.
            Event::Keys(_)
            | Event::ClusterFounded { .. }
            | Event::EnvironmentCreated { .. }
            | Event::SecretRead { .. }
            | Event::SecretForwarded { .. }
            | Event::SecretCompared { .. }
            | Event::TokenCreated { .. }
            | Event::TokenRevoked { .. }
            | Event::PolicyPut { .. }
            | Event::PolicyDeleted { .. }
            | Event::RolePut { .. }
            | Event::RoleDeleted { .. }
            | Event::Observed { .. }
            | Event::AnsweredAgain { .. }
            | Event::Refused { .. }
            | Event::Identity(_)
            | Event::Guard(_)
            | Event::Recovery(_)
            | Event::Repair(_)
            | Event::Members(_) => Ok(()),
        }
    }

    fn area(&mut self, event: &AreaEvent) -> Result<(), Rejection> {
        use AreaEvent as A;
        match event {
            A::Stores(event) => self.stores(event),
            A::Changes(ChangesEvent::RuleSet { rule }) => self.check_rule_change(&rule.environment, &rule.folder, Some(rule)),
            A::Changes(ChangesEvent::RuleRemoved { environment, folder }) => self.check_rule_change(environment, folder, None),
            A::Changes(_)
            | A::Leases(_)
            | A::Transit(_)
            | A::Archive(_)
            | A::Ssh(_)
            | A::Pki(_)
            | A::Entities(_)
            | A::Scan(_)
            | A::BreakGlass(_)
            | A::Pipelines(_)
            | A::AuditStreams(_)
            | A::Posture(_)
            | A::Protection(_)
            | A::Proofs(_)
            | A::Proxies(_)
            | A::Reviews(_)
            | A::Acl(_)
            | A::Offboarding(_)
            | A::Credentials(_)
            | A::Lifecycle(_)
            | A::Lockout(_)
            | A::Scim(_)
            | A::Administration(_)
            | A::People(_)
            | A::Exposures(_) => Ok(()),
        }
    }

    fn rotation(&mut self, event: &RotationEvent) -> Result<(), Rejection> {
        use RotationEvent as E;
        let state = self.ctx.state;
        match event {
            E::SchedulePut { environment, schedule } => {
                let old = state.rotation.environment(environment).schedules.get(&schedule.target);
                let is_redirected =
                    old.is_some_and(|old| old.outside != schedule.outside || !old.generator.is_equivalent(&schedule.generator));
                let writer = Exception::Schedule(schedule.target.clone());
                self.check_writer(environment, &writer, is_redirected, |rule| rule.is_reached_by(&schedule.target))
            }
            E::ScheduleDeleted { environment, target } => {
                self.drop_exception(environment, &Exception::Schedule(target.clone()));
                Ok(())
            }
            E::Wanted { environment, path, .. } => {
                check_rotation(state, environment, state.environment(environment)?.secret(path)?)
            }
            E::GeneratorSet { environment, path, .. } => self.check_write(environment, path, None),
            E::ConnectionPut { .. }
            | E::ConnectionDeleted { .. }
            | E::ConnectionResumed { .. }
            | E::FirstRead { .. }
            | E::Unwanted { .. }
            | E::RunBegun { .. }
            | E::RunStepped { .. }
            | E::ApprovalsSet { .. }
            | E::AllApprovalsSet { .. }
            | E::EmergencyAsked { .. }
            | E::EmergencyApproved { .. }
            | E::EmergencyRejected { .. } => Ok(()),
        }
    }

    fn stores(&mut self, event: &StoresEvent) -> Result<(), Rejection> {
        match event {
            StoresEvent::Route { environment, step: RouteStep::Put, route, .. } if route.direction == Direction::Pull => {
                let source = |route: &Route| {
                    (route.store.clone(), route.backup.clone(), route.prefix.clone(), route.remote_prefix.clone())
                };
                let old = self.ctx.state.areas.stores.of(environment).routes.get(&route.name);
                let is_redirected = old.is_some_and(|old| source(old) != source(route));
                self.check_writer(environment, &Exception::Route(route.name.clone()), is_redirected, |rule| {
                    rule.overlaps(&route.prefix)
                })
            }
            StoresEvent::Route { environment, step: RouteStep::Deleted | RouteStep::Removing, route, .. } => {
                self.drop_exception(environment, &Exception::Route(route.name.clone()));
                Ok(())
            }
            StoresEvent::Copy { environment, step: CopyStep::ResolutionRequested, copy }
                if copy.resolution == Some(Keep::Theirs) =>
            {
                self.check_write(environment, &copy.path, Some(&Exception::Route(copy.route.clone())))
            }
            StoresEvent::Route { .. }
            | StoresEvent::Copy { .. }
            | StoresEvent::Store { .. }
            | StoresEvent::Sending { .. }
            | StoresEvent::ScannedWithGaps { .. } => Ok(()),
        }
    }

    /// Each rule that covers the path must name the caller, or the route through which the value comes.
    fn check_write(
        &mut self,
        environment: &EnvironmentName,
        path: &SecretPath,
        route: Option<&Exception>,
    ) -> Result<(), Rejection> {
        let state = self.ctx.state;
        let token = self.ctx.token;
        let rules = state.areas.changes.covering(environment, path);
        if rules.is_empty() {
            return Ok(());
        }
        let caller = Exception::Principal(token.principal.clone());
        // An exception needs a login or a token created by root. Otherwise anyone who may create tokens could use the exempt
        // name.
        let proves_name = |ancestor: &Token| {
            ancestor.principal == token.principal
                && (!matches!(ancestor.login, Login::Token | Login::Scoped) || ancestor.created_by.as_str() == ROOT)
        };
        let writers: Vec<_> = state.lineage(token).any(proves_name).then_some(&caller).into_iter().chain(route).collect();
        let unmet = rules.into_iter().filter(|rule| !writers.iter().any(|writer| rule.exceptions.contains(*writer)));
        let mut grant = None;
        if let Some(rule) = unmet.max_by_key(|rule| rule.approvals) {
            let advice = if rule.exceptions.contains(&caller) { LOG_IN } else { PROPOSE };
            let incident =
                state.restricting_grant(&token.accessor).ok_or_else(|| rule.refusal(format!("changing {path}"), advice))?;
            grant = Some(incident.id());
            self.bypassed = Some((incident.id(), rule.location()));
        }
        self.records.push(to_event(ChangesEvent::Exempted { environment: environment.clone(), path: path.clone(), grant }));
        Ok(())
    }

    /// A schedule or route outlives its request, so neither an exempt principal nor a break-glass grant can set one up.
    fn check_writer(
        &self,
        environment: &EnvironmentName,
        writer: &Exception,
        is_redirected: bool,
        reaches: impl Fn(&ChangeRule) -> bool,
    ) -> Result<(), Rejection> {
        let mut reached = self.ctx.state.areas.changes.rules().filter(|rule| rule.environment == *environment && reaches(rule));
        let Some(rule) = reached.find(|rule| is_redirected || !rule.exceptions.contains(writer)) else { return Ok(()) };
        let command = format!("`holdfast change require {} --exclude {writer} --propose`", rule.location());
        Err(if is_redirected {
            rule.refusal(
                format!("changing where {writer} gets its values"),
                format!("delete it, then ask for it again with {command}"),
            )
        } else {
            rule.refusal(format!("setting up {writer}"), format!("first ask for an exception with {command}"))
        })
    }

    /// Removes the exceptions of a deleted schedule or route, so that a new one with the same name does not inherit them.
    fn drop_exception(&mut self, environment: &EnvironmentName, writer: &Exception) {
        let rules = self.ctx.state.areas.changes.rules();
        for mut rule in rules.filter(|rule| rule.environment == *environment && rule.exceptions.contains(writer)).cloned() {
            rule.exceptions.remove(writer);
            self.records.push(to_event(ChangesEvent::RuleSet { rule }));
        }
    }

    fn check_rule_change(&self, environment: &EnvironmentName, folder: &str, new: Option<&ChangeRule>) -> Result<(), Rejection> {
        let old = self.ctx.state.areas.changes.rule(environment, folder);
        match old.filter(|old| new.is_none_or(|new| new.is_weaker_than(old))) {
            Some(old) => Err(old.refusal("weakening the rule".to_owned(), PROPOSE)),
            None => Ok(()),
        }
    }
}
