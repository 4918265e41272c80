//! The health indicator `stores`. It only warns: clients read from Holdfast while a store is down.

use node_domain::State;
use node_domain::areas::stores::Home;
use node_domain::ids::EnvironmentName;
use node_services::health::Indicator;
use node_services::health::indicators::{pass, warn};

const NAME: &str = "stores";
/// Most problems that the indicator names.
const NAMED_MAX: usize = 5;

/// `None` in a cluster without routes. Names appear only in the details, which need a token.
pub(super) fn indicator(state: &State) -> Option<Indicator> {
    let homes = || state.areas().stores.homes();
    homes().find(|(_, home)| !home.routes.is_empty())?;
    let problems: Vec<String> = homes().flat_map(|(environment, home)| problems(environment, home)).take(NAMED_MAX).collect();
    if problems.is_empty() {
        return Some(pass(NAME, "all external stores answer, and no secret has drifted or failed".to_owned()));
    }
    let mut warning = warn(NAME, "the sync with an external store needs attention".to_owned()).because(problems.join("; "));
    warning.fix = homes().find_map(|(environment, home)| {
        let (name, _) = home.stores.iter().find(|(name, store)| store.is_paused && home.routes_of(name).next().is_some())?;
        Some(format!("holdfast store check {name} -e {environment}"))
    });
    Some(warning)
}

fn problems(environment: &EnvironmentName, home: &Home) -> Vec<String> {
    let mut found = Vec::new();
    for (name, store) in home.stores.iter().filter(|(name, _)| home.routes_of(name).next().is_some()) {
        if store.is_paused {
            found.push(format!(
                "store {name} is paused since a restore or an offboarding (`holdfast store check {name} -e {environment}`)"
            ));
        } else if store.outage.is_some() {
            found.push(format!("store {name} of {environment} is down"));
        }
    }
    for route in home.routes.values().filter(|route| route.status.scans.values().any(|scan| !scan.error.is_empty())) {
        found.push(format!("the last scan of route {} of {environment} was incomplete", route.name));
    }
    if home.problem_count() > 0 {
        found.push(format!(
            "secrets that have drifted or failed: {} (`holdfast route status -e {environment}`)",
            home.problem_count()
        ));
    }
    found
}
