//! Finds the secret values that a principal has read or written, from the audit log on this node and the summary of the archived
//! records.

use crate::api::audit::coverage::{self, SearchDepth};
use crate::api::audit::index_error;
use crate::api::people::{self, Logins};
use crate::request::{Reply, ServiceContext};
use node_core::journal_index::{self, count_since};
use node_domain::State;
use node_domain::areas::exposures::{Access, ExposureCause, ValueId, VersionId};
use node_domain::ids::{PrincipalName, Stamp};
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// Secret values, each with how the principal accessed it.
pub type KnownValues = BTreeMap<ValueId, Access>;

/// Returns the values that a principal has read or written after `since`, under any of [its names](principal_names). The summary
/// has no times, so a period that reaches into the archive includes all of it.
///
/// # Errors
/// If this node's audit log cannot be searched.
pub async fn for_principal(services: &ServiceContext, principal: &PrincipalName, since: Stamp) -> Reply<KnownValues> {
    for_names(services, &principal_names(services, principal, since).await?, since).await
}

/// Like [`for_principal`], for an offboarding. It adds what machines have read that logged in with the leaver's secret ids.
///
/// A service keeps its name after the leaver has lost their credential for it. So values that were written later are left out.
///
/// # Errors
/// If this node's audit log cannot be searched.
pub async fn for_leaver(services: &ServiceContext, leaver: &PrincipalName, since: Stamp) -> Reply<KnownValues> {
    let mut names = principal_names(services, leaver, since).await?;
    let machines = services.view().state.machines_used_by(&names);
    let access_ended = services.view().state.access_ended(leaver);
    let mut known = KnownValues::new();
    for machine in machines {
        let read = for_principal(services, &machine.principal, since).await?;
        known.extend(written_until(services, read, machine.until.or(access_ended)));
    }
    if access_ended.is_some() && names.len() > 1 {
        known.extend(written_until(services, for_names(services, &names, since).await?, access_ended));
        names.retain(|name| name == leaver);
    }
    known.extend(for_names(services, &names, since).await?);
    Ok(known)
}

fn written_until(services: &ServiceContext, mut known: KnownValues, until: Option<Stamp>) -> KnownValues {
    let view = services.view();
    known.retain(|value, _| until.is_none_or(|until| view.state.may_have_existed_at(*value, until)));
    known
}

/// Like [`for_principal`], for a caller that already has the result of [`principal_names`].
///
/// # Errors
/// If this node's audit log cannot be searched.
pub async fn for_names(services: &ServiceContext, names: &BTreeSet<PrincipalName>, since: Stamp) -> Reply<KnownValues> {
    let mut on_disk = Vec::new();
    for name in names {
        let known = count_since(services, since, |start| journal_index::accessed_by(services, name, start)).await;
        on_disk.extend(known.map_err(index_error)?);
    }
    // Take the view after the search, so that its summary covers records which left the disk meanwhile.
    let is_archived = journal_index::countable_since(&services.engine, since) > since;
    let view = services.view();
    let mut all = view.state.areas().exposures.held_by(names);
    // Only the summary names the proposer of a value that someone else has applied.
    all.retain(|(value, _)| is_archived || view.state.first_written(*value).is_some_and(|written| written >= since));
    for (version, access) in on_disk {
        all.extend(view.state.values_of(version).into_iter().map(|value| (value, access)));
    }
    all.sort_unstable();
    all.dedup_by_key(|(value, _)| *value);
    Ok(all.into_iter().collect())
}

/// Returns a principal's own name and, transitively, those of the tokens that it created after `since`. The log cannot show
/// whether the creator or a service used such a token.
///
/// # Errors
/// If this node's audit log cannot be searched.
pub async fn principal_names(
    services: &ServiceContext,
    principal: &PrincipalName,
    since: Stamp,
) -> Reply<BTreeSet<PrincipalName>> {
    let mut names = BTreeSet::from([principal.clone()]);
    let mut creators = vec![principal.clone()];
    while let Some(creator) = creators.pop() {
        let found = count_since(services, since, |start| journal_index::token_names(services, &creator, start)).await;
        let mut found = found.map_err(index_error)?;
        if journal_index::countable_since(&services.engine, since) > since {
            found.extend(services.view().state.areas().exposures.token_names.created_by(&creator));
        }
        creators.extend(found.into_iter().filter(|name| names.insert(name.clone())));
    }
    Ok(names)
}

/// Returns the coverage of [`for_principal`] for these logins.
///
/// # Errors
/// When the journal cannot be read.
pub async fn coverage_for(services: &ServiceContext, logins: &Logins, from_ms: u64) -> Reply<v1::Coverage> {
    let view = services.view();
    let is_summarized = !view.state.areas().exposures.has_backlog();
    let mut covered =
        coverage::for_period(services, from_ms, 0, if is_summarized { SearchDepth::Archive } else { SearchDepth::Disk }).await?;
    people::duplicate_gaps(&view.state, logins).into_iter().for_each(|gap| coverage::add_gap(&mut covered, gap));
    if let Some(why) = view.state.comparison_gap() {
        add_gap(&mut covered, why);
    }
    let token_names = &view.state.areas().exposures.token_names;
    if let Some(login) = logins.iter().find(|login| token_names.is_incomplete(login)) {
        let text = format!(
            "there were too many names of tokens to remember; `holdfast audit query --actor {} --operation token.create` lists \
             those to offboard too",
            proto_text::shell_word(login.as_str())
        );
        coverage::add_gap(&mut covered, v1::CoverageGap { kind: v1::GapKind::Archived.to_string(), text, ..Default::default() });
    }
    Ok(covered)
}

/// Adds a reason why a list of exposures may be incomplete.
pub fn add_gap(covered: &mut v1::Coverage, why: &str) {
    coverage::add_gap(
        covered,
        v1::CoverageGap { kind: v1::GapKind::Missing.to_string(), text: why.to_owned(), ..Default::default() },
    );
}

/// Returns the versions under which these values are recorded as exposed. For a leaver (a person being offboarded), values that
/// are already recorded are skipped.
#[must_use]
pub fn versions_to_record(state: &State, known: &KnownValues, cause: &ExposureCause) -> Vec<(VersionId, Access)> {
    let is_recorded = |value: ValueId| matches!(cause, ExposureCause::Leaver(_)) && state.is_exposed_by(value, cause);
    let new = known.iter().filter(|(value, _)| !is_recorded(**value));
    let versions =
        new.filter_map(|(value, access)| Some((state.version_naming(*value, |other| known.contains_key(other))?, *access)));
    versions.collect::<BTreeSet<_>>().into_iter().collect()
}
