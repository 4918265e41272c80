//! The gRPC service `Reviews`.

use super::views::{entry_to_proto, review_to_proto};
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::entities::group_name;
use node_domain::areas::reviews::{REVIEW_NAMES_MAX, ReviewsCommand};
use node_domain::ids::{PrincipalName, Stamp};
use node_domain::operation::{Operation, SAFE_DEFAULTS_LEVEL};
use node_domain::review::{EntryState, ReviewEntry};
use node_domain::token::Token;
use node_domain::{Command, ObjectKind, Rejection, State, limits};
use node_services::api::{convert, people};
use node_services::request::{Call, Caller, Committed, Reply, ServiceContext, served};
use proto::v1;
use std::collections::BTreeSet;
use std::sync::Arc;

const PAGE_MAX: usize = 1_000;

pub(super) struct ReviewsService(pub(super) Arc<ServiceContext>);

served! { reviews_server::Reviews for ReviewsService }

#[derive(Clone)]
struct Selection {
    id: u64,
    after: Option<PrincipalName>,
    limit: usize,
    state: Option<EntryState>,
}

/// The logins and groups that a request's names resolve to.
#[derive(Clone, Default)]
struct Logins {
    groups: Vec<String>,
    keep: Vec<PrincipalName>,
    remove: Vec<PrincipalName>,
}

impl ReviewsService {
    async fn start(&self, call: Call<v1::StartReviewRequest>) -> Reply<v1::Review> {
        let (caller, message) = self.0.receive_change(call, Operation::AccessReviewStart);
        let committed = self.0.submit(&caller, &message, Ok(command(ReviewsCommand::Start))).await?;
        answer(committed, |state| Ok(review_to_proto(state, state.areas().reviews.find(0)?))).await
    }

    async fn list(&self, call: Call<v1::ListReviewsRequest>) -> Reply<v1::ListReviewsResponse> {
        let (caller, message) = self.0.receive(call, Operation::AccessReviewRead);
        let committed = self.0.submit(&caller, &message, Ok(command(ReviewsCommand::Read))).await?;
        let index = committed.index;
        let newest_first = move |state: &State| {
            let reviews = state.areas().reviews.all().rev().map(|review| review_to_proto(state, review)).collect();
            Ok(v1::ListReviewsResponse { reviews, index })
        };
        answer(committed, newest_first).await
    }

    async fn list_entries(&self, call: Call<v1::ListReviewEntriesRequest>) -> Reply<v1::ListReviewEntriesResponse> {
        let (caller, message) = self.0.receive(call, Operation::AccessReviewRead);
        let selection = parse_selection(&message);
        let committed = self.0.submit(&caller, &message, selection.clone().map(|_| command(ReviewsCommand::Read))).await?;
        let selection = selection?;
        let index = committed.index;
        answer(committed, move |state| Ok(v1::ListReviewEntriesResponse { index, ..page(state, &selection)? })).await
    }

    async fn decide(&self, call: Call<v1::DecideReviewRequest>) -> Reply<v1::DecideReviewResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::AccessReviewDecide);
        let logins = self.resolve(&caller, &message).await;
        let committed = self.0.submit(&caller, &message, logins.clone().map(|logins| decide_command(&message, logins))).await?;
        let Logins { groups, keep, remove } = logins?;
        let index = committed.index;
        let token = caller.token_for_reply(&committed.view).ok().cloned();
        let decided = move |state: &State| {
            let review = state.areas().reviews.find(message.id)?;
            let names: BTreeSet<_> = keep.iter().chain(&remove).flat_map(|login| state.leaver(login).principals).collect();
            let named = names.iter().filter_map(|name| state.review_entry(review, name, state.stamp()));
            // The decisions are recorded, even if a group was deleted since.
            let members = state.review_entries_of_groups(review, &groups, state.stamp()).unwrap_or_default();
            let (pending, kept): (Vec<_>, Vec<_>) = members
                .into_iter()
                .filter(|entry| !names.contains(&entry.subject.name))
                .partition(|entry| entry.state == EntryState::Pending);
            let entries = named.chain(kept).take(PAGE_MAX).map(|entry| entry_to_proto(state, entry)).collect();
            let left_pending =
                pending.into_iter().take(PAGE_MAX).map(|entry| explain_pending(state, token.as_ref(), entry)).collect();
            Ok(v1::DecideReviewResponse { entries, left_pending, index })
        };
        answer(committed, decided).await
    }

    async fn finish(&self, call: Call<v1::FinishReviewRequest>) -> Reply<v1::Review> {
        let (caller, message) = self.0.receive_change(call, Operation::AccessReviewFinish);
        let id = message.id;
        let committed = self.0.submit(&caller, &message, Ok(command(ReviewsCommand::Finish { id }))).await?;
        answer(committed, move |state| Ok(review_to_proto(state, state.areas().reviews.find(id)?))).await
    }

    /// Resolving reveals who exists and can take long, so the permission is checked first.
    async fn resolve(&self, caller: &Caller, message: &v1::DecideReviewRequest) -> Result<Logins, Rejection> {
        if message.keep.len() + message.remove.len() > REVIEW_NAMES_MAX {
            return Err(Rejection::Limit(format!("one request can decide on {REVIEW_NAMES_MAX} names: split it")));
        }
        let without_names = decide_command(message, Logins::default());
        let permitted =
            |_: &State| self.0.predict_rejection(caller, &without_names).filter(Rejection::is_denial).map_or(Ok(()), Err);
        if let Err(denial) = people::resolve(&self.0, caller, permitted).await {
            // The names are submitted as they were typed, so that the record of the denial has its target.
            return Logins::parse(message).map_err(|_| denial);
        }
        match find_logins(self.0.view().state.clone(), message.clone()).await {
            // The person may just have logged in.
            Err(_) => find_logins(self.0.catch_up(caller).await.state.clone(), message.clone()).await,
            found => found,
        }
    }
}

impl Logins {
    fn parse(message: &v1::DecideReviewRequest) -> Result<Logins, Rejection> {
        let parse = |names: &[String]| names.iter().map(|name| PrincipalName::parse(name)).collect::<Result<Vec<_>, _>>();
        Ok(Logins { groups: Vec::new(), keep: parse(&message.keep)?, remove: parse(&message.remove)? })
    }
}

/// Runs off the async threads, because each email address is compared with all people.
async fn find_logins(state: State, message: v1::DecideReviewRequest) -> Result<Logins, Rejection> {
    let found = raft::offload(move || {
        let mut logins = Logins::default();
        for name in &message.keep {
            match group_named(&state, name)? {
                Some(group) if logins.groups.contains(&group) => {}
                Some(group) => logins.groups.push(group),
                None => logins.keep.push(login_named(&state, name)?),
            }
        }
        for name in &message.remove {
            if group_name(name).is_some() && entry_named(&state, name).is_none() {
                return Err(Rejection::invalid("a group can only be kept: name each person or machine to remove"));
            }
            logins.remove.push(login_named(&state, name)?);
        }
        Ok(logins)
    });
    found.await.map_err(|error| Rejection::NodeFault(error.to_string()))?
}

/// The group that `group:NAME` stands for. It comes before a token of that name, which a reviewer would otherwise keep by mistake.
fn group_named(state: &State, name: &str) -> Result<Option<String>, Rejection> {
    let Some(wanted) = group_name(name) else { return Ok(None) };
    match state.find_group(wanted) {
        Some(group) => state.check_feature(SAFE_DEFAULTS_LEVEL, "keeping a group").map(|()| Some(group.name().to_owned())),
        None if entry_named(state, name).is_some() => Ok(None),
        None => Err(Rejection::missing(ObjectKind::Group, wanted.chars().take(limits::QUOTE_BYTES_MAX).collect::<String>())),
    }
}

/// A member of a kept group who is still pending, with the reason as its note.
fn explain_pending(state: &State, reviewer: Option<&Token>, entry: ReviewEntry<'_>) -> v1::ReviewEntry {
    let why = reviewer.and_then(|token| state.why_not_kept_by(token, &entry.subject));
    let note = why.unwrap_or_else(|| format!("one request decides on at most {REVIEW_NAMES_MAX} names: keep the group again"));
    v1::ReviewEntry { note, ..entry_to_proto(state, entry) }
}

/// Builds a response off the async threads, because it may look at all people and machines.
async fn answer<T: Send + 'static>(
    committed: Committed,
    build: impl FnOnce(&State) -> Result<T, Rejection> + Send + 'static,
) -> Reply<T> {
    let view = committed.view;
    let built = raft::offload(move || build(&view.state)).await;
    Ok(built.map_err(|error| Refused::fault("read the access review", &error))??)
}

fn parse_selection(message: &v1::ListReviewEntriesRequest) -> Result<Selection, Rejection> {
    let limit = match message.limit as usize {
        0 => PAGE_MAX,
        limit if limit <= PAGE_MAX => limit,
        _ => return Err(Rejection::invalid(format!("a page has at most {PAGE_MAX} entries"))),
    };
    let state = (!message.state.is_empty()).then(|| EntryState::parse(&message.state)).transpose()?;
    Ok(Selection { id: message.id, after: convert::optional(&message.cursor, PrincipalName::parse)?, limit, state })
}

fn page(state: &State, selection: &Selection) -> Result<v1::ListReviewEntriesResponse, Rejection> {
    let review = state.areas().reviews.find(selection.id)?;
    let all = state.review_entries(review, selection.after.as_ref(), state.stamp());
    let mut matching = all.filter(|entry| selection.state.is_none_or(|wanted| entry.state == wanted));
    let entries: Vec<_> = matching.by_ref().take(selection.limit).map(|entry| entry_to_proto(state, entry)).collect();
    let next_cursor = matching.next().and(entries.last()).map(|last| last.name.clone()).unwrap_or_default();
    let tracking_started_at_ms = state.activity_tracked_since().map_or(0, Stamp::as_ms);
    Ok(v1::ListReviewEntriesResponse { entries, next_cursor, id: review.id, tracking_started_at_ms, index: 0 })
}

/// The name of an entry always means that entry, even if it is a token's name that is also a person's email address.
fn login_named(state: &State, name: &str) -> Result<PrincipalName, Rejection> {
    if let Some(login) = entry_named(state, name) {
        return Ok(login);
    }
    // The domain refuses a name without access, unless this is the retry of the request that removed it.
    match state.person_to_trust(name) {
        Ok(found) => found.principals.into_iter().next().ok_or_else(|| Rejection::not_found("a login of", name)),
        Err(why) => PrincipalName::parse(name).ok().filter(|login| state.was_reviewed(login)).ok_or(why),
    }
}

fn entry_named(state: &State, name: &str) -> Option<PrincipalName> {
    PrincipalName::parse(name).ok().filter(|login| state.review_subject(login, state.stamp()).is_some())
}

fn decide_command(message: &v1::DecideReviewRequest, logins: Logins) -> Command {
    let Logins { groups, keep, remove } = logins;
    let id = message.id;
    let reason = message.reason.clone();
    if groups.is_empty() {
        return command(ReviewsCommand::Decide { id, keep, remove, reason });
    }
    command(ReviewsCommand::DecideWithGroups { id, groups, keep, remove, reason })
}

fn command(command: ReviewsCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Reviews(command)))
}
