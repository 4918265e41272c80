//! Compares an object before and after an edit.

use super::fields::{self, Field};
use super::schema::{self, Schema, Weakened};
use node_services::api::objects::{ObjectCatalog, ObjectKey};
use node_services::request::{ServiceContext, Transition};
use prost_reflect::DynamicMessage;
use proto::edits::{ObjectKind, ObjectMethods};
use proto::v1;
use std::collections::BTreeSet;

/// Longer values, such as certificates and key sets, are cut.
const VALUE_CHARS_MAX: usize = 200;

pub(super) fn describe(
    services: &ServiceContext,
    catalog: ObjectCatalog,
    (object, key): (&ObjectMethods, &ObjectKey),
    transition: &Transition,
) -> v1::EditReport {
    let (schema, states) = (Schema::of(object.kind), [transition.before(), transition.after()]);
    let [old, new] = states.map(|state| (catalog.find)(services, state, object.kind, key).and_then(fields::decode));
    let action = match (&old, &new) {
        (None, Some(_)) => "create",
        (Some(_), None) => "delete",
        _ if object.kind == ObjectKind::Token => "delete",
        _ => "update",
    };
    let mut report =
        v1::EditReport { kind: object.word.to_owned(), name: schema.name(key), action: action.to_owned(), ..Default::default() };
    if let Some(old) = &old {
        compare(object.kind, old, new.as_ref(), &mut report);
    }
    if schema.changes_access {
        (catalog.report_access)(transition, &mut report);
        report.revoked_tokens = states[0].token_count().saturating_sub(states[1].token_count()) as u64;
    }
    if !report.risks.is_empty() {
        report.confirmation = blake3::hash(report.risks.join("\n").as_bytes()).to_hex()[..16].to_owned();
    }
    report
}

fn compare(kind: ObjectKind, old: &DynamicMessage, new: Option<&DynamicMessage>, report: &mut v1::EditReport) {
    let (schema, empty) = (Schema::of(kind), Field::default());
    let (before, after) = (fields::flatten(old), new.map(fields::flatten).unwrap_or_default());
    let paths: BTreeSet<&str> = before.keys().chain(after.keys()).map(String::as_str).collect();
    for path in paths.into_iter().filter(|path| !schema.key.contains(path)) {
        let values = (before.get(path).unwrap_or(&empty), after.get(path).unwrap_or(&empty));
        let Some(change) = field_change(&schema, path, values) else { continue };
        let is_about = |name: &&str| path.strip_prefix(*name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
        let mut own = schema::restrictions(kind).iter().filter(|(_, names)| names.iter().any(is_about));
        if new.is_some() && own.any(|(how, _)| is_weakened(*how, values)) {
            let verb = if values.1.items.is_empty() { "dropped" } else { "relaxed" };
            report.risks.push(format!("a restriction is {verb}: {}", change.text));
        }
        report.changes.push(change);
    }
    match new {
        Some(new) if kind == ObjectKind::Policy => report.risks.extend(dropped_from_policy(old, new)),
        None if schema.is_safeguard => report.risks.push(format!("the restrictions of {} are dropped", report.name)),
        _ => {}
    }
}

fn field_change(schema: &Schema, path: &str, (old, new): (&Field, &Field)) -> Option<v1::FieldChange> {
    let only_in = |one: &Field, other: &Field| -> Vec<String> {
        let others: BTreeSet<&String> = other.items.iter().collect();
        one.items.iter().filter(|item| !others.contains(item)).map(|item| shown(schema, path, item)).collect()
    };
    let (removed, added) = (only_in(old, new), only_in(new, old));
    let (was, now) = (removed.join(", "), added.join(", "));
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

fn shown(schema: &Schema, path: &str, value: &str) -> String {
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

fn is_weakened(how: Weakened, (old, new): (&Field, &Field)) -> bool {
    match how {
        Weakened::Cleared => new.items.is_empty(),
        Weakened::Set => old.items.is_empty(),
        Weakened::Shrunk => old.items.iter().any(|item| !new.items.contains(item)),
        Weakened::Raised => old.number > 0 && (new.number == 0 || new.number > old.number),
        Weakened::Lowered => new.number < old.number,
        Weakened::Becomes(value) => new.items == [value],
    }
}

/// Deny rules that are gone, and conditions that a new rule for the same paths lacks.
fn dropped_from_policy(old: &DynamicMessage, new: &DynamicMessage) -> Vec<String> {
    let [old, new] = [old, new].map(|policy| policy.transcode_to::<v1::Policy>().unwrap_or_default().rules);
    let added: Vec<&v1::Rule> = new.iter().filter(|rule| !old.contains(rule)).collect();
    let mut risks = Vec::new();
    for rule in old.iter().filter(|rule| !new.contains(rule)) {
        let target = format!("{}:{}", rule.environment, rule.path);
        let successors =
            added.iter().filter(|other| other.deny == rule.deny && (covers(other, rule) || (!rule.deny && covers(rule, other))));
        if rule.deny {
            let is_kept = |other: &&v1::Rule| {
                rule.capabilities.iter().all(|word| other.capabilities.contains(word))
                    && (conditions(other).is_empty() || other.conditions == rule.conditions)
            };
            risks.extend(
                (!successors.clone().any(is_kept)).then(|| format!("a restriction is dropped: the deny rule for {target}")),
            );
            continue;
        }
        let successors = successors.filter(|other| rule.capabilities.iter().any(|word| other.capabilities.contains(word)));
        let dropped =
            conditions(rule).into_iter().filter(|name| successors.clone().any(|other| !conditions(other).contains(name)));
        risks.extend(dropped.map(|name| format!("a restriction is dropped: the condition {name} of the rule for {target}")));
    }
    risks
}

fn covers(wide: &v1::Rule, narrow: &v1::Rule) -> bool {
    (wide.environment == "*" || wide.environment == narrow.environment) && node_domain::glob::fits(&wide.path, &narrow.path)
}

fn conditions(rule: &v1::Rule) -> Vec<&'static str> {
    let v1::Conditions { addresses, hours, mfa, token_age_ms_max } = rule.conditions.clone().unwrap_or_default();
    let all =
        [("mfa", mfa), ("address", !addresses.is_empty()), ("hours", !hours.is_empty()), ("token-age", token_age_ms_max > 0)];
    all.into_iter().filter_map(|(name, is_set)| is_set.then_some(name)).collect()
}
