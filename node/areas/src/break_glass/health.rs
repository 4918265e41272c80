//! The health indicator `break-glass`. It only warns: nothing here keeps a node from serving.

use node_domain::State;
use node_domain::areas::break_glass::{ExposureKey, Incident};
use node_domain::ids::Stamp;
use node_domain::state::{ExposedCredential, ExposureView};
use node_services::health::Indicator;
use node_services::health::indicators::{pass, warn};

const NAME: &str = "break-glass";
/// Maximum number of problems that the indicator lists.
const LISTED_MAX: usize = 5;

/// `None` in a cluster that does not use break-glass. Names appear only in the details, which need a token.
pub(super) fn indicator(state: &State, now: Stamp) -> Option<Indicator> {
    let area = &state.areas().break_glass;
    if area.profiles().len() == 0 && area.incidents().next().is_none() {
        return None;
    }
    let profile_problems = area.profiles().flat_map(|profile| {
        state.break_glass_warnings(profile).into_iter().map(move |warning| format!("{}: {warning}", profile.name))
    });
    let incident_problems = area.incidents().flat_map(|incident| problems(state, incident, now));
    let problems: Vec<String> = incident_problems.chain(profile_problems).take(LISTED_MAX).collect();
    if problems.is_empty() {
        return Some(pass(NAME, "no profile lacks approvers, and no review is overdue".to_owned()));
    }
    Some(warn(NAME, "emergency access needs attention".to_owned()).with_details(problems.join("; ")))
}

fn problems(state: &State, incident: &Incident, now: Stamp) -> Vec<String> {
    let id = incident.id();
    let overdue = state.is_review_overdue(incident, now).then(|| format!("the review of request {id} is overdue"));
    let is_open = incident.cleaned_up.is_some() && state.open_exposures(incident) > 0;
    let activity = state.areas().break_glass.activity(id).filter(|_| is_open);
    let unfinished = activity
        .filter(|activity| activity.unresolved.iter().any(|key| !is_in_posture(state, key)))
        .map(|_| format!("the clean-up of request {id} is not finished (`holdfast break-glass report {id}`)"));
    overdue.into_iter().chain(unfinished).collect()
}

/// Whether the posture report already lists an open exposure of this secret.
///
/// The report covers only values in use, whereas a clean-up also waits for grace periods, sync destinations and destroyed
/// secrets.
fn is_in_posture(state: &State, key: &ExposureKey) -> bool {
    let secret = state.environment(&key.environment).ok().and_then(|env| env.secret_by_id(key.secret));
    secret.is_some_and(|secret| {
        ExposureView::public(state).for_secret(&key.environment, secret).iter().any(ExposedCredential::is_open)
    })
}
