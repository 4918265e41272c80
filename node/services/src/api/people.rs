//! Resolves and displays the names of people. `State::find_person` resolves a name from the state; this adds what only the audit
//! log knows.
//!
//! A resolution error reveals who exists. So a handler resolves after its command was authorized, or checks the permission before
//! it submits the error to be recorded.

use crate::api::audit::coverage::SearchDepth;
use crate::api::audit::offload_read;
use crate::request::{Caller, ServiceContext};
use node_core::archive::{ArchiveSearch, UnrestoredSearch};
use node_domain::areas::entities::{Entry, group_name};
use node_domain::ids::PrincipalName;
use node_domain::policy::{AccessContext, Capability};
use node_domain::state::{Duplicate, FoundPerson, NameMatch};
use node_domain::{Command, Rejection, State};
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use storage::journal_index::{Page, RecordFilter, Search};
use tokio::time::Instant;

/// How long the archive is searched for a name. It has no index, and a mistyped name must not read years of records.
const ARCHIVE_SEARCH_MAX: Duration = Duration::from_secs(3);

/// The most logins that a group may stand for in one request. The audit log is searched once for each.
const GROUP_LOGINS_MAX: usize = 256;

/// The principals that a name resolves to.
pub type Logins = BTreeSet<PrincipalName>;

/// The display name of a principal that logs in through an identity provider. Empty for all others.
pub fn display_name(state: &State, principal: &str) -> String {
    state.display_name(principal).unwrap_or_default()
}

/// How to show those of these principals, entities and groups whose names mean nothing to people.
pub fn display_names<'a>(state: &State, principals: impl IntoIterator<Item = &'a String>) -> BTreeMap<String, String> {
    principals.into_iter().filter_map(|principal| Some((principal.clone(), state.readable_name(principal)?))).collect()
}

/// Resolves a name for a historical query: the logins of the person or of the group's members, and the name itself, which may have
/// been a deleted user's or a token's.
///
/// # Errors
/// If the name is ambiguous or unknown, and no record within `depth` has it as its actor.
pub async fn resolve_logins(
    services: &ServiceContext,
    caller: &Caller,
    state: &State,
    name: &str,
    depth: SearchDepth,
) -> Result<Logins, Rejection> {
    if name.trim().is_empty() {
        return Err(Rejection::invalid("name a person or a principal"));
    }
    let literal = PrincipalName::parse(name.trim()).ok();
    if let Some(group) = group_name(name).and_then(|name| state.find_group(name)) {
        let mut logins = member_logins(caller, state, group)?;
        logins.extend(literal);
        return if logins.is_empty() { Err(Rejection::not_found("a member of", name.trim())) } else { Ok(logins) };
    }
    let why = match state.person_named(name) {
        Ok(found) if found.matched != NameMatch::Unseen => return Ok(found.principals.into_iter().chain(literal).collect()),
        Ok(_) => FoundPerson::unknown(name),
        Err(why) => why,
    };
    let Some(literal) = literal else { return Err(why) };
    let has_leases = state.areas().leases.owned_count(&literal) > 0;
    let is_recorded = if has_leases { Some(true) } else { has_acted(services, &literal, depth).await };
    match (is_recorded, matches!(why, Rejection::NotFound { .. })) {
        (Some(true), true) => {}
        (Some(true), false) => caller.warn(format!("this answer is only about the former principal {literal}. Today, {why}")),
        (None, true) => {
            caller.warn(format!("nobody has the name {literal} today, and not all audit records could be searched for it"))
        }
        (Some(false) | None, _) => return Err(why),
    }
    Ok(Logins::from([literal]))
}

/// The logins of a group's members. The state does not know who was a member earlier, and the caller is told so.
fn member_logins(caller: &Caller, state: &State, group: &Entry) -> Result<Logins, Rejection> {
    let logins = state.group_logins(group);
    let name = group.name();
    let count = logins.len();
    if count > GROUP_LOGINS_MAX {
        return Err(Rejection::Limit(format!(
            "the group {name} has {count} logins, but one request covers at most {GROUP_LOGINS_MAX}: name a subgroup or a person"
        )));
    }
    caller.warn(format!("this covers only the logins that are in the group {name} today ({count}), and no former members"));
    Ok(logins)
}

/// Whether a caller may learn what a name resolves to, or that it is unknown: they audit or manage identities, or it is their
/// own.
pub fn may_look_up(state: &State, access: &AccessContext<'_>, name: &str) -> bool {
    let may = |capability| state.authorize(access, capability, None, "").is_ok();
    may(Capability::Audit)
        || may(Capability::Identities)
        || state.find_person(name).ok().flatten().is_some_and(|found| found.principals.contains(&access.token.principal))
}

/// Treats a name as a literal principal, for a caller who may not look people up.
///
/// # Errors
/// If it is not a valid principal.
pub fn literal_login(caller: &Caller, name: &str) -> Result<Logins, Rejection> {
    if !name.contains('/') {
        caller
            .warn("this name was compared with principals only: finding a person by another name needs `audit` or `identities`");
    }
    Ok(Logins::from([PrincipalName::parse(name)?]))
}

/// Whether a record within `depth` has this actor. The archive includes the records that a restore left behind. `None` if not all
/// of them could be searched.
pub async fn has_acted(services: &ServiceContext, principal: &PrincipalName, depth: SearchDepth) -> Option<bool> {
    let filter = RecordFilter { actor: Some(principal.to_string()), ..RecordFilter::default() };
    let index = services.index.clone();
    let on_disk = filter.clone();
    let local = offload_read(move || {
        let mut search = Search::new(index, on_disk, 1..u64::MAX, false);
        while let Some(page) = search.next_page(1)? {
            if matches!(page, Page::Found(found) if !found.is_empty()) {
                return Ok((true, search.retained_from()));
            }
        }
        Ok((false, search.retained_from()))
    });
    let (is_on_disk, first_local) = local.await.ok()?;
    if is_on_disk || depth == SearchDepth::Disk {
        return Some(is_on_disk);
    }
    if services.view().state.areas().exposures.has_holder(principal) {
        return Some(true);
    }
    let archive = &services.archive;
    let deadline = Instant::now() + ARCHIVE_SEARCH_MAX;
    let in_time = || (Instant::now() <= deadline).then_some(());
    let mut archived =
        ArchiveSearch::new(archive.clone(), vec![filter.clone()], archive.first_seq()..first_local, 0..u64::MAX, false);
    while let Some(found) = archived.next(1).await.ok()? {
        if !found.is_empty() {
            return Some(true);
        }
        in_time()?;
    }
    let (was_restored, is_test_copy) = {
        let view = services.view();
        (!view.state.recovery().timelines().is_empty(), view.state.recovery().is_test_copy())
    };
    if was_restored {
        let mut unrestored =
            UnrestoredSearch::new(archive.clone(), Box::new(move |leaf| filter.matches(leaf)), false).await.ok()?;
        while let Some(found) = unrestored.next(1).await.ok()? {
            if !found.is_empty() {
                return Some(true);
            }
            in_time()?;
        }
    }
    // A test copy does not know the principals that were added to the live cluster since.
    (archive.first_seq() <= 1 && !is_test_copy).then_some(false)
}

/// Returns one coverage gap for each likely duplicate or reassigned name: these logins may not correspond to exactly one person.
pub fn duplicate_gaps(state: &State, logins: &Logins) -> Vec<v1::CoverageGap> {
    let others = state.duplicates_of(logins).into_iter().filter(|duplicate| !logins.contains(&duplicate.logins[1]));
    let gap = |Duplicate { logins: [_, other], reason }: Duplicate| {
        let text = format!(
            "{} is probably the same person ({reason}), and is not included; ask about {other} too, and decide with \
             `holdfast entity duplicates`",
            state.label(&other)
        );
        v1::CoverageGap { kind: v1::GapKind::Duplicate.to_string(), text, ..Default::default() }
    };
    let reassigned = logins.iter().filter_map(|login| {
        let to_ms = state.areas().people.profile(login)?.reassigned?.as_ms();
        let text =
            format!("the directory has given the name of {login} to another person, so its earlier records are someone else's");
        Some(v1::CoverageGap { kind: v1::GapKind::Duplicate.to_string(), to_ms, text, ..Default::default() })
    });
    others.map(gap).chain(reassigned).collect()
}

/// Resolves the names in a command before it is submitted. If `find` fails, this node catches up and retries, because the person
/// may just have logged in.
///
/// # Errors
/// If `find` fails again, or the caller has no valid token.
pub async fn resolve<T>(
    services: &ServiceContext,
    caller: &Caller,
    find: impl Fn(&State) -> Result<T, Rejection>,
) -> Result<T, Rejection> {
    services.check_authenticated(caller).await?;
    if let Ok(found) = find(&services.view().state) {
        return Ok(found);
    }
    let view = services.catch_up(caller).await;
    find(&view.state)
}

/// Returns the denial of `command` if the caller would be denied anyway, and otherwise the resolution error `why`.
pub fn denial_or(services: &ServiceContext, caller: &Caller, command: &Command, why: Rejection) -> Rejection {
    services.predict_rejection(caller, command).filter(Rejection::is_denial).unwrap_or(why)
}

/// Converts any name to a principal, for a command that only records the name or is only used to check permissions. An invalid
/// name gets the prefix `person:`, and its special characters become `_`.
///
/// # Errors
/// None in practice: the result is always a valid principal.
pub fn as_principal(name: &str) -> Result<PrincipalName, Rejection> {
    let sanitized =
        name.trim().chars().map(|letter| if letter.is_ascii_alphanumeric() || "-.@".contains(letter) { letter } else { '_' });
    let prefixed: String = "person:".chars().chain(sanitized).take(node_domain::limits::NAME_BYTES_MAX).collect();
    Ok(PrincipalName::parse(name.trim()).or_else(|_| PrincipalName::parse(&prefixed))?)
}

/// The name itself, if it needs no resolving: it is a user, or a principal with a slash.
pub fn exact_login(state: &State, name: &str) -> Option<PrincipalName> {
    state.exact_login(name)
}

/// Resolves a name to exactly one login, for a command that grants it a permission or a responsibility.
///
/// # Errors
/// If `State::person_to_trust` rejects the name, or the name does not identify a single login.
pub fn one_login(state: &State, name: &str) -> Result<PrincipalName, Rejection> {
    if let Some(exact) = exact_login(state, name) {
        return Ok(exact);
    }
    let all = state.person_named(name)?.principals;
    let wanted = name.trim().to_lowercase();
    if let Some(literal) = all.iter().find(|login| login.as_str() == name) {
        return Ok(literal.clone());
    }
    state.person_to_trust(name)?;
    let has_name = |login: &&PrincipalName| {
        let label = state.label(login).to_lowercase();
        let is_account = state.areas().entities.alias_for(login).is_some_and(|(_, alias)| alias.name.to_lowercase() == wanted);
        all.len() == 1 || is_account || label == wanted || label.starts_with(&format!("{wanted} ("))
    };
    match all.iter().filter(has_name).collect::<Vec<_>>().as_slice() {
        [only] => Ok((*only).clone()),
        _ if all.is_empty() => Err(Rejection::not_found("a login of", name)),
        _ => Err(ambiguous_name(name, &all)),
    }
}

/// The error for a name that must resolve to one login, but has several.
pub fn ambiguous_name<'a>(name: &str, logins: impl IntoIterator<Item = &'a PrincipalName>) -> Rejection {
    let listed: Vec<&str> = logins.into_iter().map(PrincipalName::as_str).collect();
    Rejection::invalid(format!("{name} has several logins: name one of {}", listed.join(", ")))
}
