//! What is decided together with each read: rate limits, the limit on distinct secrets, and canaries.
//!
//! All of it looks at the records of reads, which every API writes before it reveals a value. The counts are on the log, so concurrent
//! requests and a new leader cannot exceed a limit.

use proto_time::duration::single_unit;

use super::{response, to_event};
use crate::areas::protection::{Action, Finding, Measure, ProtectionEvent, Rule, RuleKind, measure_path};
use crate::decide::Context;
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretId, Stamp};
use crate::rejection::{Access, Reason, Rejection};
use crate::state::State;
use crate::token::Token;

const MINUTE_MS: u64 = 60 * 1000;

/// What one request may still read.
pub(in crate::decide) struct ReadBudget<'a> {
    state: &'a State,
    token: &'a Token,
    now: Stamp,
    /// The limit on distinct secrets, if it applies.
    limit: Option<&'a Rule>,
    /// The secrets that this request adds to the count.
    added: Vec<SecretId>,
    /// The rate limit, if one applies, with the start of its minute and the reads in it.
    rate: Option<(&'a Measure, Stamp, u32)>,
}

impl<'a> ReadBudget<'a> {
    pub(in crate::decide) fn new(state: &'a State, token: &'a Token, now: Stamp) -> ReadBudget<'a> {
        let protection = Some(&state.areas.protection).filter(|protection| !protection.is_idle() && !state.is_break_glass(token));
        let limit = protection.map(|protection| protection.rule(RuleKind::DistinctSecrets)).filter(|rule| rule.enabled);
        let rate = protection.and_then(|protection| protection.measure_against(&token.principal, Action::RateLimit, now)).map(
            |measure| {
                let (begins, reads) = if now < measure.minute.0.plus_ms(MINUTE_MS) { measure.minute } else { (now, 0) };
                (&**measure, begins, reads)
            },
        );
        ReadBudget { state, token, now, limit, added: Vec::new(), rate }
    }

    /// Accounts for an event if it discloses or promotes a value.
    pub(in crate::decide) fn charge(&mut self, event: &Event) -> Result<(), Rejection> {
        let Some((environment, path, secret, _)) = event.released() else { return Ok(()) };
        let protection = &self.state.areas.protection;
        let who = self.token.principal.as_str();
        let access = |capability: &str| Access {
            principal: who.to_owned(),
            capability: capability.to_owned(),
            subject: path.to_string(),
            environment: environment.to_string(),
        };
        // Deny forwarding a canary outright: a route would keep exporting the rest of its folder even after a measure has stopped
        // its author.
        if matches!(event, Event::SecretForwarded { .. })
            && trips_canary(self.state, who, secret, environment.as_str(), path.as_str(), self.now)
            && !protection.rule(RuleKind::Canary).actions.is_empty()
            && !self.state.is_break_glass(self.token)
        {
            return Err(Reason::CanaryForwarded { access: access("forward"), detail: String::new() }.into());
        }
        if let Some((measure, begins, _)) = self.rate.filter(|(measure, _, reads)| *reads >= measure.reads_per_minute) {
            let what =
                format!("{who} is limited to {} reads a minute by protective measure {}", measure.reads_per_minute, measure.id);
            let retry_ms = begins.plus_ms(MINUTE_MS).min(measure.ends).as_ms().saturating_sub(self.now.as_ms()) + 1;
            return Err(Rejection::Throttled { what, retry_ms });
        }
        if let Some(rule) = self.limit
            && !protection.counts().contains(who, secret, self.now)
            && !self.added.contains(&secret)
            && !protection.is_silenced(rule.kind, who, environment.as_str(), path.as_str(), self.now)
        {
            if protection.counts().has_reached(who, (rule.threshold as usize).saturating_sub(self.added.len()), self.now) {
                let window = single_unit(rule.window_ms);
                let detail = format!(" ({} in {window}); an administrator can raise it or exempt {who}", rule.threshold);
                return Err(Reason::ReadLimit { access: access("read"), detail }.into());
            }
            self.added.push(secret);
        }
        if let Some((_, _, reads)) = &mut self.rate {
            *reads += 1;
        }
        Ok(())
    }

    /// The records of the reads that were charged.
    pub(in crate::decide) fn records(self) -> impl Iterator<Item = Event> {
        let rate = self.rate.filter(|(measure, begins, reads)| *reads > 0 && measure.minute != (*begins, *reads));
        let reads = rate.map(|(measure, begins, reads)| ProtectionEvent::ReadsCounted {
            subject: measure_path(measure.id),
            id: measure.id,
            begins,
            reads,
        });
        let secrets = self.limit.filter(|_| !self.added.is_empty()).map(|rule| ProtectionEvent::SecretsCounted {
            principal: self.token.principal.clone(),
            secrets: self.added,
            ends: self.now.plus_ms(rule.window_ms),
        });
        reads.into_iter().chain(secrets).map(to_event)
    }
}

/// What protection records in addition to `events`, which the holder of this valid token caused.
pub(crate) fn accompanying_records(state: &State, context: &Context, token: &Token, events: &[Event]) -> Vec<Event> {
    if state.areas.protection.is_idle() {
        return Vec::new();
    }
    let mut budget = ReadBudget::new(state, token, context.stamp);
    for event in events {
        // Only a refusal by a value rule can record a read beyond the budget, and it reveals no value.
        let _ = budget.charge(event);
    }
    let mut records: Vec<_> = budget.records().collect();
    for finding in
        [canary_read(state, context, token, events), limit_reached(state, context, token, events)].into_iter().flatten()
    {
        let first = state.revision.0 + 1 + (events.len() + records.len()) as u64;
        records.extend(response::finding_records(state, context.stamp, first, finding));
    }
    records
}

fn trips_canary(state: &State, who: &str, secret: SecretId, environment: &str, path: &str, now: Stamp) -> bool {
    let protection = &state.areas.protection;
    protection.is_canary(secret)
        && protection.rule(RuleKind::Canary).enabled
        && !protection.is_silenced(RuleKind::Canary, who, environment, path, now)
}

fn canary_read(state: &State, context: &Context, token: &Token, events: &[Event]) -> Option<Finding> {
    let who = token.principal.as_str();
    let mut reads = events.iter().enumerate().filter_map(|(index, event)| {
        if let Event::Refused { rejection, .. } = event {
            let Reason::CanaryForwarded { access, .. } = rejection.reason()? else { return None };
            return Some((index, access.environment, access.subject));
        }
        let used = event.used().map(|used| (&used.environment, &used.path, used.secret, used.version));
        let (environment, path, secret, _) = event.released().or(used)?;
        trips_canary(state, who, secret, environment.as_str(), path.as_str(), context.stamp)
            .then(|| (index, environment.to_string(), path.to_string()))
    });
    let (index, environment, path) = reads.next()?;
    let environment = environment.as_str();
    let path = path.as_str();
    let from = context.address.map_or_else(|| "an unknown address".to_owned(), |address| address.to_string());
    let others = match reads.count() {
        0 => String::new(),
        count => format!(". The same request read {count} more canaries"),
    };
    let name = format!("{environment}:{path}");
    let (verb, what) = match &events[index] {
        Event::SecretForwarded { destination, .. } => {
            ("forwarded", format!("{who} sent the canary {name} to {destination}, from {from}"))
        }
        Event::SecretCompared { .. } => ("promoted", format!("{who} promoted the canary {name}, from {from}")),
        Event::Refused { .. } => {
            ("tried to forward", format!("{who} was denied sending the canary {name} elsewhere, from {from}"))
        }
        event if event.used().is_some() => ("used", Finding::canary_use_text(who, environment, path, &from)),
        _ => ("read", Finding::canary_text(who, environment, path, &from)),
    };
    let subject = format!("{who} {verb} {name}");
    let text = format!("{what} (token {}){others}", token.accessor);
    Some(Finding { subject, text, ..finding(RuleKind::Canary, state, context, token, index, environment) })
}

fn limit_reached(state: &State, context: &Context, token: &Token, events: &[Event]) -> Option<Finding> {
    let rule = state.areas.protection.rule(RuleKind::DistinctSecrets);
    events.iter().enumerate().find_map(|(index, event)| {
        let Event::Refused { rejection, .. } = event else { return None };
        let Reason::ReadLimit { access, .. } = rejection.reason()? else { return None };
        let environment = access.environment.as_str();
        Some(Finding {
            text: Finding::limit_text(token.principal.as_str(), environment, rule),
            ..finding(rule.kind, state, context, token, index, environment)
        })
    })
}

/// A finding at one event of this decision, without its text.
fn finding(rule: RuleKind, state: &State, context: &Context, token: &Token, index: usize, environment: &str) -> Finding {
    Finding {
        rule,
        record: state.revision.0 + 1 + index as u64,
        at: context.stamp,
        subject: token.principal.to_string(),
        text: String::new(),
        principal: (!state.is_break_glass(token)).then(|| token.principal.clone()),
        environment: EnvironmentName::parse(environment).ok(),
        counts_replicas: false,
    }
}
