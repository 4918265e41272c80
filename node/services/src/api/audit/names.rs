//! Resolves the people and groups that an audit query names, and says what the query leaves out.

use super::coverage::{self, SearchDepth};
use super::filter::Filter;
use crate::api::people;
use crate::request::{Caller, ServiceContext};
use node_domain::areas::entities::group_name;
use node_domain::folder::Folder;
use node_domain::ids::EnvironmentName;
use node_domain::{Rejection, State};
use proto::v1;

/// The actor of a request without a valid token.
const UNAUTHENTICATED: &str = "-";

/// What the reader of a result must know about the names in its query.
#[derive(Default)]
pub(super) struct Caveats {
    gaps: Vec<v1::CoverageGap>,
    notes: Vec<String>,
}

/// Extends the filter to all logins of the query's actor, and to all names under which its subject is recorded.
///
/// # Errors
/// If the actor is ambiguous, or a group that is too large.
pub(super) async fn resolve(
    services: &ServiceContext,
    caller: &Caller,
    state: &State,
    query: &v1::QueryRequest,
    filter: &mut Filter,
) -> Result<Caveats, Rejection> {
    let mut caveats = Caveats::default();
    if !["", UNAUTHENTICATED].contains(&query.actor.as_str()) {
        match people::resolve_logins(services, caller, state, &query.actor, SearchDepth::Archive).await {
            // The restored cluster does not know principals that were created after its restore point.
            Err(Rejection::NotFound { .. }) if query.unrestored => {}
            // An actor may have no record. Clients then expect an empty list rather than an error.
            Err(why @ Rejection::NotFound { .. }) => caveats.add_gap(v1::GapKind::UnknownActor, why.to_string()),
            logins => {
                let logins = logins?;
                filter.set_actors(&logins);
                caveats.gaps = people::duplicate_gaps(state, &logins);
            }
        }
    }
    if query.environment.is_empty() {
        resolve_subject(state, &query.subject, filter, &mut caveats);
    } else if !is_about_secrets(state, query) {
        caveats.notes.push(format!(
            "only the environment {} was searched: records of other environments and of the system, such as logins and changes of \
             policies, are left out",
            query.environment
        ));
    }
    Ok(caveats)
}

/// Whether the query asks about secrets, so that its environment is part of the question.
fn is_about_secrets(state: &State, query: &v1::QueryRequest) -> bool {
    let environment = EnvironmentName::parse(&query.environment).ok().and_then(|name| state.environment(&name).ok());
    let path = query.subject.trim_end_matches('*');
    let has_secret = environment.filter(|_| !path.is_empty()).is_some_and(|environment| {
        environment.secrets.get(path).is_some()
            || Folder::parse(path).is_ok_and(|folder| environment.under(&folder, "").next().is_some())
    });
    has_secret || query.secret_id > 0 || query.operation.starts_with("secret.")
}

/// A subject may as well be a path or a policy, so a name that does not resolve is never an error.
fn resolve_subject(state: &State, subject: &str, filter: &mut Filter, caveats: &mut Caveats) {
    match state.audit_subjects(subject) {
        Ok(subjects) if subjects.is_empty() => {
            if is_email_address(subject) || (group_name(subject).is_some() && !subject.contains(['/', '*'])) {
                caveats.notes.push(format!("nobody has the name {subject} today, so only this exact subject was searched for"));
            }
        }
        Ok(subjects) => {
            filter.add_subjects(&subjects);
            let logins = state.find_person(subject).ok().flatten().map(|person| person.principals).unwrap_or_default();
            caveats.gaps.extend(people::duplicate_gaps(state, &logins));
        }
        Err(why) => caveats.add_gap(v1::GapKind::Duplicate, format!("only this exact subject was searched for, because {why}")),
    }
}

fn is_email_address(text: &str) -> bool {
    !text.contains(['/', '*']) && text.split_once('@').is_some_and(|(_, domain)| domain.contains('.'))
}

impl Caveats {
    pub(super) fn add_to(self, coverage: &mut v1::Coverage) {
        self.gaps.into_iter().for_each(|gap| coverage::add_gap(coverage, gap));
        coverage.notes.extend(self.notes);
    }

    fn add_gap(&mut self, kind: v1::GapKind, text: String) {
        self.gaps.push(coverage::gap(kind, 0, 0, 0, text));
    }
}
