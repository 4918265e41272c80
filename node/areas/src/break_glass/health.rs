//! The health indicator `break-glass`. It only warns: nothing here keeps a node from serving.

use node_domain::State;
use node_domain::areas::break_glass::Incident;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::health::indicators::{pass, warn};

const NAME: &str = "break-glass";
/// Most problems that the indicator names.
const NAMED_MAX: usize = 5;

/// `None` in a cluster that does not use break-glass. Names appear only in the details, which need a token.
pub(super) fn indicator(state: &State, now: Stamp) -> Option<Indicator> {
    let known = &state.areas().break_glass;
    if known.profiles().len() == 0 && known.incidents().next().is_none() {
        return None;
    }
    let of_profiles = known.profiles().flat_map(|profile| {
        state.break_glass_warnings(profile).into_iter().map(move |warning| format!("{}: {warning}", profile.name))
    });
    let of_incidents = known.incidents().flat_map(|incident| problems(state, incident, now));
    let problems: Vec<String> = of_incidents.chain(of_profiles).take(NAMED_MAX).collect();
    if problems.is_empty() {
        return Some(pass(NAME, "no profile lacks approvers, and no review or clean-up is outstanding".to_owned()));
    }
    Some(warn(NAME, "emergency access needs attention".to_owned()).because(problems.join("; ")))
}

fn problems(state: &State, incident: &Incident, now: Stamp) -> Vec<String> {
    let id = incident.id();
    let overdue = state.is_review_overdue(incident, now).then(|| format!("the review of request {id} is overdue"));
    let open = if incident.cleaned_up.is_some() { state.open_exposures(incident) } else { 0 };
    let exposed =
        (open > 0).then(|| format!("{open} exposed secret versions are still in use (`holdfast break-glass report {id}`)"));
    overdue.into_iter().chain(exposed).collect()
}
