//! Compares an object before and after an edit.

use super::fields::{self, Field};
use super::leases;
use super::schema::{self, Schema, Weakened};
use node_domain::State;
use node_domain::areas::proxies::AllowRule;
use node_domain::glob;
use node_domain::networks;
use node_services::request::{ObjectKey, ServiceContext, Transition};
use prost_reflect::{DynamicMessage, ReflectMessage};
use proto::edits::{ObjectKind, ObjectMethods};
use proto::v1::{self, RiskKind};
use std::collections::{BTreeMap, BTreeSet};

/// Longer values, such as certificates and key sets, are cut.
const VALUE_CHARS_MAX: usize = 200;

/// The object of an edit, and how the caller has asked for it.
pub(crate) struct Subject {
    pub(crate) object: &'static ObjectMethods,
    pub(crate) key: ObjectKey,
    /// Whether the caller has named each field that changes.
    pub(crate) is_update: bool,
    /// Whether only the risks are needed.
    pub(crate) is_direct: bool,
}

pub(crate) fn describe(services: &ServiceContext, subject: &Subject, transition: &Transition) -> v1::EditReport {
    let object = subject.object;
    let states = [transition.before(), transition.after()];
    let resolved = if object.kind == ObjectKind::Entity { entity_key(states, &subject.key) } else { None };
    let key = resolved.as_ref().unwrap_or(&subject.key);
    let catalog = services.catalog;
    let schema = Schema::for_kind(object.kind);
    let [old, new] = states.map(|state| (catalog.find)(services, state, object.kind, key).and_then(fields::decode));
    let action = match (&old, &new) {
        (None, Some(_)) => v1::EditAction::Create,
        (Some(_), None) => v1::EditAction::Delete,
        _ if object.kind == ObjectKind::Token => v1::EditAction::Delete,
        _ => v1::EditAction::Update,
    };
    let name = schema.name(&subject.key);
    let mut report = v1::EditReport { kind: object.word.to_owned(), name, action: action.to_string(), ..Default::default() };
    if let Some(old) = &old {
        compare(subject, old, new.as_ref(), &mut report);
    } else if let Some(new) = &new {
        if subject.is_direct && !may_restrict(object.kind, new) {
            return report;
        }
        compare(subject, &DynamicMessage::new(new.descriptor()), Some(new), &mut report);
        // A new object had no restrictions to lose.
        report.risks.clear();
        report.risk_kinds.clear();
    }
    if object.kind == ObjectKind::Proxy {
        report.changes.extend(proxy_resumption(states, key));
    }
    if object.kind == ObjectKind::Entity {
        report.changes.extend(accepted_logins(states, key));
    }
    if schema.changes_access {
        (catalog.report_access)(transition, &mut report);
        report.revoked_tokens = states[0].token_count().saturating_sub(states[1].token_count()) as u64;
    }
    if object.kind == ObjectKind::Token {
        keep_only_lockouts(transition, &mut report);
    }
    // Revoking a token is meant to revoke its leases.
    let mut lease_risk = if schema.changes_access && object.kind != ObjectKind::Token { leases::risk(transition) } else { None };
    // So is disabling or offboarding someone, which must not wait for a confirmation.
    let is_lockout = object.kind == ObjectKind::Person || report.changes.iter().any(|change| change.field == "disabled");
    if let Some(text) = lease_risk.take_if(|_| is_lockout) {
        transition.warn(text);
    }
    if !report.risks.is_empty() || lease_risk.is_some() {
        // The confirmation hash excludes the affected identities and leases, because they may change while the user reviews the
        // report.
        let confirmed = format!("{:?}", (&report.kind, &report.name, &report.changes, &report.risks));
        report.confirmation = blake3::hash(confirmed.as_bytes()).to_hex()[..16].to_owned();
    }
    if let Some(text) = lease_risk {
        report.add_risk(RiskKind::Consumers, text);
    }
    report
}

/// Turns into warnings the risks that an administrator can repair. Every setup revokes its root token, which counts as an approver.
fn keep_only_lockouts(transition: &Transition, report: &mut v1::EditReport) {
    let kinds = std::mem::take(&mut report.risk_kinds);
    for (kind, text) in kinds.iter().zip(std::mem::take(&mut report.risks)) {
        match RiskKind::parse(kind) {
            Some(RiskKind::Administrators) => report.add_risk(RiskKind::Administrators, text),
            _ => transition.warn(text),
        }
    }
}

/// Whether a new object can take access away from identities that exist.
fn may_restrict(kind: ObjectKind, new: &DynamicMessage) -> bool {
    let denies = || new.transcode_to::<v1::Policy>().unwrap_or_default().rules.iter().any(|rule| rule.deny);
    kind == ObjectKind::Group || (kind == ObjectKind::Policy && denies())
}

fn compare(subject: &Subject, old: &DynamicMessage, new: Option<&DynamicMessage>, report: &mut v1::EditReport) {
    let kind = subject.object.kind;
    let schema = Schema::for_kind(kind);
    let empty = Field::default();
    let before = fields::flatten(old);
    let after = new.map(fields::flatten).unwrap_or_default();
    let paths: BTreeSet<&str> = before.keys().chain(after.keys()).map(String::as_str).collect();
    for path in paths.into_iter().filter(|path| !schema.key.contains(path)) {
        let old_field = before.get(path).unwrap_or(&empty);
        let new_field = after.get(path).unwrap_or(&empty);
        let Some(change) = field_change(&schema, path, old_field, new_field) else { continue };
        let covers_path = |name: &&str| path.strip_prefix(*name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
        let mut restrictions = schema::restrictions(kind).iter().filter(|(_, names)| names.iter().any(covers_path));
        // A wider value that the caller has typed for this field is no mistake. In a replacement it may be a default.
        let is_typed = (subject.is_update || schema.is_partial) && !new_field.items.is_empty();
        // Without a maximum, a login ends with its TTL.
        let old_limit =
            before.get(path).or(before.get("grants.ttl_ms").filter(|_| path == "grants.ttl_ms_max")).unwrap_or(&empty);
        let is_risk = |how: Weakened| !(is_typed && how.only_widens()) && is_weakened(how, old_limit, new_field);
        if new.is_some() && restrictions.any(|(how, _)| is_risk(*how)) {
            let verb = if new_field.items.is_empty() { "dropped" } else { "relaxed" };
            report.add_risk(RiskKind::Restriction, format!("a restriction is {verb}: {}", change.text));
        }
        report.changes.push(change);
    }
    match new {
        Some(new) if kind == ObjectKind::Policy => {
            for (text, kind) in policy_risks(old, new) {
                report.add_risk(kind, text);
            }
        }
        None if schema.is_safeguard => {
            let text = format!("a safeguard is removed: {} {}", report.kind, report.name);
            report.add_risk(RiskKind::Safeguard, text);
        }
        _ => {}
    }
}

/// The key of an entity that the request names by one of its logins, such as an email address.
fn entity_key(states: [&State; 2], key: &ObjectKey) -> Option<ObjectKey> {
    let name = key.get("name");
    if states.iter().any(|state| state.areas().entities.find(false, name).is_some()) {
        return None;
    }
    let id = states[0].find_entity(name).ok()??.entity?;
    let own_name = states[0].areas().entities.entry(id)?.name().to_owned();
    Some(ObjectKey(BTreeMap::from([("name".to_owned(), own_name)])))
}

/// An owner who accepts a link changes no field of the entity.
fn accepted_logins(states: [&State; 2], key: &ObjectKey) -> Option<v1::FieldChange> {
    let [before, after] = states;
    let entities = &after.areas().entities;
    let id = entities.find(false, key.get("name"))?.id;
    let logins = entities.aliases_of(id).flat_map(|(_, alias)| &alias.principals);
    let accepted = logins.filter(|login| before.unowned(login).is_some() && after.unowned(login).is_none());
    let added: Vec<String> = accepted.map(|login| after.label(login)).collect();
    let text = format!("owner: now known for {}", added.join(", "));
    (!added.is_empty()).then(|| v1::FieldChange { field: "owner".to_owned(), removed: Vec::new(), added, text })
}

/// Every write resumes a paused proxy, although no field of the request says so.
fn proxy_resumption(states: [&State; 2], key: &ObjectKey) -> Option<v1::FieldChange> {
    let environment = key.environment()?;
    let name = key.identity()?;
    let [old, new] = states.map(|state| state.areas().proxies.get(&environment, &name));
    let origin = &new?.settings.origin;
    (old?.is_paused && !new?.is_paused).then(|| v1::FieldChange {
        field: "state".to_owned(),
        removed: vec!["paused".to_owned()],
        added: vec![format!("active for {origin}")],
        text: format!("state: resumes the paused proxy, so that calls send the key to {origin}"),
    })
}

fn field_change(schema: &Schema, path: &str, old: &Field, new: &Field) -> Option<v1::FieldChange> {
    let only_in = |field: &Field, other: &Field| -> Vec<String> {
        let others: BTreeSet<&String> = other.items.iter().collect();
        field.items.iter().filter(|item| !others.contains(item)).map(|item| display_value(schema, path, item)).collect()
    };
    let removed = only_in(old, new);
    let added = only_in(new, old);
    let was = removed.join(", ");
    let now = added.join(", ");
    let text = match (removed.is_empty(), added.is_empty(), old.is_list || new.is_list) {
        (true, true, _) => return None,
        (false, true, true) => format!("removed {was}"),
        (false, true, false) => format!("removed (was {was})"),
        (true, false, true) => format!("added {now}"),
        (true, false, false) => format!("set to {now}"),
        (false, false, true) => format!("removed {was}; added {now}"),
        (false, false, false) => format!("changed from {was} to {now}"),
    };
    Some(v1::FieldChange { field: path.to_owned(), removed, added, text: format!("{path}: {text}") })
}

fn display_value(schema: &Schema, path: &str, value: &str) -> String {
    if schema.credentials.contains(&path) {
        return "a hidden value".to_owned();
    }
    // The user, path and query of a URL often contain a credential.
    if let Some(url) = url::Url::parse(value).ok().filter(|url| schema.destinations.contains(&path) && url.has_host()) {
        let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
        return format!("{}://{}{port}/…", url.scheme(), url.host_str().unwrap_or_default());
    }
    let start: String = value.lines().next().unwrap_or_default().chars().take(VALUE_CHARS_MAX).collect();
    if start.len() < value.len() { format!("{start}… ({} bytes)", value.len()) } else { start }
}

fn is_weakened(how: Weakened, old: &Field, new: &Field) -> bool {
    match how {
        Weakened::Cleared => new.items.is_empty(),
        Weakened::Widened => allows_more(&new.items, &old.items),
        Weakened::Narrowed => allows_more(&old.items, &new.items),
        Weakened::Increased => new.number > old.number,
        Weakened::Set => old.items.is_empty(),
        Weakened::Shrunk => old.items.iter().any(|item| !new.items.contains(item)),
        Weakened::Raised => old.number > 0 && (new.number == 0 || new.number > old.number),
        Weakened::Lowered => new.number < old.number,
        Weakened::Becomes(value) => new.items == [value],
    }
}

/// Whether `list` allows something that `other` does not. An empty list allows everything.
fn allows_more(list: &[String], other: &[String]) -> bool {
    let covers = |wide: &String, item: &String| match (networks::parse(wide), networks::parse(item)) {
        (Some(wide), Some(item)) => wide.contains(&item),
        _ => match (AllowRule::parse(wide), AllowRule::parse(item)) {
            (Ok(wide), Ok(item)) => wide.covers(&item),
            _ => glob::is_match(wide, item),
        },
    };
    !other.is_empty() && (list.is_empty() || list.iter().any(|item| !other.iter().any(|wide| covers(wide, item))))
}

/// Deny rules that are gone, and conditions that a new rule for the same paths relaxes.
fn policy_risks(old: &DynamicMessage, new: &DynamicMessage) -> BTreeMap<String, RiskKind> {
    let [old, new] = [old, new].map(|policy| policy.transcode_to::<v1::Policy>().unwrap_or_default().rules);
    let added: Vec<&v1::Rule> = new.iter().filter(|rule| !rule.deny && !old.contains(rule)).collect();
    let mut risks = BTreeMap::new();
    for rule in &old {
        let target = format!("{}:{}", rule.environment, rule.path);
        if rule.deny {
            let successors =
                || new.iter().filter(|other| other.deny && covers(other, rule) && relaxed_conditions(other, rule).is_empty());
            let is_kept = rule.capabilities.iter().all(|word| successors().any(|other| other.capabilities.contains(word)));
            risks.extend(
                (!is_kept).then(|| (format!("a restriction is dropped: the deny rule for {target}"), RiskKind::DenyRule)),
            );
            continue;
        }
        let overlapping = added.iter().filter(|other| covers(other, rule) || covers(rule, other));
        let overlapping = overlapping.filter(|other| rule.capabilities.iter().any(|word| other.capabilities.contains(word)));
        let names = overlapping.flat_map(|other| relaxed_conditions(rule, other));
        let texts = names.map(|name| format!("a restriction is relaxed: the condition {name} of the rule for {target}"));
        risks.extend(texts.map(|text| (text, RiskKind::Restriction)));
    }
    risks
}

fn covers(wide: &v1::Rule, narrow: &v1::Rule) -> bool {
    (wide.environment == "*" || wide.environment == narrow.environment) && glob::is_match(&wide.path, &narrow.path)
}

/// The conditions of `old` that need not hold where `new` applies.
fn relaxed_conditions(old: &v1::Rule, new: &v1::Rule) -> Vec<&'static str> {
    let [old, new] = [old, new].map(|rule| rule.conditions.clone().unwrap_or_default());
    let all = [
        ("mfa", old.mfa && !new.mfa),
        ("address", allows_more(&new.addresses, &old.addresses)),
        ("hours", !old.hours.is_empty() && old.hours != new.hours),
        ("token-age", old.token_age_ms_max > 0 && !(1..=old.token_age_ms_max).contains(&new.token_age_ms_max)),
    ];
    all.into_iter().filter_map(|(name, is_relaxed)| is_relaxed.then_some(name)).collect()
}
