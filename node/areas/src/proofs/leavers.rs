//! The compliance check `leavers`: whether offboarded people, of any auth method, still have active items or know a value that is
//! in use.

use super::checks::check;
use node_domain::State;
use node_domain::areas::exposures::ExposureCause;
use node_domain::areas::offboarding::{ItemKind, Leaver};
use node_domain::ids::PrincipalName;
use node_domain::state::{CredentialStatus, ExposureView};
use node_services::api::leavers::{self, known_logins, leftover_warning};
use proto::v1;
use std::collections::BTreeSet;

/// Maximum leavers tested. Each one needs a pass over all tokens.
const LEAVERS_MAX: usize = 1_000;

pub(super) fn test(state: &State, exposures: &ExposureView<'_>) -> v1::ControlCheck {
    let known = known_logins(state);
    let names = leavers::all(state);
    let truncated = (names.len() > LEAVERS_MAX).then(|| format!("Only {LEAVERS_MAX} of {} people were tested.", names.len()));
    let results = names.iter().take(LEAVERS_MAX).map(|name| {
        let text = leftover_warning(state, name, |_| false)?;
        let display = state.display_name(name.as_str()).filter(|display| !text.contains(display.as_str()));
        Some(format!("{}{text}.", display.map(|display| format!("{display}: ")).unwrap_or_default()))
    });
    let exposed = exposures.counts(|exposed| exposed.is_open()).into_iter().filter_map(|(cause, count)| {
        let ExposureCause::Leaver(name) = cause else { return None };
        let who = state.label(&name);
        Some(format!(
            "{who} knows values that are neither replaced nor signed off: {count}. `holdfast offboard {name}` lists them."
        ))
    });
    let unsearched =
        state.exposure_gap().or_else(|| exposures.gap(is_leaver)).map(|why| format!("Leavers may know more values: {why}."));
    let gaps = truncated.into_iter().chain(unsearched).chain(provider_gap(state, &known));
    v1::ControlCheck { caveat: caveat(state, exposures), ..check("leavers", results.chain(exposed.map(Some)), gaps) }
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

/// Returns a coverage gap if users of an identity provider have credentials or integrations that outlast a login. The provider
/// does not notify Holdfast when they leave.
fn provider_gap(state: &State, known: &BTreeSet<PrincipalName>) -> Option<String> {
    let enabled = known.iter().filter(|name| state.display_name(name.as_str()).is_some() && state.can_log_in(name));
    let everyone = Leaver { principals: enabled.cloned().collect(), entity: None };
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
