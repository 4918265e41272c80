//! Permission checks for choosing the accounts and passwords of a rotation target.

use crate::decide::RequestContext;
use crate::ids::{ConnectionName, EnvironmentName, SecretPath};
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};
use crate::rotation::{Connection, Phase, Target};
use crate::secret::Secret;
use std::sync::Arc;

impl RequestContext<'_> {
    /// Returns a connection for a caller who manages accounts in its target. That needs `read` on the administrator's secret or,
    /// for a webhook without one, `governance` on the connection.
    pub(in crate::decide) fn permit_connection_admin(
        &self,
        environment: &EnvironmentName,
        name: &ConnectionName,
    ) -> Result<&Arc<Connection>, Rejection> {
        let connection = self.state.rotation.environment(environment).connections.get(name);
        // A caller with neither permission gets the same error whether or not the connection exists. It does not name the
        // administrator's path.
        let govern = || self.permit_connection(environment, name);
        match connection.and_then(|connection| connection.admin.clone()) {
            Some(admin) => {
                let read = self.permit(Capability::Read, environment, admin).map(drop);
                read.map_err(|denied| govern().err().unwrap_or(denied))?;
            }
            None => govern()?,
        }
        connection.ok_or_else(|| Rejection::missing(ObjectKind::Connection, name))
    }

    /// Requires `read` to write a value that may be sent to a rotation target, because the writer could log in with it.
    ///
    /// A target gets the stored value if it rejects a new one, or if the secret is written during a rotation. A schedule that
    /// takes the user name from the value is exempt until a rotation runs, because that starts only if the value already logs in.
    pub(in crate::decide) fn permit_target_value(
        &self,
        environment: &EnvironmentName,
        path: &SecretPath,
        existing: Option<&Secret>,
    ) -> Result<(), Rejection> {
        let rotation = self.state.rotation.environment(environment);
        let run = existing.and_then(|secret| rotation.runs.get(&secret.id));
        let is_rotating = run.is_some_and(|run| run.beginning.account.is_some() && run.phase != Phase::Waiting);
        let schedule = rotation.schedules.get(&Target::Secret(path.clone()));
        let remote = schedule.and_then(|schedule| schedule.outside.as_ref());
        if !is_rotating && remote.is_none_or(|remote| remote.user.is_empty() && remote.second_user.is_empty()) {
            return Ok(());
        }
        let with_hint = |rejection: Rejection| rejection.with_detail("; a value written there may be sent to a rotation target");
        self.permit(Capability::Read, environment, path.clone()).map(drop).map_err(with_hint)
    }
}
