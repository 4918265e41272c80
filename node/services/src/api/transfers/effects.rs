//! Reports the controls (policy rules, schedules, routes and so on) that start or stop applying to secrets at their new paths. A
//! control that the caller may not see is reported only by its kind.

use super::plan::Plan;
use crate::request::Caller;
use node_domain::areas::stores::{route_path, store_path};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::policy::{AccessContext, Capability, Policy, Rule};
use node_domain::rotation::When;
use node_domain::secret::Secret;
use node_domain::{Rejection, State};
use proto::v1::{self, RiskKind};
use std::collections::BTreeMap;

/// The maximum number of comparisons of a policy rule with a secret in one report: about a second.
const COMPARISONS_MAX: usize = 20_000_000;
/// The maximum number of changes in one report, and of risks.
const LINES_MAX: usize = 100;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ControlKind {
    Deny,
    Pin,
    Schedule,
    Route,
    StoreLogin,
    /// A folder's approval rule, with the number of approvals that it requires.
    Protection(u32),
    ValueRule,
    ConditionalAllow,
    Allow,
    Versions,
    Proxy,
}

impl ControlKind {
    /// Returns the kind's field name in the report, and the generic label for a caller who may not see the control.
    fn labels(self) -> (&'static str, &'static str) {
        match self {
            ControlKind::Deny => ("policies", "a deny rule"),
            ControlKind::ConditionalAllow | ControlKind::Allow => ("policies", "an allow rule"),
            ControlKind::Pin => ("schedules", "a rotation pin (--never)"),
            ControlKind::Schedule => ("schedules", "a rotation schedule"),
            ControlKind::Route => ("routes", "a route to a store"),
            ControlKind::StoreLogin => ("stores", "the credential setting of a store"),
            ControlKind::Protection(_) => ("protection", "the protection of a folder"),
            ControlKind::ValueRule => ("value_rules", "a value rule"),
            ControlKind::Versions => ("versions", "a reference that pins a version"),
            ControlKind::Proxy => ("proxies", "a proxy"),
        }
    }

    fn risk(self) -> RiskKind {
        match self {
            ControlKind::Deny => RiskKind::DenyRule,
            ControlKind::ConditionalAllow | ControlKind::Allow => RiskKind::Restriction,
            ControlKind::Pin | ControlKind::Schedule | ControlKind::Protection(_) | ControlKind::ValueRule => RiskKind::Safeguard,
            ControlKind::Route | ControlKind::StoreLogin | ControlKind::Versions | ControlKind::Proxy => RiskKind::Consumers,
        }
    }

    /// Whether nothing is lost if this takes the place of `other`.
    fn replaces(self, other: ControlKind) -> bool {
        match (self, other) {
            (ControlKind::Protection(new), ControlKind::Protection(old)) => new >= old,
            _ => self == other && matches!(self, ControlKind::Pin | ControlKind::Schedule),
        }
    }
}

/// Something that applies to a secret because of its path.
#[derive(PartialEq, Eq)]
struct Control {
    kind: ControlKind,
    name: String,
    is_visible: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Stops,
    Starts,
    /// Any other effect. The text is the verb phrase of the report line, between the control's label and the secret's path.
    Other(&'static str),
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Effect {
    kind: ControlKind,
    label: String,
    change: Change,
    is_risk: bool,
}

struct Comparison<'a> {
    message: &'a v1::TransferRequest,
    plan: &'a Plan,
    access: AccessContext<'a>,
    /// For each effect, a bit set of the affected items. Hidden controls share a label, and must not count a secret twice.
    effects: BTreeMap<Effect, BTreeMap<usize, u64>>,
}

pub(super) fn report(
    caller: &Caller,
    message: &v1::TransferRequest,
    plan: &Plan,
    after: &State,
) -> Result<v1::EditReport, Rejection> {
    let access = caller.access(&plan.view, caller.token(&plan.view)?);
    let mut comparison = Comparison { message, plan, access, effects: BTreeMap::new() };
    for (index, item) in plan.items.iter().enumerate() {
        if let (Some(old), Some(new)) = (plan.source(item), after.environment(&plan.to)?.secrets.get(&item.to)) {
            comparison.compare_controls(index, old, new, after);
            if message.is_move {
                comparison.add_move_risks(index, old, new)?;
                comparison.add_proxies(index, old);
            }
        }
    }
    let mut is_complete = comparison.compare_policies();
    let mut report = v1::EditReport {
        kind: if message.is_of_folder() { "folder" } else { "secret" }.to_owned(),
        name: format!("{}:{}", plan.from, message.from),
        action: if message.is_move { v1::EditAction::Move } else { v1::EditAction::Copy }.to_string(),
        ..Default::default()
    };
    for (effect, items) in &comparison.effects {
        let text = comparison.describe(effect, items);
        let label_if = |change: Change| Vec::from_iter((effect.change == change).then(|| effect.label.clone()));
        if effect.is_risk {
            report.add_risk(effect.kind.risk(), text);
        } else {
            let field = effect.kind.labels().0.to_owned();
            report.changes.push(v1::FieldChange {
                field,
                removed: label_if(Change::Stops),
                added: label_if(Change::Starts),
                text,
            });
        }
    }
    is_complete &= report.risks.len().max(report.changes.len()) <= LINES_MAX;
    report.changes.truncate(LINES_MAX);
    report.risks.truncate(LINES_MAX);
    report.risk_kinds.truncate(LINES_MAX);
    if !is_complete {
        report.add_risk(RiskKind::Unlisted, "too many rules are affected to list them all");
    }
    if !report.risks.is_empty() {
        let confirmed = format!("{:?}", (&report.action, &report.name, &plan.to, &message.to, &report.risks));
        report.confirmation = blake3::hash(confirmed.as_bytes()).to_hex()[..16].to_owned();
    }
    Ok(report)
}

impl Comparison<'_> {
    fn compare_controls(&mut self, index: usize, old: &Secret, new: &Secret, after: &State) {
        let plan = self.plan;
        let is_move = self.message.is_move;
        let was = self.controls(&plan.view.state, &plan.from, old);
        let now = self.controls(after, &plan.to, new);
        let is_shared = |control: &Control| was.contains(control) && now.contains(control);
        let has = |controls: &[Control], kind: ControlKind| controls.iter().any(|control| control.kind.replaces(kind));
        // The source of a copy keeps its controls. A lost pin still matters if the copy will be rotated.
        for control in was.iter().filter(|control| !is_shared(control)) {
            if is_move || (control.kind == ControlKind::Pin && has(&now, ControlKind::Schedule)) {
                self.add(control, Change::Stops, !has(&now, control.kind), &[index]);
            }
        }
        for control in now.iter().filter(|control| plan.from != plan.to || !is_shared(control)) {
            let is_risk =
                is_move && matches!(control.kind, ControlKind::Schedule | ControlKind::Route) && !has(&was, control.kind);
            self.add(control, Change::Starts, is_risk, &[index]);
        }
    }

    /// Adds a move's risks for consumers of a copy in an external store, and for version-pinned references to an earlier secret
    /// at the new path.
    fn add_move_risks(&mut self, index: usize, old: &Secret, new: &Secret) -> Result<(), Rejection> {
        let plan = self.plan;
        let stores = plan.view.state.areas().stores.of(&plan.from);
        for route in stores.stores.keys().filter_map(|store| stores.push_route(store, old)) {
            let verb = if route.removes_copy_of(None) { "deletes the old copies of" } else { "stops updating the old copies of" };
            let control = self.route(&plan.from, route.name.as_str());
            self.add(&control, Change::Other(verb), true, &[index]);
        }
        let oldest = new.versions.first().map_or(0, |version| version.number);
        if plan
            .view
            .state
            .environment(&plan.to)?
            .tombstones_at(&new.path)
            .any(|earlier| earlier.secret != new.id && earlier.newest >= oldest)
        {
            let control = Control { kind: ControlKind::Versions, name: String::new(), is_visible: false };
            self.add(&control, Change::Other("of an earlier secret at the new path gets another value from"), true, &[index]);
        }
        Ok(())
    }

    /// A proxy is bound to the secret's id, so it keeps sending the key.
    fn add_proxies(&mut self, index: usize, secret: &Secret) {
        let plan = self.plan;
        let state = &plan.view.state;
        for proxy in state.areas().proxies.of_secret(secret.id) {
            let is_visible = state.may_see_proxy(&self.access, &proxy.environment, &proxy.name);
            let control = Control { kind: ControlKind::Proxy, name: format!("the proxy {}", proxy.name), is_visible };
            self.add(&control, Change::Other("follows its secret to"), false, &[index]);
        }
    }

    fn controls(&self, state: &State, environment: &EnvironmentName, secret: &Secret) -> Vec<Control> {
        let governs = |subject: &str| self.may(Capability::Governance, Some(environment), subject);
        let mut controls = Vec::new();
        if let Some(schedule) = state.rotation().environment(environment).schedule(secret) {
            let target = &schedule.target;
            let is_visible = governs(schedule.target.prefix());
            if schedule.when == When::Never {
                controls.push(Control {
                    kind: ControlKind::Pin,
                    name: format!("the rotation pin of {target} (--never)"),
                    is_visible,
                });
            } else if state.active_schedule(environment, secret).is_some() {
                controls.push(Control {
                    kind: ControlKind::Schedule,
                    name: format!("the rotation schedule of {target}"),
                    is_visible,
                });
            }
        }
        let stores = state.areas().stores.of(environment);
        for store in stores.stores.values() {
            controls.extend(stores.push_route(&store.name, secret).map(|route| self.route(environment, route.name.as_str())));
            if store.credential.as_ref() == Some(&secret.path) {
                let name = format!("the credential setting of the store {}", store.name);
                controls.push(Control {
                    kind: ControlKind::StoreLogin,
                    name,
                    is_visible: governs(&store_path(store.name.as_str())),
                });
            }
        }
        for rule in state.areas().changes.covering(environment, &secret.path) {
            let name = format!("the protection of {}", rule.location());
            let is_visible = state.may_see_change_rule(&self.access, rule);
            controls.push(Control { kind: ControlKind::Protection(rule.approvals), name, is_visible });
        }
        for rule in state.guard().rules.rules_for(environment, &secret.path, secret.about.kind).filter(|rule| rule.path.is_some())
        {
            let is_visible = self.may(Capability::Governance, None, "");
            controls.push(Control { kind: ControlKind::ValueRule, name: format!("the value rule {}", rule.name), is_visible });
        }
        controls
    }

    fn route(&self, environment: &EnvironmentName, name: &str) -> Control {
        let is_visible = self.may(Capability::Governance, Some(environment), &route_path(name));
        Control { kind: ControlKind::Route, name: format!("the route {name}"), is_visible }
    }

    /// Returns `false` if there are too many rules. Deny rules come first.
    fn compare_policies(&mut self) -> bool {
        let plan = self.plan;
        let message = self.message;
        let sides = [(&plan.from, message.from.as_str()), (&plan.to, message.to.as_str())];
        let may_differ = |rule: &Rule| {
            sides.iter().any(|(environment, path)| is_in(rule, environment) && rule.path.matches_some_under(path))
                && !sides.iter().all(|(environment, path)| is_in(rule, environment) && rule.path.matches_all_under(path))
                // Allow rules and environment-wide deny rules are expected to differ between environments.
                && (!message.is_promotion() || (rule.deny && !rule.path.matches_all_under("")))
        };
        let mut rules: Vec<(&Policy, &Rule)> = Vec::new();
        for policy in plan.view.state.policies().map(|policy| &**policy.for_display()) {
            rules.extend(policy.rules.iter().filter(|rule| may_differ(rule)).map(|rule| (policy, rule)));
        }
        rules.sort_by_key(|(_, rule)| !rule.deny);
        let mut comparisons = 0;
        for (policy, rule) in rules {
            comparisons += plan.items.len() * policy.rules.len();
            self.compare_rule(policy, rule);
            if comparisons > COMPARISONS_MAX {
                return false;
            }
        }
        true
    }

    fn compare_rule(&mut self, policy: &Policy, rule: &Rule) {
        let plan = self.plan;
        let is_move = self.message.is_move;
        // A rule has no net effect if the policy has an equivalent rule for the other path.
        let is_covered = |environment: &EnvironmentName, path: &SecretPath| {
            policy.rules.iter().any(|other| {
                (other.deny, &other.conditions) == (rule.deny, &rule.conditions)
                    && other.capabilities.covers(rule.capabilities)
                    && applies(other, environment, path)
            })
        };
        let mut stopped = Vec::new();
        let mut started = Vec::new();
        for (index, item) in plan.items.iter().enumerate() {
            stopped.extend((applies(rule, &plan.from, &item.from) && !is_covered(&plan.to, &item.to)).then_some(index));
            started.extend((applies(rule, &plan.to, &item.to) && !is_covered(&plan.from, &item.from)).then_some(index));
        }
        let kind = match (rule.deny, rule.conditions.is_empty()) {
            (true, _) => ControlKind::Deny,
            (false, true) => ControlKind::Allow,
            (false, false) => ControlKind::ConditionalAllow,
        };
        let name = format!("the {} rule for {} of the policy {}", rule.effect(), rule.path, policy.name);
        let is_visible = self.may(Capability::Policies, None, policy.name.as_str()) || self.may(Capability::Audit, None, "");
        let control = Control { kind, name, is_visible };
        if is_move || (rule.deny && rule.capabilities.has(Capability::Read)) {
            self.add(&control, Change::Stops, kind != ControlKind::Allow, &stopped);
        }
        self.add(&control, Change::Starts, false, &started);
    }

    fn add(&mut self, control: &Control, change: Change, is_risk: bool, items: &[usize]) {
        if items.is_empty() {
            return;
        }
        let label = if control.is_visible { control.name.clone() } else { control.kind.labels().1.to_owned() };
        let bits = self.effects.entry(Effect { kind: control.kind, label, change, is_risk }).or_default();
        for index in items {
            *bits.entry(index / 64).or_default() |= 1_u64 << (index % 64);
        }
    }

    fn describe(&self, effect: &Effect, items: &BTreeMap<usize, u64>) -> String {
        let verb = match effect.change {
            Change::Stops if self.message.is_move => "stops applying to",
            Change::Stops => "does not apply to",
            Change::Starts => "starts applying to",
            Change::Other(verb) => verb,
        };
        let first = items.first_key_value().map_or(0, |(word, bits)| word * 64 + bits.trailing_zeros() as usize);
        let count: u32 = items.values().map(|bits| bits.count_ones()).sum();
        let others = if count > 1 { format!(" and {} more", count - 1) } else { String::new() };
        format!("{} {verb} {}{others}", effect.label, self.plan.items[first].to)
    }

    fn may(&self, capability: Capability, environment: Option<&EnvironmentName>, subject: &str) -> bool {
        self.plan.view.state.evaluate(&self.access, capability, environment, subject).is_allowed()
    }
}

fn is_in(rule: &Rule, environment: &EnvironmentName) -> bool {
    rule.environment.as_ref().is_none_or(|own| own == environment)
}

fn applies(rule: &Rule, environment: &EnvironmentName, path: &SecretPath) -> bool {
    is_in(rule, environment) && rule.path.matches(path.as_str())
}
