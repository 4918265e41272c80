//! The current value of a secret that has a rotation target, and the test of whether that target accepts it.

use super::key_issuer::{key_in, open_issuer};
use super::target::{open_target, read_for};
use crate::outgoing::Outgoing;
use node_adapters::Login;
use node_core::clock::Clock;
use node_core::engine::{Engine, View};
use node_domain::decide::SYSTEM_PRINCIPAL;
use node_domain::ids::{EnvironmentName, Stamp};
use node_domain::rotation::{Connection, EnvironmentRotations, Strategy};
use node_domain::secret::Secret;
use std::sync::Arc;

/// The most values of one connection that are tested in one pass.
pub(crate) const TESTED_MAX: usize = 100;

/// The password or issued key that readers of a secret get.
pub(crate) struct StoredValue {
    pub(crate) secret: Arc<Secret>,
    pub(crate) connection: Arc<Connection>,
    pub(crate) created: Stamp,
    /// Whether a rotation has tested this version in the target.
    pub(super) is_verified: bool,
    /// The user, unless the value or the path names it.
    user: Option<String>,
}

impl StoredValue {
    /// `None` without a value or a target, and while a rotation is replacing the value.
    pub(crate) fn new(rotation: &EnvironmentRotations, secret: &Arc<Secret>) -> Option<StoredValue> {
        let version = secret.live()?;
        let schedule = rotation.schedule(secret)?;
        let target = schedule.outside.as_ref()?;
        let connection = rotation.connections.get(&target.connection)?;
        let signs_requests = rotation.administered_by(&secret.path).any(|other| other.kind.is_webhook());
        if signs_requests || rotation.runs.get(&secret.id).is_some_and(|run| !run.is_published()) {
            return None;
        }
        let ledger = rotation.ledgers.get(&secret.id).filter(|ledger| ledger.account.connection == target.connection);
        let (is_verified, user) = match ledger {
            Some(ledger) => (ledger.key_of(version.number).is_some(), &ledger.account.user),
            None => (version.created_by.as_str() == SYSTEM_PRINCIPAL, &target.user),
        };
        let user = (!user.is_empty() && schedule.strategy != Strategy::TwoUsers).then(|| user.clone());
        Some(StoredValue { secret: secret.clone(), connection: connection.clone(), created: version.created, is_verified, user })
    }

    /// Tests whether the target accepts the value. Sending it to a webhook is recorded in the audit log.
    ///
    /// # Errors
    /// If the value cannot be decrypted, or the target does not respond.
    pub(crate) async fn is_accepted(
        &self,
        engine: &Engine,
        view: &Arc<View>,
        environment: &EnvironmentName,
        outgoing: &Outgoing,
        clock: &Arc<dyn Clock>,
    ) -> Result<bool, String> {
        let env = view.state.environment(environment).map_err(|rejection| rejection.to_string())?;
        let connection = &*self.connection;
        let path = self.secret.path.as_str();
        let version = self.secret.live().ok_or("the secret has no value")?;
        let value = read_for(connection, engine, &env.metadata, self.secret.id, version).await?;
        if connection.kind.issues_keys() {
            let Some(key) = key_in(connection.kind, &value) else { return Ok(false) };
            let issuer = open_issuer(engine, view, environment, connection, outgoing, clock).await?;
            let id = issuer.test(self.user.as_deref().unwrap_or(path), &key).await.map_err(|error| error.to_string())?;
            return Ok(id.is_some());
        }
        let Some(password) = value.password() else { return Ok(false) };
        let login = Login { user: self.user.clone().or_else(|| value.user()).unwrap_or_else(|| path.to_owned()), password };
        let target = open_target(engine, view, environment, connection, outgoing, clock).await?;
        target.test(&login).await.map_err(|error| error.to_string())
    }
}
