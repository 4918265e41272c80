//! The part of `connection check` that tests whether the target accepts the stored credentials. Failures are only warnings,
//! because repairing a credential needs an active connection.

use crate::request::{Caller, Reply, ServiceContext};
use crate::rotation::stored_value::{StoredValue, TESTED_MAX};
use node_core::engine::View;
use node_domain::ids::{ConnectionName, EnvironmentName};
use node_domain::policy::Capability;
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The time for all tests together, so that the caller gets a response.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Names the values that the connection's target rejects, and says which were not tested.
pub(super) async fn warnings(
    services: &ServiceContext,
    caller: &Caller,
    environment: &EnvironmentName,
    name: &ConnectionName,
) -> Reply<Vec<String>> {
    let view = services.engine.view();
    let scanned = view.clone();
    let target = (environment.clone(), name.clone());
    let Ok(mut values) = raft::offload(move || stored_values(&scanned, &target.0, &target.1)).await else {
        return Ok(vec!["the stored values were not tested".to_owned()]);
    };
    let count = values.len();
    let mut warnings = Vec::new();
    retain_readable(caller, &view, environment, &mut values)?;
    if values.len() < count {
        warnings.push("secrets that you may not read were not tested".to_owned());
    }
    let deadline = Instant::now() + TIMEOUT;
    let mut untested = values.len();
    for value in values.iter().take(TESTED_MAX) {
        let test = value.is_accepted(&services.engine, &view, environment, &services.outgoing, &services.authn.clock);
        let Ok(accepted) = timeout_at(deadline, test).await else { break };
        untested -= 1;
        let path = &value.secret.path;
        match accepted {
            Ok(true) => {}
            Ok(false) => {
                warnings.push(format!("{name} rejects the value of {path}: run `holdfast rotate now {path} -e {environment}`"))
            }
            Err(why) => warnings.push(format!("{path} could not be tested: {why}")),
        }
    }
    if untested > 0 {
        warnings
            .push(format!("the check reached its limit, so the oldest values were not tested: {untested} of {}", values.len()));
    }
    Ok(warnings)
}

/// Returns the connection's stored values, newest first. Returns none while it is paused.
fn stored_values(view: &View, environment: &EnvironmentName, name: &ConnectionName) -> Vec<StoredValue> {
    let Ok(env) = view.state.environment(environment) else { return Vec::new() };
    let rotation = view.state.rotation().environment(environment);
    let all = env.secrets.values().filter_map(|secret| StoredValue::new(rotation, secret));
    let mut values: Vec<_> = all.filter(|value| value.connection.name == *name && !value.connection.is_paused).collect();
    values.sort_by_key(|value| Reverse(value.created));
    values
}

/// Keeps the values that the caller may read. A test sends the value to an address that the caller controls, so it is equivalent
/// to a read.
fn retain_readable(caller: &Caller, view: &Arc<View>, environment: &EnvironmentName, values: &mut Vec<StoredValue>) -> Reply<()> {
    let token = caller.token_for_reply(view)?;
    let access = caller.access(view, token);
    values.retain(|value| view.state.authorize(&access, Capability::Read, Some(environment), value.secret.path.as_str()).is_ok());
    Ok(())
}
