//! Builds alert events, and detects violations, bursts of denials and new client addresses as requests are decided.

use super::isolation::is_stray_access;
use crate::decide::Context;
use crate::decide::areas::{credentials, people};
use crate::decide::characters::is_hidden;
use crate::event::Event;
use crate::guard::{AlertFacts, AlertKind, AlertMessage, GuardEvent, Severity};
use crate::identity::LoginSource;
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::{Access, Reason, Rejection};
use crate::state::State;
use crate::token::Token;
use std::collections::HashMap;

/// Builds the event that raises an alert. Alerts with the same kind and `subject` within ten minutes are merged and counted.
/// Returns `None` if the count has reached its limit and the severity is no higher.
#[must_use]
pub fn alert(
    state: &State,
    kind: AlertKind,
    severity: Severity,
    subject: &str,
    message: impl Into<AlertMessage>,
) -> Option<Event> {
    let subject = limits::truncate(printable(subject), limits::ALERT_SUBJECT_BYTES_MAX);
    let repeated = state.guard.outbox.find_duplicate(kind, &subject, state.stamp);
    if repeated.is_some_and(|alert| alert.count >= limits::ALERT_COUNT_MAX && alert.severity >= severity) {
        return None;
    }
    let AlertMessage { text, mut facts } = message.into();
    let text = limits::truncate(printable(&text), limits::ALERT_TEXT_BYTES_MAX);
    if facts == AlertFacts::default() || !state.has_typed_facts() {
        return Some(Event::Guard(GuardEvent::AlertRaised { kind, severity, subject, text }));
    }
    facts.secrets.truncate(limits::ALERT_SECRETS_MAX);
    Some(Event::Guard(GuardEvent::AlertRaisedWithFacts { kind, severity, subject, text, facts: Box::new(facts) }))
}

/// Notifies the approvers of a new request. `noun` is the CLI subcommand for this kind of request, and `summary` says what is
/// requested. The reason comes last, so that truncating a long text does not cut off the commands.
pub(crate) fn approval_request(
    state: &State,
    noun: &str,
    id: u64,
    requester: &PrincipalName,
    summary: &str,
    reason: &str,
) -> Option<Event> {
    let requester = state.label(requester);
    let reason = if reason.is_empty() { String::new() } else { format!(" Reason: {reason}") };
    let text = format!(
        "{requester} requests approval: {summary}. Review it with `holdfast {noun} get {id}`, then run \
         `holdfast {noun} approve {id}`.{reason}"
    );
    alert(state, AlertKind::Approval, Severity::Note, &format!("{noun} {id}"), text)
}

/// Tells the requester what became of a request. `outcome` is its new state, such as `rejected`.
pub(crate) fn approval_outcome(
    state: &State,
    noun: &str,
    id: u64,
    requester: &PrincipalName,
    outcome: &str,
    by: Option<&PrincipalName>,
    reason: &str,
) -> Option<Event> {
    if by == Some(requester) {
        return None;
    }
    let what = by.map_or_else(|| format!("has {outcome}"), |by| format!("was {outcome} by {}", state.label(by)));
    let reason = if reason.is_empty() { String::new() } else { format!(" Reason: {reason}") };
    let text = format!("Request {id} of {} {what}. See `holdfast {noun} get {id}`.{reason}", state.label(requester));
    alert(state, AlertKind::ApprovalOutcome, Severity::Note, &format!("{noun} {id} {outcome}"), text)
}

/// Alerts quote what users typed, and are read in mail and terminals. Hidden characters are escaped.
pub(crate) fn printable(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for character in text.chars() {
        if is_hidden(character) { safe.extend(character.escape_default()) } else { safe.push(character) }
    }
    safe
}

/// The denials of the last minute. They are kept in the leader's memory, and lost on a change of leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentDenials {
    /// The window's start, the count, and whether a write was counted; keyed by principal, or by address if there was no valid
    /// token. Invariant: bounded.
    denials: HashMap<String, (Stamp, u32, bool)>,
}

impl RecentDenials {
    /// Counts a denial, and returns `true` if it reaches the burst threshold. Writes count once, because an import sends one for
    /// each key.
    fn record(&mut self, who: &str, now: Stamp, is_write: bool) -> bool {
        let expired = |since: Stamp| now >= since.plus_ms(limits::BURST_WINDOW_MS);
        if self.denials.len() >= limits::BURST_PRINCIPALS_MAX && !self.denials.contains_key(who) {
            self.denials.retain(|_, (since, ..)| !expired(*since));
            if self.denials.len() >= limits::BURST_PRINCIPALS_MAX {
                self.denials.clear();
            }
        }
        let (since, denied, has_write) = self.denials.entry(who.to_owned()).or_insert((now, 0, false));
        if expired(*since) {
            *since = now;
            *denied = 0;
            *has_write = false;
        }
        if is_write && std::mem::replace(has_write, true) {
            return false;
        }
        *denied = denied.saturating_add(1);
        *denied == limits::BURST_DENIALS
    }
}

/// Returns the alerts and records that accompany a decision's events. Cheap if nothing was rejected and the address is known.
pub(crate) fn follow_up_events(
    state: &State,
    context: &Context,
    token: Option<&Token>,
    recent: &mut RecentDenials,
    events: &[Event],
) -> Vec<Event> {
    let mut added = Vec::new();
    let mut denied = None;
    for event in events {
        added.extend(super::event_alerts::alert_for(state, context, token, event));
        if let (Event::Identity(event), Some(token)) = (event, token) {
            added.extend(credentials::accompanying_records(state, token, event, context.stamp));
            added.extend(people::role_record(state, event, context.stamp));
        }
        if let Some(token) = token {
            added.extend(people::provider_records(state, token, event, context.stamp));
        }
        let Event::Refused { operation, rejection, .. } = event else { continue };
        denied = denied.or(rejection.is_denial().then_some(*operation));
        let raised = rejection_alert(state, context.stamp, token, *operation, rejection);
        added.extend(raised.filter(|raised| !added.iter().any(|earlier| is_same_alert(earlier, raised))));
    }
    if let Some(operation) = denied {
        added.extend(burst_alert(state, context, token, recent, operation));
    }
    if let (Some(token), Some(address)) = (token, context.address) {
        added.extend(new_address_events(state, &token.principal, address, context.stamp));
    }
    added
}

/// A message often repeats within one decision: one alert is enough.
fn is_same_alert(one: &Event, other: &Event) -> bool {
    matches!((one, other), (Event::Guard(one), Event::Guard(other)) if one.alert_key().is_some_and(|key| Some(key) == other.alert_key()))
}

fn rejection_alert(
    state: &State,
    now: Stamp,
    token: Option<&Token>,
    operation: Operation,
    rejection: &Rejection,
) -> Option<Event> {
    let throttled = |what: &str| {
        let who = token.map_or("an unauthenticated client", |token| token.principal.as_str());
        alert(state, AlertKind::Throttled, Severity::Warning, who, what.to_owned())
    };
    match (rejection.reason(), rejection.unrecorded()) {
        (Some(Reason::NoAccess { principal, subject, environment, .. }), _) => {
            let topic = format!("{principal} in {environment}");
            let text = format!("{principal} tried to access {subject} in {environment}, an environment that it has no access to");
            let earlier = state.guard.outbox.find_duplicate(AlertKind::Violation, &topic, now);
            let is_persistent = earlier.is_some_and(|alert| alert.count + 1 >= u64::from(limits::BURST_DENIALS));
            let is_mistake = is_likely_mistake(state, token, operation);
            let is_recent = earlier.is_some_and(|alert| now < alert.last.plus_ms(limits::BURST_WINDOW_MS / 2));
            if is_mistake && operation == Operation::SecretPut && is_recent {
                // Count a quick series of writes, such as an import, as one attempt. Writes that continue for minutes are still
                // counted repeatedly.
                return None;
            }
            let severity = if is_mistake && !is_persistent { Severity::Warning } else { Severity::Critical };
            alert(state, AlertKind::Violation, severity, &topic, text)
        }
        _ if uses_values(operation) && token.is_some_and(|token| is_stray_access(state, token, rejection)) => {
            let Access { principal, capability, subject, environment, .. } = rejection.denied_access()?;
            // Use a separate subject, so that these denials do not add to the count that makes a violation alert critical.
            let text =
                format!("{principal} tried to {capability} {subject} in {environment}, where it may {capability} no values");
            alert(state, AlertKind::Violation, Severity::Warning, &format!("{principal} on values in {environment}"), text)
        }
        (Some(Reason::RateLimit { detail, .. }), _) => throttled(&detail),
        (Some(Reason::PasswordOverload { .. }), _) => throttled("this node is checking too many passwords at once"),
        (_, Rejection::Throttled { what, .. }) => throttled(what),
        (_, Rejection::AgainstRule { path, environment, rule, .. }) => {
            let who = token.map_or("somebody", |token| token.principal.as_str());
            let text = format!("{who} tried to put a value at {environment}:{path} that rule {rule} refuses");
            alert(state, AlertKind::Governance, Severity::Warning, &format!("{who}: rule {rule}"), text)
        }
        _ => None,
    }
}

/// Whether the operation reads, writes or removes the value of a secret.
fn uses_values(operation: Operation) -> bool {
    use Operation as O;
    let is_write = matches!(operation, O::SecretPut | O::SecretPatch | O::SecretRollback | O::SecretTransact);
    is_write || matches!(operation, O::SecretRead | O::SecretCopy | O::SecretMove | O::SecretDelete | O::SecretDestroy)
}

/// Whether a violation is probably harmless: people mistype environments, and a listing reveals no value. Any other request by a
/// program suggests a misconfiguration or a stolen token.
fn is_likely_mistake(state: &State, token: Option<&Token>, operation: Operation) -> bool {
    match token.and_then(|token| state.identity.login_source(&token.principal)) {
        Some(LoginSource::User(_)) => true,
        Some(LoginSource::Issuer(issuer)) if state.identifies_people(issuer) => true,
        _ => operation == Operation::SecretList,
    }
}

fn burst_alert(
    state: &State,
    context: &Context,
    token: Option<&Token>,
    recent: &mut RecentDenials,
    operation: Operation,
) -> Option<Event> {
    let who = match (token, context.address) {
        (Some(token), _) => token.principal.to_string(),
        (None, Some(address)) => format!("address {address}"),
        (None, None) => "an unauthenticated client".to_owned(),
    };
    if !recent.record(&who, context.stamp, token.is_some() && operation == Operation::SecretPut) {
        return None;
    }
    let text = format!("{who} was denied {} times or more within a minute", limits::BURST_DENIALS);
    alert(state, AlertKind::Refusals, Severity::Warning, &who, text)
}

/// Records a principal's new address, and raises an alert unless it is the principal's first.
fn new_address_events(state: &State, principal: &PrincipalName, address: std::net::IpAddr, now: Stamp) -> Vec<Event> {
    let known = state.guard.addresses.get(principal);
    if known.is_some_and(|known| !known.is_new(address, now)) {
        return Vec::new();
    }
    let mut events = vec![Event::Guard(GuardEvent::AddressSeen { principal: principal.clone(), address })];
    if known.is_some() {
        let text = format!("{principal} connected from {address} for the first time");
        events.extend(alert(state, AlertKind::NewAddress, Severity::Note, principal.as_str(), text));
    }
    events
}
