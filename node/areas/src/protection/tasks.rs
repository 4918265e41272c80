//! The leader escalates alerts, records the end of measures, and starts the rotations of the action `rotate`.

use crate::feature::FeatureContext;
use node_core::engine::{Engine, View};
use node_core::journal_index::{count_since, read_by};
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::protection::{Action, Measure, ProtectionSystemCommand, ROTATE_LOOKBACK_MS};
use node_domain::ids::Stamp;
use node_domain::limits::ROTATE_NOW_MAX;
use node_services::periodic::{PeriodicTask, STEPS_MAX, run_periodically, submit};
use std::time::Duration;

const NAME: &str = "protection";
const PERIOD: Duration = Duration::from_secs(1);
const RETRY: Duration = Duration::from_secs(10);
const DUE: PeriodicTask =
    PeriodicTask { name: NAME, period: PERIOD, failed: "an escalation or the end of a protective measure could not be recorded" };

pub(super) async fn escalate_and_end(FeatureContext { services, replica, clock, .. }: FeatureContext) {
    let plan = move |_: &Engine, view: &View| -> Vec<AreaSystemCommand> {
        view.state.protection_due(clock.log_time(&view.state)).take(STEPS_MAX).map(AreaSystemCommand::Protection).collect()
    };
    run_periodically(services.engine.clone(), replica, DUE, plan).await;
}

pub(super) async fn rotate_exposed(FeatureContext { services, replica, clock, .. }: FeatureContext) {
    loop {
        tokio::time::sleep(PERIOD).await;
        let due: Vec<_> = {
            let view = services.view();
            let active = view.state.areas().protection.active_measures(clock.log_time(&view.state));
            active.filter(|measure| measure.action == Action::Rotate).take(STEPS_MAX).cloned().collect()
        };
        for measure in due {
            if replica.is_leader()
                && let Err(why) = rotate(&services.engine, &measure).await
            {
                tracing::warn!(
                    why,
                    measure = measure.id,
                    "the rotations of a protective measure were not started; it will be retried"
                );
                tokio::time::sleep(RETRY).await;
                break;
            }
        }
    }
}

async fn rotate(engine: &Engine, measure: &Measure) -> Result<(), String> {
    let since = Stamp(measure.begins.0.saturating_sub(ROTATE_LOOKBACK_MS * 1000));
    let seen = count_since(engine, since, |start| read_by(engine, &measure.principal, start)).await;
    let seen = seen.map_err(|why| why.to_string())?;
    let mut secrets = Vec::new();
    let mut not_rotated = 0;
    let view = engine.view();
    for read in seen {
        match view.state.still_exposed(&read.environment, read.secret, read.version) {
            Some(secret) if view.state.can_start_rotation(&read.environment, secret) => {
                secrets.push((read.environment, read.secret, read.version));
            }
            Some(_) => not_rotated += 1,
            None => {}
        }
    }
    drop(view);
    loop {
        let batch = secrets.split_off(secrets.len().saturating_sub(ROTATE_NOW_MAX));
        let step = ProtectionSystemCommand::Rotate {
            id: measure.id,
            secrets: batch,
            not_rotated: secrets.is_empty().then_some(not_rotated),
        };
        submit(engine, NAME, AreaSystemCommand::Protection(step)).await?;
        if secrets.is_empty() {
            return Ok(());
        }
    }
}
