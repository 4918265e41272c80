//! Notices when an outside system does not know the passwords any more that readers get. It has come back from a backup then, or somebody else
//! sets passwords there.

use super::Rotator;
use super::outside::{reach, read_for};
use node_adapters::Login;
use node_core::concern::Concern;
use node_core::engine::View;
use node_core::fault;
use node_domain::State;
use node_domain::decide::FOUNDER;
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::{ConnectionName, EnvironmentName, SecretId, Stamp};
use node_domain::rotation::Strategy;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How often one password of each outside system is tried.
const LOOK: Duration = Duration::from_secs(5 * 60);
/// The same where tests have no time.
const LOOK_OF_TESTS: Duration = Duration::from_secs(5);
/// Secrets of one system that are tried at most, those first that changed last.
const TRIED_MAX: usize = 100;
/// What to do then.
const MANUAL: &str = "databases.md#a-database-that-comes-back-from-a-backup";
/// Secrets that an alert names.
const NAMED_MAX: usize = 10;

/// An outside system: its environment, and the name of its connection there.
type System = (EnvironmentName, ConnectionName);
/// A secret, and the version that readers get.
type Value = (SecretId, u64);

impl Rotator {
    /// Looks for as long as this node leads. It never ends by itself.
    pub(super) async fn compare(&self) {
        let period = if fault::is_set("rotation: nothing arrives late") { LOOK_OF_TESTS } else { LOOK };
        // Values that did not log in at the last look, and those that people were told of.
        let (mut doubted, mut told) = (BTreeSet::<Value>::new(), BTreeSet::<Value>::new());
        loop {
            tokio::time::sleep(period).await;
            let view = self.engine.view();
            let looked_at = view.clone();
            let changed = raft::offload(move || changed(&looked_at.state)).await.unwrap_or_default();
            let mut lost = BTreeSet::new();
            for (system, values) in changed {
                let of_system = self.lost(&view, &system, &values, &told).await;
                // What fails once may have been about to change.
                let twice: Vec<Value> = of_system.iter().copied().filter(|value| doubted.contains(value)).collect();
                if !twice.is_empty() && self.tell(&view, &system, &twice).await {
                    told.extend(twice);
                }
                lost.extend(of_system);
            }
            doubted = lost;
        }
    }

    /// Values that do not log in. After the first one that does, the system knows all that are older.
    async fn lost(&self, view: &Arc<View>, system: &System, values: &[Value], told: &BTreeSet<Value>) -> Vec<Value> {
        let mut lost = Vec::new();
        for value in values {
            if told.contains(value) {
                continue;
            }
            if self.logs_in(view, system, *value).await != Some(false) {
                break;
            }
            lost.push(*value);
        }
        lost
    }

    /// Whether a value logs in. `None` where nobody can say.
    async fn logs_in(&self, view: &Arc<View>, (environment, connection): &System, value: Value) -> Option<bool> {
        let (home, rotation) = (view.state.environment(environment).ok()?, view.state.rotation().of(environment));
        let secret = home.secret_by_id(value.0)?;
        let schedule = rotation.schedule(secret)?;
        let connection = &**rotation.connections.get(connection)?;
        let current = read_for(connection, &self.engine, &home.about, secret.id, secret.version(value.1)?).await.ok()?;
        let named = schedule.outside.as_ref().map(|outside| outside.user.clone());
        let named = named.filter(|user| !user.is_empty() && schedule.strategy != Strategy::TwoUsers);
        let user = named.or_else(|| current.user()).unwrap_or_else(|| secret.path.to_string());
        let login = Login { user, password: current.password()? };
        let outside = reach(&self.engine, view, (environment, connection), &self.outgoing, &self.clock).await.ok()?;
        outside.test(&login).await.ok()
    }

    async fn tell(&self, view: &View, (environment, connection): &System, lost: &[Value]) -> bool {
        let Ok(home) = view.state.environment(environment) else { return false };
        let paths: Vec<String> =
            lost.iter().filter_map(|(secret, _)| home.secret_by_id(*secret)).map(|secret| secret.path.to_string()).collect();
        let concern = Concern {
            kind: AlertKind::Rotation,
            severity: Severity::Critical,
            subject: format!("{environment}:{connection}"),
            text: text(environment, connection, &paths),
            manual: MANUAL,
        };
        concern.raise(&self.engine, "rotation").await
    }
}

fn text(environment: &EnvironmentName, connection: &ConnectionName, paths: &[String]) -> String {
    let (named, others) = paths.split_at(paths.len().min(NAMED_MAX));
    let (named, others) =
        (named.join(" "), if others.is_empty() { String::new() } else { format!(" and {} others", others.len()) });
    format!(
        "{connection} in {environment} rejects the passwords stored in {named}{others}: it may have been restored from a \
         backup. `holdfast rotate now {named} -e {environment}` sets new ones"
    )
}

/// Values that Holdfast has set in each outside system, the newest first.
fn changed(state: &State) -> BTreeMap<System, Vec<Value>> {
    let mut found: BTreeMap<System, Vec<(Reverse<Stamp>, Value)>> = BTreeMap::new();
    for home in state.open_environments() {
        let (name, rotation) = (&home.about.name, state.rotation().of(&home.about.name));
        if rotation.connections.is_empty() {
            continue;
        }
        for secret in home.secrets.values().filter(|secret| !rotation.runs.contains_key(&secret.id)) {
            let newest = secret.live().filter(|newest| newest.created_by.as_str() == FOUNDER);
            let outside = rotation.schedule(secret).and_then(|schedule| schedule.outside.as_ref());
            let (Some(newest), Some(outside)) = (newest, outside) else { continue };
            if rotation.connections.get(&outside.connection).is_some_and(|known| !known.is_paused && !known.kind.issues_keys()) {
                let values = found.entry((name.clone(), outside.connection.clone())).or_default();
                values.push((Reverse(newest.created), (secret.id, newest.number)));
            }
        }
    }
    let newest_first = |mut values: Vec<(Reverse<Stamp>, Value)>| {
        values.sort_unstable();
        values.into_iter().take(TRIED_MAX).map(|(_, value)| value).collect()
    };
    found.into_iter().map(|(system, values)| (system, newest_first(values))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alert_names_the_command_that_mends_it_and_a_section_of_the_manual() {
        let told = |count: usize| {
            let paths: Vec<String> = (0..count).map(|at| format!("db/{at}")).collect();
            text(&EnvironmentName::parse("production").unwrap(), &ConnectionName::parse("orders-db").unwrap(), &paths)
        };
        assert!(told(2).contains("stored in db/0 db/1: ") && told(2).contains("`holdfast rotate now db/0 db/1 -e production`"));
        assert!(told(11).contains("db/9 and 1 others: ") && told(11).contains("db/9 -e production`"), "{}", told(11));
        let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../ops/docs/operate/databases.md")).unwrap();
        let titles = page.lines().filter_map(|line| line.strip_prefix("## "));
        let sections: Vec<String> =
            titles.map(|title| format!("databases.md#{}", title.to_lowercase().replace(' ', "-"))).collect();
        assert!(sections.iter().any(|known| known == MANUAL), "{sections:?}");
    }
}
