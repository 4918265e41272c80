//! The health indicator `protection`. It only warns: a protective measure is not a node failure.

use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::health::indicators::{pass, warn};

const NAME: &str = "protection";
/// Maximum number of measures that the indicator lists.
const LISTED_MAX: usize = 5;

/// `None` in a cluster that has never had a measure. Names appear only in the details, which need a token.
pub(super) fn indicator(state: &State, now: Stamp) -> Option<Indicator> {
    let protection = &state.areas().protection;
    protection.measures().next()?;
    let listed = protection.active_measures(now).take(LISTED_MAX);
    let listed: Vec<_> = listed
        .map(|measure| format!("measure {} ({}, rule {})", measure.id, measure.action.word(), measure.rule.word()))
        .collect();
    if listed.is_empty() {
        return Some(pass(NAME, "no protective measure is active".to_owned()));
    }
    Some(
        warn(NAME, "protective measures are active".to_owned())
            .with_details(format!("{}: see `holdfast protect list`", listed.join("; "))),
    )
}
