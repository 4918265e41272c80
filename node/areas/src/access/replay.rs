//! Rebuilds a past state from audit records, and evaluates the inventory whenever access changed within the queried period.

use super::query::{InventoryPart, Query};
use super::timeline::Timeline;
use node_domain::areas::AreaEvent;
use node_domain::areas::entities::{Change, EntitiesEvent, EntryBody};
use node_domain::event::Cause;
use node_domain::identity::IdentityEvent;
use node_domain::ids::{Accessor, PrincipalName, Revision, SecretId, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::PolicyView;
use node_domain::policy::acl::is_template;
use node_domain::policy::vault_settings::VAULT_ENV;
use node_domain::recovery::RecoveryEvent;
use node_domain::{Event, State, role_ids};
use node_services::api::audit::coverage::add_gap;
use proto::v1;
use proto_record::leaf::Leaf;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

const TEMPLATES: &str = "Vault policies have templates, which are filled in only for identities that already have an entity";

pub(super) struct Replay {
    query: Query,
    span: RangeInclusive<Stamp>,
    state: State,
    /// The secret that has the path today.
    secret: Option<SecretId>,
    timeline: Timeline,
    /// What must be evaluated again; `None` is everything.
    stale: Option<BTreeSet<InventoryPart>>,
    /// Identifies the current decision (the records that one command produced). They share their request id, and the difference
    /// between timestamp and record number.
    decision: Option<([u8; 16], u64)>,
    /// The first gap of each kind.
    gaps: BTreeMap<&'static str, v1::CoverageGap>,
    notes: BTreeSet<String>,
}

impl Replay {
    /// `start` is a past state, or the present one for a query that needs no records.
    pub(super) fn new(query: Query, span: RangeInclusive<Stamp>, start: State, present: &State) -> Replay {
        let secret = query.target.as_ref().and_then(|target| target.secret(present)).map(|secret| secret.id);
        let (timeline, gaps, notes) = Default::default();
        Replay { query, span, state: start, secret, timeline, stale: None, decision: None, gaps, notes }
    }

    /// Applies the next selected record, unless its decision starts after the queried period. The inventory is evaluated only
    /// between decisions, because no request ever saw a partially applied one.
    pub(super) fn fold(&mut self, leaf: &Leaf<'_>, event: Event) {
        let stamp = Stamp(leaf.stamp_us);
        let decision = Some((leaf.request, leaf.stamp_us.wrapping_sub(leaf.seq)));
        if !is_replayed(&event) || (decision != self.decision && stamp > *self.span.end()) {
            return;
        }
        if std::mem::replace(&mut self.decision, decision) != decision {
            self.evaluate_until(Stamp(stamp.0.saturating_sub(1)));
        }
        self.mark_stale(leaf, &event);
        if let Some(error) = apply(&mut self.state, leaf, event) {
            self.add_gap(v1::GapKind::Replay, error);
        }
    }

    /// Returns the entries, and adds gaps and notes to `coverage`.
    pub(super) fn finish(mut self, coverage: &mut v1::Coverage) -> impl ExactSizeIterator<Item = v1::AccessEntry> + Send + use<> {
        let end = *self.span.end();
        self.evaluate_until(end);
        if !self.state.is_initialized() {
            self.add_gap(
                v1::GapKind::Missing,
                "the records do not reach back to that time: the cluster was created later".to_owned(),
            );
        }
        if let Some(at) = self.timeline.truncated_at {
            let text = "the answer reached its limit, and entries were left out; ask for one kind, one name or a shorter period"
                .to_owned();
            add_gap(
                coverage,
                v1::CoverageGap { kind: v1::GapKind::Limit.to_string(), from_ms: at.as_ms(), text, ..Default::default() },
            );
        }
        self.gaps.into_values().for_each(|gap| add_gap(coverage, gap));
        coverage.notes.extend(self.notes);
        self.timeline.finish(self.query.is_period().then_some(end))
    }

    /// Updates the timeline for the last applied decision, and then for each token and protective measure that expires up to
    /// `until`.
    fn evaluate_until(&mut self, until: Stamp) {
        if until < *self.span.start() {
            return;
        }
        self.state.advance_to(*self.span.start());
        loop {
            let stale = self.stale.replace(BTreeSet::new()).unwrap_or_else(|| self.timeline.all_parts(&self.state));
            if stale.contains(&InventoryPart::Routes) {
                self.note_caveats();
            }
            if stale.contains(&InventoryPart::Logins) {
                self.note_unknown_groups();
            }
            self.timeline.update(&self.query, &self.state, stale);
            let measures = self.state.areas().protection.measures().filter(|measure| measure.is_active(self.state.stamp()));
            let token = self.timeline.next_expiry().map(|(end, part)| (end, Some(part)));
            let next = measures.map(|measure| (measure.ends, None)).chain(token).min();
            let Some((end, part)) = next.filter(|(end, _)| *end <= until) else { return };
            self.state.advance_to(end);
            self.stale = part.map(|part| BTreeSet::from([part]));
        }
    }

    /// Marks the parts of the inventory that the event may change. Must be called before the event is applied.
    fn mark_stale(&mut self, leaf: &Leaf<'_>, event: &Event) {
        use Operation::{BreakGlassUse, LoginMachine, MachineRevokeSecretId, MachineSecretId};
        let Some(stale) = &mut self.stale else { return };
        let is_alone =
            |accessor: &Accessor| self.state.children_count(accessor) == 0 && self.state.restricting_grant(accessor).is_none();
        let part = match event {
            Event::TokenCreated { token } | Event::Identity(IdentityEvent::TokenCreatedWith { token, .. }) => {
                InventoryPart::Token(token.accessor)
            }
            Event::TokenRevoked { accessor, .. } if is_alone(accessor) => InventoryPart::Token(*accessor),
            Event::Identity(IdentityEvent::TokenRenewed { accessor, .. } | IdentityEvent::TokenUsed { accessor, .. }) => {
                InventoryPart::Token(*accessor)
            }
            _ if matches!(event.operation(), MachineSecretId | MachineRevokeSecretId | LoginMachine | BreakGlassUse) => return,
            Event::SecretVersionAdded { version: 2.., .. } if leaf.environment != VAULT_ENV => InventoryPart::Routes,
            _ => {
                self.stale = None;
                return;
            }
        };
        stale.insert(part);
    }

    /// Adds notes and coverage gaps that qualify the results for the queried path, such as a sealed environment or a moved
    /// secret.
    fn note_caveats(&mut self) {
        let (state, Some(target)) = (&self.state, &self.query.target) else { return };
        let when = if self.query.is_period() { "during all or part of the period" } else { "at that time" };
        let is_sealed = state.areas().protection.seal_of(&target.environment, state.stamp()).is_some();
        let remark = (target.blocked_reason(state))
            .or(is_sealed.then_some("a protective measure allowed only break-glass access"))
            .or(target.secret(state).is_none().then_some("no secret had this path"));
        self.notes.extend(remark.map(|remark| format!("{remark} {when}")));
        let has_template =
            |policy| matches!(policy, PolicyView::Vault(policy, _) if policy.rules.iter().any(|rule| is_template(&rule.pattern)));
        self.notes.extend(state.policies().any(has_template).then(|| TEMPLATES.to_owned()));
        let secret = self.secret.and_then(|id| state.environment(&target.environment).ok()?.secret_by_id(id));
        if let Some(path) = secret.map(|secret| &secret.path).filter(|path| **path != target.path) {
            self.add_gap(
                v1::GapKind::Move,
                format!("the secret that has this path today was at {path} {when}; ask about that path too"),
            );
        }
    }

    /// Adds a gap for LDAP users without recorded groups: only the directory knows their access.
    fn note_unknown_groups(&mut self) {
        let state = &self.state;
        let logins = state.areas().entities.entries().filter_map(|entry| entry.alias()).flat_map(|alias| &alias.principals);
        let mut unknown = logins.filter(|login| state.has_unknown_groups(login) && state.can_log_in(login));
        let Some(first) = unknown.next() else { return };
        let text = format!(
            "{} LDAP users, such as {first}, may have more access than is listed: their groups are recorded at their next login",
            unknown.count() + 1
        );
        self.add_gap(v1::GapKind::Groups, text);
    }

    pub(super) fn add_gap(&mut self, kind: v1::GapKind, text: String) {
        let from_ms = self.state.stamp().as_ms();
        self.gaps.entry(kind.as_str()).or_insert(v1::CoverageGap { kind: kind.to_string(), from_ms, text, ..Default::default() });
    }
}

/// Folds a record into a replayed state. Returns an error message if it cannot be applied.
pub(super) fn apply(state: &mut State, leaf: &Leaf<'_>, mut event: Event) -> Option<String> {
    adapt(&mut event);
    let actor = PrincipalName::parse(leaf.actor).ok();
    let error = state.replay(&event, Revision(leaf.seq), Stamp(leaf.stamp_us), actor.as_ref()).err()?;
    Some(format!("record {} could not be replayed, because {}; later entries may be wrong", leaf.seq, error.what))
}

/// Whether a replay applies this event. Events that depend on the state of promotions, CAs or rotations are skipped, because that
/// state is not replayed.
pub(super) fn is_replayed(event: &Event) -> bool {
    match event {
        Event::Guard(_) | Event::Area(AreaEvent::Pki(_)) => false,
        Event::Rotation(_) => matches!(event.operation(), Operation::ConnectionPut | Operation::ConnectionDelete),
        event => event.is_change(),
    }
}

/// Adapts an event to a state without rotations, transit keys and role ids.
fn adapt(event: &mut Event) {
    match event {
        Event::SecretVersionAdded { cause, .. } => *cause = Cause::Put,
        Event::Recovery(RecoveryEvent::VersionsReserved(reserved)) => reserved.transit_keys.clear(),
        Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { changes, .. })) => separate_masked_aliases(changes),
        _ => {}
    }
}

/// The journal gives every alias of an AppRole mount the same name, because the real one is a role id. Names must be unique.
fn separate_masked_aliases(changes: &mut [Change]) {
    for change in changes {
        let Change::Put(entry) = change else { continue };
        let id = u128::from_be_bytes(entry.id.0);
        if let EntryBody::Alias(alias) = &mut Arc::make_mut(entry).about
            && alias.name == role_ids::MASK
        {
            alias.name = format!("{}-{id:x}", role_ids::MASK);
        }
    }
}
