//! The rules of recorded access reviews.

use crate::areas::credentials::NoRequest;
use crate::areas::offboarding::{ItemKind, OffboardingEvent};
use crate::areas::reviews::{
    PATH, RETAINED_DECISIONS_MAX, REVIEW_DECISIONS_MAX, REVIEW_NAMES_MAX, REVIEW_REMOVALS_MAX, REVIEWS_MAX, Review,
    ReviewOutcome, ReviewSubject, ReviewsCommand, ReviewsEvent, SubjectKind,
};
use crate::areas::{AreaEvent, Described};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{IdentityCommand, LoginSource};
use crate::ids::PrincipalName;
use crate::limits;
use crate::operation::Operation;
use crate::rejection::{Rejection, SYSTEM};
use crate::review::{EntryState, ReviewProgress};
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeMap;
use std::sync::Arc;

type Events = Result<Vec<Event>, Rejection>;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &ReviewsCommand) -> DecideResult {
    let (operation, _, subject) = command.describe();
    ctx.permit_system(super::required_capability(operation)?, PATH)?;
    let events = match command {
        ReviewsCommand::Read => vec![Event::Observed { operation, environment: None, subject }],
        ReviewsCommand::Start => start(ctx.state)?,
        ReviewsCommand::Decide { id, keep, remove, reason } => decide_names(ctx, *id, keep, remove, reason)?,
        ReviewsCommand::DecideWithGroups { id, groups, keep, remove, reason } => {
            let members =
                members_to_keep(ctx, open_review(ctx.state, *id)?, groups, &[keep.as_slice(), remove.as_slice()].concat())?;
            let keep = [keep.as_slice(), members.as_slice()].concat();
            if keep.is_empty() && remove.is_empty() {
                // Groups overlap, so it is no error that all members are decided already.
                vec![Event::Observed { operation: Operation::AccessReviewRead, environment: None, subject }]
            } else {
                decide_names(ctx, *id, &keep, remove, reason)?
            }
        }
        ReviewsCommand::Finish { id } => finish(ctx, open_review(ctx.state, *id)?)?,
    };
    Ok((events, CommandReply::Done))
}

pub(super) fn system_command(_state: &State, _context: &Context, system_command: &NoRequest) -> DecideResult {
    match *system_command {}
}

fn start(state: &State) -> Events {
    let reviews = &state.areas.reviews;
    let newest = reviews.all().next_back();
    if let Some(open) = newest.filter(|review| review.completion.is_none()) {
        return Err(conflict(open, "still open", "finished"));
    }
    let mut retained = 0;
    let mut dropped = Vec::new();
    for (newer, review) in reviews.all().rev().enumerate() {
        retained += reviews.decisions_after(review.id, None).count();
        dropped.extend((newer + 1 >= REVIEWS_MAX || retained > RETAINED_DECISIONS_MAX).then_some(review.id));
    }
    Ok(vec![to_event(ReviewsEvent::Started { id: newest.map_or(1, |review| review.id + 1), dropped })])
}

fn decide_names(ctx: &RequestContext<'_>, id: u64, keep: &[PrincipalName], remove: &[PrincipalName], reason: &str) -> Events {
    check_limits(ctx.state, keep, remove, reason)?;
    let id = open_review(ctx.state, id)?.id;
    record_decisions(ctx, id, subjects(ctx, keep, remove)?, reason.trim())
}

/// The pending members whom the caller may keep, as many as fit beside those that the request names. If it would decide nothing
/// else, a member whom the caller may not review is a denial.
fn members_to_keep(
    ctx: &RequestContext<'_>,
    review: &Review,
    groups: &[String],
    named: &[PrincipalName],
) -> Result<Vec<PrincipalName>, Rejection> {
    let entries = ctx.state.review_entries_of_groups(review, groups, ctx.context.stamp)?;
    let pending = entries.into_iter().filter(|entry| entry.state == EntryState::Pending).map(|entry| entry.subject);
    let mut members = Vec::new();
    let mut first_denial = None;
    for subject in pending.filter(|subject| !named.iter().any(|login| subject.logins.contains(login))) {
        if members.len() + named.len() >= REVIEW_NAMES_MAX {
            break;
        }
        match ctx.why_not_reviewer(&subject, ReviewOutcome::Keep) {
            Some(why) => first_denial = first_denial.or_else(|| Some(denial(ctx, ctx.state.label(&subject.name), why))),
            None => members.push(subject.name),
        }
    }
    match first_denial {
        Some(rejection) if members.is_empty() && named.is_empty() => Err(rejection),
        _ => Ok(members),
    }
}

impl State {
    /// Why the holder of this token cannot keep a subject in a review. `None` if they can.
    #[must_use]
    pub fn why_not_kept_by(&self, token: &Token, subject: &ReviewSubject) -> Option<String> {
        let context = Context::at(self.stamp());
        let token = Arc::new(token.clone());
        RequestContext { state: self, context: &context, token: &token }.why_not_reviewer(subject, ReviewOutcome::Keep)
    }
}

fn denial(ctx: &RequestContext<'_>, subject: String, why: String) -> Rejection {
    let principal = ctx.token.principal.to_string();
    Rejection::Denied { principal, capability: "review".into(), subject, environment: SYSTEM.into(), why }
}

fn check_limits(state: &State, keep: &[PrincipalName], remove: &[PrincipalName], reason: &str) -> Result<(), Rejection> {
    let count = keep.len() + remove.len();
    if count == 0 {
        return Err(Rejection::invalid("name at least one person or machine to keep or to remove"));
    }
    if reason.len() > limits::TEXT_BYTES_MAX || reason.contains(char::is_control) {
        return Err(Rejection::invalid(format!("give the reason in one line of at most {} bytes", limits::TEXT_BYTES_MAX)));
    }
    if count > REVIEW_NAMES_MAX || remove.len() > REVIEW_REMOVALS_MAX {
        return Err(Rejection::Limit(format!(
            "one request can decide on {REVIEW_NAMES_MAX} names, and remove {REVIEW_REMOVALS_MAX}: split it"
        )));
    }
    if state.areas.reviews.decision_count() + count > REVIEW_DECISIONS_MAX {
        return Err(Rejection::Limit(format!("the limit of {REVIEW_DECISIONS_MAX} decisions in access reviews is reached")));
    }
    Ok(())
}

/// Finds each subject once, and checks that the caller may review them.
fn subjects(
    ctx: &RequestContext<'_>,
    keep: &[PrincipalName],
    remove: &[PrincipalName],
) -> Result<Vec<(ReviewSubject, ReviewOutcome)>, Rejection> {
    let kept = keep.iter().map(|login| (login, ReviewOutcome::Keep));
    let mut found = BTreeMap::new();
    for (login, outcome) in kept.chain(remove.iter().map(|login| (login, ReviewOutcome::Remove))) {
        let label = ctx.state.label(login);
        let Some(subject) = ctx.state.review_subject(login, ctx.context.stamp) else {
            return Err(Rejection::invalid(format!("{label} is not a person, machine or token holder who has access")));
        };
        if let Some(why) = ctx.why_not_reviewer(&subject, outcome) {
            return Err(denial(ctx, label, why));
        }
        if found.insert(subject.name.clone(), (subject, outcome)).is_some_and(|(_, earlier)| earlier != outcome) {
            return Err(Rejection::invalid(format!("{label} cannot be both kept and removed")));
        }
    }
    Ok(found.into_values().collect())
}

fn record_decisions(ctx: &RequestContext<'_>, id: u64, subjects: Vec<(ReviewSubject, ReviewOutcome)>, reason: &str) -> Events {
    let mut events = Vec::new();
    let mut removed = Vec::new();
    for (subject, outcome) in subjects {
        removed.extend((outcome == ReviewOutcome::Remove).then(|| subject.clone()));
        let has_invited_reviewer = ctx.was_invited_by(&subject);
        let subject = Box::new(subject);
        events.push(to_event(ReviewsEvent::Decided { id, subject, outcome, reason: reason.to_owned(), has_invited_reviewer }));
    }
    // Each removal sees the effects of the earlier ones.
    let mut state = ctx.state.clone();
    for subject in &removed {
        check_may_remove(ctx, subject)?;
        let mut append = |state: &mut State, more: Vec<Event>| {
            state.fold_events(&more, ctx.context.stamp, &ctx.token.principal).map(|()| events.extend(more))
        };
        let disabled = disable(&RequestContext { state: &state, ..*ctx }, id, subject)?;
        append(&mut state, disabled)?;
        // A token can outlive its login, or never have had one.
        let holders = subject.logins.iter().filter(|login| state.has_tokens(login));
        let revoked = holders.map(|login| OffboardingEvent::TokensRevoked { principal: login.clone() });
        let revoked = revoked.map(|event| Event::Area(AreaEvent::Offboarding(event))).collect();
        append(&mut state, revoked)?;
    }
    Ok(events)
}

/// A removal needs the permissions that offboarding needs for the same logins and tokens.
fn check_may_remove(ctx: &RequestContext<'_>, subject: &ReviewSubject) -> Result<(), Rejection> {
    let person = ctx.state.leaver(&subject.name);
    let kinds = [ItemKind::User, ItemKind::Entity, ItemKind::Login, ItemKind::Tokens];
    let mut items = kinds.into_iter().flat_map(|kind| ctx.state.items_of_kind(&person, kind));
    items.try_for_each(|item| ctx.state.authorize_item(&ctx.access(), &item))
}

/// The events that stop a subject from logging in. A machine is deleted, unless its entity has other logins to disable.
fn disable(ctx: &RequestContext<'_>, id: u64, subject: &ReviewSubject) -> Events {
    let state = ctx.state;
    if subject.kind == SubjectKind::Person || subject.logins.len() > 1 {
        let cause = format!("{} removed them in access review {id}", state.label(&ctx.token.principal));
        return state.departure_events(ctx.context, &state.leaver(&subject.name), &cause);
    }
    match state.identity.login_source(&subject.name) {
        Some(LoginSource::Machine(machine)) if subject.kind == SubjectKind::Machine => {
            Ok(ctx.decide_identity(IdentityCommand::DeleteMachine { name: machine.name.clone() })?.0)
        }
        _ => Ok(Vec::new()),
    }
}

/// The one verdict on whether a review is complete. Reports rely on the record that it writes.
fn finish(ctx: &RequestContext<'_>, review: &Review) -> Events {
    match ctx.state.review_progress(review, ctx.context.stamp) {
        ReviewProgress { pending: 0, removing: 0, kept, removed } if kept + removed > 0 => {
            Ok(vec![to_event(ReviewsEvent::Finished { id: review.id, kept, removed })])
        }
        ReviewProgress { pending: 0, removing: 0, .. } => Err(conflict(review, "empty", "decided")),
        ReviewProgress { pending, removing, .. } => {
            let found = format!("incomplete (pending: {pending}; removed, but with a working credential: {removing})");
            Err(conflict(review, &found, "ready to be finished"))
        }
    }
}

fn open_review(state: &State, id: u64) -> Result<&Review, Rejection> {
    let review = state.areas.reviews.find(id)?;
    if review.completion.is_some() { Err(conflict(review, "finished", "open")) } else { Ok(review) }
}

fn conflict(review: &Review, found: &str, expected: &str) -> Rejection {
    Rejection::Conflict { path: format!("access review {}", review.id), found: found.to_owned(), expected: expected.to_owned() }
}

fn to_event(event: ReviewsEvent) -> Event {
    Event::Area(AreaEvent::Reviews(event))
}
