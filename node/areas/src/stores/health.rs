//! The health indicator `stores`. It only warns: clients read from Holdfast while a store is down.

use node_domain::State;
use node_domain::areas::stores::EnvironmentStores;
use node_domain::ids::EnvironmentName;
use node_services::health::Indicator;
use node_services::health::indicators::{pass, warn};

const NAME: &str = "stores";
/// Maximum number of problems that the indicator lists.
const LISTED_MAX: usize = 5;

/// `None` in a cluster without routes. Names appear only in the details, which need a token.
pub(super) fn indicator(state: &State) -> Option<Indicator> {
    let environments = || state.areas().stores.environments();
    environments().find(|(_, env)| !env.routes.is_empty())?;
    let problems: Vec<String> =
        environments().flat_map(|(environment, env)| problems(environment, env)).take(LISTED_MAX).collect();
    if problems.is_empty() {
        return Some(pass(NAME, "all external stores answer, and no secret has drifted or failed".to_owned()));
    }
    let mut warning = warn(NAME, "the sync with an external store needs attention".to_owned()).with_details(problems.join("; "));
    warning.fix = environments().find_map(|(environment, env)| {
        let (name, _) = env.stores.iter().find(|(name, store)| store.is_paused && env.routes_of(name).next().is_some())?;
        Some(format!("holdfast store check {name} -e {environment}"))
    });
    Some(warning)
}

fn problems(environment: &EnvironmentName, env: &EnvironmentStores) -> Vec<String> {
    let mut found = Vec::new();
    for (name, store) in env.stores.iter().filter(|(name, _)| env.routes_of(name).next().is_some()) {
        if store.is_paused {
            found.push(format!(
                "store {name} is paused since a restore or an offboarding (`holdfast store check {name} -e {environment}`)"
            ));
        } else if store.outage.is_some() {
            found.push(format!("store {name} of {environment} is down"));
        }
    }
    for route in env.routes.values().filter(|route| route.status.scans.values().any(|scan| !scan.error.is_empty())) {
        found.push(format!("the last scan of route {} of {environment} was incomplete", route.name));
    }
    if env.problem_count() > 0 {
        found.push(format!(
            "secrets that have drifted or failed: {} (`holdfast route status -e {environment}`)",
            env.problem_count()
        ));
    }
    found
}
