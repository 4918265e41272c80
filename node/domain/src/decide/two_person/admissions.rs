//! Admits workloads as approvers: by a confirmation, because the root token defined them, or at the upgrade. Also lets an admission
//! lapse when someone else changes who can log in.

use super::is_root;
use super::workload::{Definition, approves, digest};
use crate::areas::AreaEvent;
use crate::areas::administration::{AdministrationEvent, Admission, AdmissionSource, Workload};
use crate::areas::changes::{ChangesEvent, Outcome};
use crate::areas::entities::{Change, EntitiesEvent};
use crate::areas::pipelines::PipelinesEvent;
use crate::decide::RequestContext;
use crate::decide::guard::alerts;
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::identity::{IdentityEvent, machine_principal};
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::policy::vault_settings::VAULT_ENV;
use crate::rejection::Rejection;
use crate::state::State;
use proto_record::codec;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl State {
    /// The workloads that can approve only because the upgrade admitted them.
    pub fn unreviewed_workloads(&self) -> impl Iterator<Item = &Workload> {
        let upgraded =
            self.areas.administration.admissions().filter(|(_, admission)| admission.source == AdmissionSource::Upgrade);
        upgraded
            .filter(move |(workload, admission)| !self.has_lapsed(workload, admission) && self.is_current(workload, admission))
            .map(|(workload, _)| workload)
    }

    /// The workloads that were admitted, and cannot approve because they have changed since.
    pub fn lapsed_workloads(&self) -> impl Iterator<Item = &Workload> {
        let admissions = self.areas.administration.admissions();
        admissions.filter(move |(workload, admission)| self.has_lapsed(workload, admission)).map(|(workload, _)| workload)
    }

    fn has_lapsed(&self, workload: &Workload, admission: &Admission) -> bool {
        self.definition(workload).is_some_and(|definition| !definition.rules.is_empty() && definition.exceeds(admission))
    }

    /// The record that admits a workload as it is defined now.
    pub(crate) fn admit_workload(&self, workload: &Workload, now: Stamp) -> Result<Event, Rejection> {
        let definition = self.definition(workload).ok_or_else(|| Rejection::not_found("workload", workload))?;
        let mut admission = self.new_admission(workload, &definition, AdmissionSource::Confirmation);
        if admission.permissions.is_empty() {
            return Err(Rejection::invalid(format!("no policy lets {workload} approve anything: grant it one first")));
        }
        admission.logins_from = match (workload, self.areas.administration.admission(workload)) {
            (Workload::Token(_), _) => Stamp(0),
            (_, Some(existing)) if self.is_current(workload, existing) => existing.logins_from,
            _ => now,
        };
        Ok(to_event(workload, Some(admission), false))
    }

    /// Changes whenever an admission of the workload would admit something else.
    pub(crate) fn workload_fingerprint(&self, workload: &Workload) -> [u8; 32] {
        let definition = self.definition(workload).map(|definition| (definition.login.digest(), definition.permissions()));
        digest(&(definition, self.workload_creators(workload)))
    }

    /// What the approver of an admission checks.
    pub(crate) fn describe_workload(&self, workload: &Workload) -> String {
        let mut parts = workload.grantee().map(|role| self.provider_settings(&role)).unwrap_or_default();
        match workload {
            Workload::Pipeline(name) => parts.extend(self.areas.pipelines.get(name).map(|it| {
                format!("{}, bound claims {:?}, pull requests allowed: {}", it.url, it.bound_claims, it.allow_pull_requests)
            })),
            Workload::Token(accessor) => {
                parts.extend(self.token_by_accessor(accessor).map(|it| format!("named {}", it.principal)))
            }
            _ => {}
        }
        parts.extend(self.workload_creators(workload).iter().map(|name| format!("credentials from {}", self.label(name))));
        for (holder, rule) in self.definition(workload).into_iter().flat_map(|definition| definition.rules) {
            let scope = if holder.is_empty() { String::new() } else { format!(" for {holder}") };
            parts.push(format!("allows {}{scope}", rule.as_argument()));
        }
        parts.join(", ")
    }

    /// The records that admit every workload which can approve now.
    pub(crate) fn admit_current_approvers(&self) -> Vec<Event> {
        let mut found: BTreeMap<Workload, BTreeSet<[u8; 32]>> = self.workloads().map(|it| (it, BTreeSet::new())).collect();
        // A token keeps the policies of its login, which its role may have lost since.
        for token in self.tokens().filter(|token| token.is_valid_at(self.stamp())) {
            if let Some(workload) = self.workload_of(token) {
                found.entry(workload).or_default().extend(self.token_permissions(token));
            }
        }
        within_limit(found.into_iter().filter_map(|(workload, of_tokens)| {
            let mut admission = self.new_admission(&workload, &self.definition(&workload)?, AdmissionSource::Upgrade);
            admission.permissions.extend(of_tokens);
            (!admission.permissions.is_empty()).then(|| to_event(&workload, Some(admission), true))
        }))
    }

    fn new_admission(&self, workload: &Workload, definition: &Definition, source: AdmissionSource) -> Admission {
        Admission {
            source,
            login: definition.login.digest(),
            permissions: definition.permissions(),
            creators: self.workload_creators(workload),
            logins_from: Stamp(0),
            has_lapsed: false,
        }
    }

    fn workload_creators(&self, workload: &Workload) -> Vec<PrincipalName> {
        let creators = match workload {
            Workload::Machine(name) => self.with_creators(vec![&machine_principal(name)]),
            Workload::Token(accessor) => {
                self.token_by_accessor(accessor).map(|token| self.creator_chain(token)).unwrap_or_default()
            }
            _ => BTreeSet::new(),
        };
        creators.into_iter().filter(|name| !is_root(name) && self.workload_named(name).as_ref() != Some(workload)).collect()
    }
}

/// The workloads whose admission these events may affect. `logins` are those whose entities or groups they change.
pub(super) fn affected(ctx: &RequestContext<'_>, events: &[Event], logins: &BTreeSet<PrincipalName>) -> BTreeSet<Workload> {
    let state = ctx.state;
    let mut defined: BTreeSet<_> = logins.iter().filter_map(|login| state.workload_named(login)).collect();
    let mut is_shared = false;
    let mut may_widen_any = false;
    for event in events {
        defined.extend(defined_by(event));
        match event {
            Event::PolicyPut { rules, .. } => may_widen_any |= rules.iter().any(approves),
            Event::RolePut { .. } => may_widen_any = true,
            Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) => {
                may_widen_any |= changes.iter().any(|change| may_concern_issuer_groups(state, change));
            }
            Event::PolicyDeleted { .. } | Event::RoleDeleted { .. } | Event::Area(AreaEvent::Acl(_)) => {}
            Event::SecretVersionAdded { environment, .. } | Event::SecretMetadataChanged { environment, .. }
                if environment.as_str() == VAULT_ENV => {}
            _ => continue,
        }
        is_shared = true;
    }
    let administration = &state.areas.administration;
    if defined.is_empty() && !is_shared {
        return defined;
    }
    if !ctx.is_root_token() {
        defined.retain(|workload| administration.admission(workload).is_some());
        if may_widen_any && !events.iter().any(applies_approved_request) {
            let issued = state.tokens().filter(|token| state.is_root_issued(token) && token.is_valid_at(ctx.context.stamp));
            defined.extend(issued.map(|token| Workload::Token(token.accessor)));
        }
    } else if may_widen_any {
        defined.extend(state.workloads());
    }
    if is_shared {
        defined.extend(administration.admissions().map(|(workload, _)| workload.clone()));
    }
    defined
}

/// The records that bring the admissions of these workloads up to date with `after`, the state that `events` lead to.
pub(super) fn updates(ctx: &RequestContext<'_>, events: &[Event], after: &State, workloads: &BTreeSet<Workload>) -> Vec<Event> {
    let mut records = Vec::new();
    let mut lapsed = Vec::new();
    for workload in workloads {
        let existing = ctx.state.areas.administration.admission(workload);
        let updated = after.definition(workload).and_then(|new| updated(ctx, events, workload, &new));
        let had_lapsed = || existing.is_some_and(|admission| ctx.state.has_lapsed(workload, admission));
        if updated.as_ref().is_some_and(|admission| after.has_lapsed(workload, admission)) && !had_lapsed() {
            lapsed.push(workload);
        }
        // Without an admission, a token of root's would be trusted again.
        let updated = updated.filter(|admission| !admission.permissions.is_empty() || is_root_issued(ctx.state, workload));
        if existing != updated.as_ref() {
            records.push(to_event(workload, updated, true));
        }
    }
    within_limit(records.into_iter()).into_iter().chain(lapse_alert(ctx, &lapsed)).collect()
}

/// Tells the team before a release fails for want of the approval.
fn lapse_alert(ctx: &RequestContext<'_>, lapsed: &[&Workload]) -> Option<Event> {
    let (first, others) = lapsed.split_first()?;
    let more = if others.is_empty() { String::new() } else { format!(". `holdfast posture` lists {} more", others.len()) };
    let text = format!(
        "{first} cannot approve, because {} changed who can log in as it, or what it may approve. If it should, run `holdfast user \
         confirm {first} --propose`{more}",
        ctx.state.label(&ctx.token.principal)
    );
    alerts::alert(ctx.state, AlertKind::Governance, Severity::Warning, &format!("admission of {first}"), text)
}

/// The root token admits what it changes, but not what others changed before. Others can only narrow an admission.
fn updated(ctx: &RequestContext<'_>, events: &[Event], workload: &Workload, new: &Definition) -> Option<Admission> {
    let state = ctx.state;
    let existing = state.areas.administration.admission(workload);
    let old = state.definition(workload);
    let before = old.as_ref().map(Definition::permissions).unwrap_or_default();
    let narrowed =
        |admitted: &BTreeSet<[u8; 32]>| old.as_ref().map(|old| new.permissions_within(old, admitted)).unwrap_or_default();
    let after = new.permissions();
    let gained: BTreeSet<_> = after.difference(&before).copied().filter(|_| ctx.is_root_token()).collect();
    if existing.is_none() && is_root_issued(state, workload) {
        // Root admitted the token by issuing it. What it could do then is recorded only when someone widens that.
        let admission = state.new_admission(workload, new, AdmissionSource::RootDefinition);
        return (!after.is_subset(&narrowed(&before))).then_some(Admission { permissions: before, ..admission });
    }
    let Some(mut admission) = existing.filter(|admission| state.is_current(workload, admission)).cloned() else {
        if gained.is_empty() {
            return existing.cloned();
        }
        let logins_from = if existing.is_some() { ctx.context.stamp } else { Stamp(0) };
        let admission = state.new_admission(workload, new, AdmissionSource::RootDefinition);
        return Some(Admission { permissions: gained, logins_from, ..admission });
    };
    let kept = narrowed(&admission.permissions);
    admission.permissions.retain(|permission| after.contains(permission) || !before.contains(permission));
    admission.permissions.extend(gained.into_iter().chain(kept));
    if ctx.is_root_token() || old.is_some_and(|old| new.login.is_within(&old.login)) {
        admission.login = new.login.digest();
    }
    if !ctx.is_root_token() {
        let issues_secret_id = |event: &Event| {
            matches!(event, Event::Identity(IdentityEvent::SecretIdIssued { .. } | IdentityEvent::SecretIdIssuedWith { .. }))
                && defined_by(event).as_ref() == Some(workload)
        };
        admission.has_lapsed = new.login.digest() != admission.login
            || (events.iter().any(issues_secret_id) && !is_known_holder(ctx, workload, &admission));
    }
    Some(admission)
}

/// Whether the admission already assumes that the caller has the machine's credentials: it is the machine, or one of its creators.
fn is_known_holder(ctx: &RequestContext<'_>, workload: &Workload, admission: &Admission) -> bool {
    let state = ctx.state;
    let who = &ctx.token.principal;
    match state.workload_of(ctx.token) {
        Some(own) if own == *workload => admission.logins_from <= state.origin(ctx.token).created,
        // Anyone who may create tokens can choose their name, so the token's own creators must be known too.
        Some(Workload::Token(_)) => {
            state.creator_chain(ctx.token).iter().all(|by| is_root(by) || admission.creators.contains(by))
        }
        Some(own) => admission.creators.iter().any(|creator| state.workload_named(creator).as_ref() == Some(&own)),
        None => {
            admission.creators.contains(who)
                && state.resetters(who, None).is_empty()
                && state.provider_authors(ctx.token).is_empty()
        }
    }
}

fn is_root_issued(state: &State, workload: &Workload) -> bool {
    let Workload::Token(accessor) = workload else { return false };
    state.token_by_accessor(accessor).is_some_and(|token| state.is_root_issued(token))
}

fn applies_approved_request(event: &Event) -> bool {
    matches!(
        event,
        Event::Area(AreaEvent::Changes(ChangesEvent::Closed { outcome: Outcome::Applied { approvers, .. }, .. }))
            if !approvers.is_empty()
    )
}

/// Whether a change may give policies to a group whose members an issuer chooses.
fn may_concern_issuer_groups(state: &State, change: &Change) -> bool {
    let Change::Put(entry) = change else { return false };
    entry.alias().is_some_and(|alias| alias.is_of_group) || (entry.group().is_some() && state.areas.entities.has_group_aliases())
}

/// The workload whose own settings or credentials an event changes.
fn defined_by(event: &Event) -> Option<Workload> {
    use IdentityEvent as E;
    Some(match event {
        Event::Identity(E::MachineCreated { machine }) => Workload::Machine(machine.name.clone()),
        Event::Identity(E::MachineDeleted { name } | E::MachineGrantsSet { name, .. } | E::MachineGrantsUpdated { name, .. }) => {
            Workload::Machine(name.clone())
        }
        Event::Identity(E::SecretIdIssued { secret } | E::SecretIdIssuedWith { secret, .. }) => {
            Workload::Machine(secret.machine.clone())
        }
        Event::Identity(E::IssuerPut { issuer } | E::IssuerUpdated { issuer }) => Workload::Issuer(issuer.name.clone()),
        Event::Identity(E::IssuerDeleted { name }) => Workload::Issuer(name.clone()),
        Event::Identity(E::CertRolePut { role } | E::CertRoleUpdated { role }) => Workload::CertRole(role.name.clone()),
        Event::Identity(E::CertRoleDeleted { name }) => Workload::CertRole(name.clone()),
        Event::Area(AreaEvent::Pipelines(PipelinesEvent::Put { pipeline, .. })) => Workload::Pipeline(pipeline.name.clone()),
        Event::Area(AreaEvent::Pipelines(PipelinesEvent::Deleted { name, .. })) => Workload::Pipeline(name.clone()),
        _ => return None,
    })
}

/// Leaves out what would not fit into one decision. Those workloads stay as they are, and can be admitted one by one.
fn within_limit(events: impl Iterator<Item = Event>) -> Vec<Event> {
    let mut bytes = 0;
    let fits = |event: &Event| {
        bytes += codec::encoded_bytes(event);
        bytes <= limits::ADMISSION_RECORDS_BYTES_MAX
    };
    events.take_while(fits).collect()
}

fn to_event(workload: &Workload, admission: Option<Admission>, is_automatic: bool) -> Event {
    Event::Area(AreaEvent::Administration(AdministrationEvent::AdmissionSet {
        subject: workload.to_string(),
        workload: workload.clone(),
        admission: admission.map(Arc::new),
        is_automatic,
    }))
}
