//! Who says whose password changes in an outside system, and by which password somebody gets in.

use crate::decide::RequestContext;
use crate::ids::{ConnectionName, EnvironmentName, SecretPath};
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::rotation::{Connection, Phase, Target};
use crate::secret::Secret;
use std::sync::Arc;

impl RequestContext<'_> {
    /// The connection, for somebody who says whom the system behind it lets in: so may only somebody who could let himself in. A webhook may have
    /// no administrator: then whoever governs it.
    pub(in crate::decide) fn permit_connection_admin(
        &self,
        environment: &EnvironmentName,
        name: &ConnectionName,
    ) -> Result<&Arc<Connection>, Rejection> {
        let connection = self.state.rotation.environment(environment).connections.get(name);
        // A caller with neither right gets the same refusal whether the connection exists or not. It does not name the administrator's path.
        let govern = || self.permit_connection(environment, name);
        match connection.and_then(|connection| connection.admin.clone()) {
            Some(admin) => {
                let read = self.permit(Capability::Read, environment, admin).map(drop);
                read.map_err(|denied| govern().err().unwrap_or(denied))?;
            }
            None => govern()?,
        }
        connection.ok_or_else(|| Rejection::not_found("connection", name))
    }

    /// An outside system gets the value that stands there when it does not take a new one, or when somebody writes while the secret changes.
    /// So whoever writes there may read it: others would log in by a password that they chose. Where a schedule leaves the user to the value,
    /// nothing begins with a value that does not log in already.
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
