//! Tests issued keys that no rotation has published. A rollback or a restore may have brought back one that Holdfast has revoked.

use super::Rotator;
use super::issuer::{key_in, reach_issuer};
use super::outside::read_for;
use node_core::concern::Concern;
use node_core::engine::View;
use node_core::fault;
use node_domain::State;
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::SecretId;
use node_domain::rotation::Connection;
use node_domain::secret::{Secret, Version};
use node_domain::state::EnvironmentAbout;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A key that fails is tested once more after this time, because a new one may not have reached all of the vendor's servers.
const PERIOD: Duration = Duration::from_secs(20);
const PERIOD_OF_TESTS: Duration = Duration::from_secs(1);
/// Periods to wait after a target did not answer. Each test through a webhook is an audit record.
const PERIODS_AFTER_ERROR: u32 = 15;

/// The current version of a secret whose keys a target issues.
struct WrittenKey<'a> {
    environment: &'a EnvironmentAbout,
    connection: &'a Connection,
    user: &'a str,
    secret: &'a Secret,
    version: &'a Version,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// It is tested after this many periods.
    Waiting(u32),
    FailedOnce,
    Done,
}

impl Rotator {
    /// Runs for as long as this node leads.
    pub(super) async fn test_written_keys(&self) {
        let period = if fault::is_set("rotation: nothing arrives late") { PERIOD_OF_TESTS } else { PERIOD };
        let mut progress = BTreeMap::<(SecretId, u64), Progress>::new();
        loop {
            tokio::time::sleep(period).await;
            let (view, before) = (self.engine.view(), std::mem::take(&mut progress));
            for key in written_keys(&view.state) {
                let id = (key.secret.id, key.version.number);
                let next = match before.get(&id).copied().unwrap_or(Progress::Waiting(0)) {
                    Progress::Done => Progress::Done,
                    Progress::Waiting(periods @ 1..) => Progress::Waiting(periods - 1),
                    earlier => match self.is_accepted(&view, &key).await {
                        None => Progress::Waiting(PERIODS_AFTER_ERROR),
                        Some(true) => Progress::Done,
                        Some(false) if earlier == Progress::FailedOnce && self.alert_of(&key).await => Progress::Done,
                        Some(false) => Progress::FailedOnce,
                    },
                };
                progress.insert(id, next);
            }
        }
    }

    /// `None` if the target could not be asked.
    async fn is_accepted(&self, view: &Arc<View>, written: &WrittenKey<'_>) -> Option<bool> {
        let WrittenKey { environment, connection, user, secret, version } = *written;
        let issuer = reach_issuer(&self.engine, view, (&environment.name, connection), &self.outgoing, &self.clock).await.ok()?;
        let value = read_for(connection, &self.engine, environment, secret.id, version).await.ok()?;
        let Some(key) = key_in(connection.kind, &value) else { return Some(false) };
        issuer.test(user, &key).await.ok().map(|id| id.is_some())
    }

    async fn alert_of(&self, key: &WrittenKey<'_>) -> bool {
        let (environment, path, connection) = (&key.environment.name, &key.secret.path, &key.connection.name);
        let concern = Concern {
            kind: AlertKind::Rotation,
            severity: Severity::Critical,
            subject: format!("{environment}:{path} key rejected"),
            text: format!(
                "{connection} rejects the key that readers of {path} in {environment} get: it may be mistyped, or a restore may have brought \
                 back a revoked one. `holdfast rotate now {path} -e {environment}` issues a new one"
            ),
            manual: "databases.md#a-database-that-comes-back-from-a-backup",
        };
        concern.raise(&self.engine, "rotation").await
    }
}

fn written_keys(state: &State) -> Vec<WrittenKey<'_>> {
    let mut found = Vec::new();
    for home in state.open_environments() {
        let rotation = state.rotation().of(&home.about.name);
        found.extend(rotation.ledgers.iter().filter_map(|(id, ledger)| {
            let secret = home.secret_by_id(*id)?;
            let version = secret.live().filter(|version| ledger.key_of(version.number).is_none())?;
            // A value goes only where its schedule still sends it.
            let target =
                rotation.schedule(secret)?.outside.as_ref().filter(|target| target.connection == ledger.account.connection)?;
            let connection = rotation.issuer(&target.connection).filter(|connection| !connection.is_paused)?;
            let is_being_replaced = rotation.runs.get(id).is_some_and(|run| !run.is_finished());
            (!is_being_replaced).then_some(WrittenKey {
                environment: &home.about,
                connection,
                user: &ledger.account.user,
                secret,
                version,
            })
        }));
    }
    found
}
