//! The compliance check `leavers`: whether the offboarding of each person who has left is complete.

use super::checks::check;
use node_core::engine::View;
use node_domain::State;
use node_domain::areas::exposures::ExposureCause;
use node_domain::areas::offboarding::{ItemKind, Leaver};
use node_domain::ids::PrincipalName;
use node_domain::policy::AccessContext;
use node_domain::state::{AuditSearch, CredentialStatus, ExposureView, OffboardingVerdict};
use node_domain::token::Token;
use node_services::api::audit::offload_read;
use node_services::api::leavers::{self, describe_leftovers, known_logins, search_audit_log};
use node_services::request::{Caller, Reply, ServiceContext};
use proto::v1;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Maximum leavers tested. Each one needs a pass over all tokens.
const LEAVERS_MAX: usize = 1_000;
/// Maximum logins without a known owner that a gap names.
const UNOWNED_NAMED_MAX: usize = 20;
/// How long the audit log is searched for all of them together, well within the deadline of a call.
const SEARCH_TIME: Duration = Duration::from_secs(4);

/// The people to test, each with what the audit log says about them.
pub(super) struct Leavers {
    tested: Vec<(PrincipalName, AuditSearch)>,
    total: usize,
}

pub(super) async fn search(services: &ServiceContext, view: Arc<View>, caller: Caller, token: Token) -> Reply<Leavers> {
    let names = offload_read(move || Ok(names(&view.state, &caller.access(&view, &token)))).await?;
    let deadline = Instant::now() + SEARCH_TIME;
    let mut leavers = Leavers { tested: Vec::new(), total: names.len() };
    for name in names.into_iter().take(LEAVERS_MAX) {
        let search = if Instant::now() < deadline {
            let person = services.view().state.leaver(&name);
            search_audit_log(services, &person).await
        } else {
            AuditSearch {
                gaps: vec!["there was no time to search the audit log for all of them".to_owned()],
                ..AuditSearch::default()
            }
        };
        leavers.tested.push((name, search));
    }
    Ok(leavers)
}

pub(super) fn test(state: &State, access: &AccessContext<'_>, Leavers { tested, total }: &Leavers) -> v1::ControlCheck {
    let exposures = ExposureView::for_caller(state, access);
    let mut reasons: BTreeSet<String> =
        state.exposure_gap().or_else(|| exposures.gap(is_leaver)).map(str::to_owned).into_iter().collect();
    let mut results = Vec::new();
    for (name, search) in tested {
        let verdict = state.offboarding_verdict(&state.leaver(name), access, Some(search));
        results.push(failure(state, name, &verdict));
        reasons.extend(verdict.gaps);
    }
    let truncated = (*total > LEAVERS_MAX).then(|| format!("Only {LEAVERS_MAX} of {total} people were tested."));
    let unsearched = reasons.into_iter().map(|why| format!("Leavers may know more values: {why}."));
    let gaps = truncated.into_iter().chain(unowned_gap(state)).chain(provider_gap(state, &known_logins(state))).chain(unsearched);
    v1::ControlCheck { caveat: caveat(state, &exposures), ..check("leavers", results, gaps) }
}

/// One login of each leaver. Those with an open exposure come first, and include names that had only tokens.
fn names(state: &State, access: &AccessContext<'_>) -> Vec<PrincipalName> {
    let causes = ExposureView::for_caller(state, access).counts(|exposed| exposed.is_open()).into_keys();
    let exposed = causes.filter_map(|cause| if let ExposureCause::Leaver(name) = cause { Some(name) } else { None });
    let mut seen = BTreeSet::new();
    exposed.chain(leavers::all(state)).filter(|name| seen.insert(state.leaver(name).principals)).collect()
}

fn failure(state: &State, name: &PrincipalName, verdict: &OffboardingVerdict) -> Option<String> {
    let items = describe_leftovers(name, &verdict.items, |_| false).map(|text| {
        let display = state.display_name(name.as_str()).filter(|display| !text.contains(display.as_str()));
        format!("{}{text}.", display.map(|display| format!("{display}: ")).unwrap_or_default())
    });
    let secrets = (verdict.secrets > 0).then(|| {
        let who = state.label(name);
        let count = verdict.secrets;
        format!("{who} knows values that are neither replaced nor signed off: {count}. `holdfast offboard {name}` lists them.")
    });
    items.into_iter().chain(secrets).reduce(|items, secrets| format!("{items} {secrets}"))
}

fn is_leaver(cause: &ExposureCause) -> bool {
    matches!(cause, ExposureCause::Leaver(_))
}

fn caveat(state: &State, exposures: &ExposureView<'_>) -> String {
    let replaced = exposures.list(is_leaver).into_iter().filter(|exposed| exposed.status == CredentialStatus::Replaced);
    let secrets: BTreeSet<_> = replaced.map(|exposed| exposed.location.secret.id).collect();
    match secrets.len() + usize::from(state.causes_of_removed_secrets().into_iter().any(is_leaver)) {
        0 => String::new(),
        count => format!(
            "Secrets that a leaver knew were replaced or deleted, but Holdfast did not see the old values revoked: {count}."
        ),
    }
}

/// Returns a coverage gap if an enabled login has no known owner, because it may belong to someone who has left.
fn unowned_gap(state: &State) -> Option<String> {
    let unowned = state.unowned_logins();
    let mut names: Vec<String> = unowned.iter().take(UNOWNED_NAMED_MAX).map(|found| state.label(&found.login)).collect();
    names.extend((unowned.len() > UNOWNED_NAMED_MAX).then(|| format!("{} more", unowned.len() - UNOWNED_NAMED_MAX)));
    (!names.is_empty()).then(|| {
        format!(
            "These logins have no known owner at an identity provider, and may belong to people who have left: {}. `holdfast \
             entity duplicates` shows how to settle each.",
            names.join(", ")
        )
    })
}

/// Returns a coverage gap if users of an identity provider have credentials or integrations that outlast a login. The provider
/// does not notify Holdfast when they leave, unless SCIM covers them.
fn provider_gap(state: &State, known: &BTreeSet<PrincipalName>) -> Option<String> {
    let enabled = known.iter().filter(|name| state.display_name(name.as_str()).is_some() && state.can_log_in(name));
    let covered = state.logins_with_scim();
    let everyone = Leaver { principals: enabled.filter(|name| !covered.contains(name)).cloned().collect(), entity: None };
    let kinds = [ItemKind::OrphanToken, ItemKind::SecretId].into_iter().chain(ItemKind::OWNED);
    let items = kinds.flat_map(|kind| state.items_of_kind(&everyone, kind)).filter(|item| item.is_active).count();
    let issued = state.tokens().filter(|token| token.terms.parent.is_none() && !token.login.is_auth_method());
    let own = issued.filter(|token| token.is_valid_at(state.stamp()) && everyone.principals.contains(&token.principal)).count();
    (items + own > 0).then(|| {
        format!(
            "An identity provider does not tell Holdfast who has left. Its users have credentials or integrations that outlast a \
             login: {}. Compare users.csv with the provider, and run `holdfast offboard` for those who have left.",
            items + own
        )
    })
}
