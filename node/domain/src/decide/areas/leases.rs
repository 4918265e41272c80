//! Decides requests for dynamic credentials: roles, and the creation, renewal and revocation of leases.

use crate::areas::AreaEvent;
use crate::areas::leases::{
    CredsRole, Lease, LeaseSelector, LeaseSpec, LeasesCommand, LeasesEvent, LeasesSystemCommand, Phase, creds_path, creds_prefix,
};
use crate::decide::guard::alerts;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext, quota};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::{ConnectionName, CredsRoleName, EnvironmentName, LeaseName, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};
use crate::rotation::Connection;
use crate::state::State;
use std::sync::Arc;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &LeasesCommand) -> DecideResult {
    match command.clone() {
        LeasesCommand::PutRole { environment, role } => ctx.put_creds_role(environment, *role),
        LeasesCommand::DeleteRole { environment, name } => {
            ctx.permit_governance(&environment, &creds_prefix(name.as_str()))?;
            ctx.state.creds_role(&environment, &name)?;
            done(LeasesEvent::RoleDeleted { environment, name })
        }
        LeasesCommand::ListRoles { environment } => ctx.list(environment, creds_prefix(""), Operation::CredsRoleList),
        LeasesCommand::Create { environment, role, user, ttl_ms } => ctx.create_credentials(environment, &role, user, ttl_ms),
        LeasesCommand::List { environment, prefix } => {
            let role = prefix.split('/').next().unwrap_or_default();
            ctx.list(environment, creds_prefix(role), Operation::LeaseList)
        }
        LeasesCommand::Renew { environment, lease, increment_ms } => ctx.renew_lease(environment, lease, increment_ms),
        LeasesCommand::Revoke { environment, which: selector } => {
            let leases = ctx.leases_for(&environment, &selector, Capability::Delete)?;
            // Skips leases that are already being revoked, unless that has failed: those are retried now.
            let revocable = leases.into_iter().filter(|lease| lease.phase != Phase::Ending || lease.failures > 0);
            let event = |environment, subject, leases| LeasesEvent::Revoked { environment, about: subject, leases };
            close_leases(environment, &selector, Operation::LeaseRevoke, revocable, event)
        }
        LeasesCommand::Forget { environment, which: selector } => {
            let leases = ctx.leases_for(&environment, &selector, Capability::Governance)?;
            let event = |environment, subject, leases| LeasesEvent::Forgotten { environment, about: subject, leases };
            close_leases(environment, &selector, Operation::LeaseForget, leases.into_iter(), event)
        }
    }
}

/// Rejects a retried request if its reply shows a role or lease that the caller may no longer see.
///
/// The other replies show neither: a revocation returns at most a count. A new user's password cannot be returned twice, so the
/// node abandons that lease and requests another.
pub(super) fn permit_retry(ctx: &RequestContext<'_>, command: &LeasesCommand) -> Result<(), Rejection> {
    use LeasesCommand as C;
    match command {
        C::PutRole { environment, role } => ctx.permit_governance(environment, &creds_prefix(role.name.as_str())),
        C::DeleteRole { environment, name } => ctx.permit_governance(environment, &creds_prefix(name.as_str())),
        C::Renew { environment, lease, .. } => ctx.lease_for(environment, lease, Capability::Update).map(drop),
        C::Create { .. } | C::Revoke { .. } | C::Forget { .. } | C::ListRoles { .. } | C::List { .. } => Ok(()),
    }
}

impl RequestContext<'_> {
    /// Needs `governance`, because a role grants access to the external system.
    fn put_creds_role(&self, environment: EnvironmentName, role: CredsRole) -> DecideResult {
        self.permit_governance(&environment, &creds_prefix(role.name.as_str()))?;
        role.check()?;
        if self.state.rotation.environment(&environment).connections.contains_key(&role.connection) {
            if self.permit_connection_admin(&environment, &role.connection)?.kind.issues_keys() {
                let name = &role.connection;
                return Err(Rejection::invalid(format!("connection {name} issues keys for rotation, and cannot create users")));
            }
        } else {
            // The role has no effect until the connection exists. See `permit_waiting_roles`.
            self.permit_connection(&environment, &role.connection)?;
        }
        let old = self.state.areas.leases.role(&environment, &role.name);
        if old.is_none() {
            let leases = &self.state.areas.leases;
            quota::CREDENTIALS_ROLES.check(leases.roles_count(), &environment, || leases.roles(&environment).count())?;
        }
        let version = old.map_or(1, |old| old.version + 1);
        done(LeasesEvent::RolePut { environment, role: Box::new(CredsRole { version, ..role }) })
    }

    /// Requires permission to write the roles that already name a new connection, because creating it activates them.
    pub(in crate::decide) fn permit_waiting_roles(
        &self,
        environment: &EnvironmentName,
        connection: &ConnectionName,
    ) -> Result<(), Rejection> {
        let waiting = self.state.areas.leases.roles(environment).filter(|role| role.connection == *connection);
        waiting.map(|role| creds_prefix(role.name.as_str())).try_for_each(|role| self.permit_governance(environment, &role))
    }

    fn create_credentials(&self, environment: EnvironmentName, name: &CredsRoleName, user: String, ttl_ms: u64) -> DecideResult {
        self.permit(Capability::Read, &environment, creds_path(name.as_str())?)?;
        let role = self.state.creds_role(&environment, name)?;
        let (_, mount_max_ms) = self.state.database_role_in_mount(&environment, name.as_str());
        let max_ms = mount_max_ms.map_or(role.ttl_ms_max, |ms| ms.min(role.ttl_ms_max));
        let ttl_ms = if ttl_ms == 0 { role.ttl_ms.min(max_ms) } else { ttl_ms };
        if !(limits::LEASE_MS_MIN..=max_ms).contains(&ttl_ms) {
            let max_seconds = max_ms / 1000;
            return Err(Rejection::invalid(format!(
                "the TTL for credentials of {name} must be 1 to {max_seconds} seconds, not {}",
                ttl_ms / 1000
            )));
        }
        if user.is_empty() || user.len() > limits::USER_BYTES_MAX || user.contains(char::is_control) {
            return Err(Rejection::invalid("the node that received the request did not supply a database user name"));
        }
        if self.token.terms.uses_left == Some(1) {
            return Err(Rejection::invalid(
                "this was the last use of the token, so the credentials would be revoked with it at once: use a token with more \
                 uses",
            ));
        }
        let connection = self.state.connection(&environment, &role.connection)?;
        if connection.is_paused {
            return Err(Rejection::Conflict {
                path: format!("connection {}", connection.name),
                found: "paused".into(),
                expected: format!("active: run holdfast connection check {}", connection.name),
            });
        }
        self.check_lease_quota()?;
        let now = self.context.stamp;
        let spec = LeaseSpec {
            connection: role.connection.clone(),
            user,
            rights_of: role.rights_of.clone(),
            token: self.token.accessor,
            request: self.context.request,
            ttl_ms: role.ttl_ms,
            expires: now.plus_ms(ttl_ms),
            latest: now.plus_ms(max_ms),
        };
        let lease = LeaseName::new(name, self.seq(0).0);
        done(LeasesEvent::Begun { environment, lease, beginning: Box::new(spec) })
    }

    fn check_lease_quota(&self) -> Result<(), Rejection> {
        let leases = &self.state.areas.leases;
        quota::LEASES.check(leases.count(), &self.token.principal, || leases.owned_count(&self.token.principal))
    }

    /// Looks up a lease for an action by its holder or by a caller with `capability`. Others learn nothing about it.
    fn lease_for(
        &self,
        environment: &EnvironmentName,
        name: &LeaseName,
        capability: Capability,
    ) -> Result<&Arc<Lease>, Rejection> {
        let existing = self.state.areas.leases.lease(environment, name);
        // A lease that has expired or was revoked is no longer stored. A client that may use its role gets "not found" instead of
        // a denial, so that it requests new credentials.
        let may_have_held = || {
            capability != Capability::Governance
                && self.state.token_could(self.token, Capability::Read, Some(environment), &creds_prefix(name.role()))
        };
        if !existing.map_or_else(may_have_held, |lease| self.may_act_as_holder(lease, capability)) {
            self.permit_leases(capability, environment, name.role())?;
        }
        existing.ok_or_else(|| Rejection::missing(ObjectKind::Lease, name))
    }

    /// Holding a lease never replaces `governance`, which allows forgetting the lease and leaving its database user behind.
    fn may_act_as_holder(&self, lease: &Lease, capability: Capability) -> bool {
        let is_own = lease.principal == self.token.principal && !self.access().is_out_of_scope(Some(&lease.environment));
        is_own && capability != Capability::Governance
    }

    /// Does not check the seal: a lease can be revoked while its environment is sealed.
    fn permit_leases(&self, capability: Capability, environment: &EnvironmentName, role: &str) -> Result<(), Rejection> {
        let subject = creds_prefix(role);
        let permit = self.state.authorize(&self.access(), capability, Some(environment), subject.as_str());
        permit.map(drop).map_err(|rejection| self.classify_denial(environment, &subject, rejection))
    }

    fn renew_lease(&self, environment: EnvironmentName, name: LeaseName, increment_ms: u64) -> DecideResult {
        let lease = self.lease_for(&environment, &name, Capability::Update)?;
        let now = self.context.stamp;
        if lease.phase != Phase::Active || self.state.revocation_reason(lease, now).is_some() {
            let found = if lease.phase == Phase::Making { "still being created" } else { "being revoked" };
            return Err(Rejection::Conflict { path: format!("lease {name}"), found: found.into(), expected: "active".into() });
        }
        let increment_ms = if increment_ms == 0 { lease.beginning.ttl_ms } else { increment_ms };
        let expires = now.plus_ms(increment_ms.max(limits::LEASE_MS_MIN)).min(lease.beginning.latest);
        done(LeasesEvent::Renewed { environment, lease: name, expires })
    }

    /// Returns the selected leases if the caller may act on all of them. A partial result would look like a complete one.
    fn leases_for(
        &self,
        environment: &EnvironmentName,
        selector: &LeaseSelector,
        capability: Capability,
    ) -> Result<Vec<Arc<Lease>>, Rejection> {
        if let LeaseSelector::One(name) = selector {
            return Ok(vec![self.lease_for(environment, name, capability)?.clone()]);
        }
        let prefix = if let LeaseSelector::Under(prefix) = selector { prefix.as_str() } else { "" };
        if prefix.len() > limits::NAME_BYTES_MAX {
            return Err(Rejection::invalid(format!("a lease prefix can have at most {} bytes", limits::NAME_BYTES_MAX)));
        }
        let are_own = matches!(selector, LeaseSelector::Of(principal) if *principal == self.token.principal);
        match prefix.split_once('/') {
            Some((role, _)) => self.permit_leases(capability, environment, role)?,
            None if are_own && capability != Capability::Governance => {}
            None => {
                let permit = self.state.authorize_under(&self.access(), capability, environment, creds_prefix(prefix));
                permit.map_err(|rejection| self.classify_denial(environment, prefix, rejection))?;
            }
        }
        self.state.environment(environment)?;
        let leases: Vec<_> = self.state.areas.leases.select(environment, selector).cloned().collect();
        let mut permitted = "";
        for lease in &leases {
            let role = lease.name.role();
            if role != permitted && !self.may_act_as_holder(lease, capability) {
                self.permit_leases(capability, environment, role)?;
                permitted = role;
            }
        }
        Ok(leases)
    }
}

/// Records `event` for as many leases as fit in one record, and returns their count. The request is audited even if there are
/// none.
fn close_leases(
    environment: EnvironmentName,
    selector: &LeaseSelector,
    operation: Operation,
    leases: impl Iterator<Item = Arc<Lease>>,
    event: impl FnOnce(EnvironmentName, String, Vec<LeaseName>) -> LeasesEvent,
) -> DecideResult {
    let leases: Vec<_> = leases.take(limits::LEASES_REVOKED_MAX).map(|lease| lease.name.clone()).collect();
    let subject = selector.to_string();
    let count = leases.len() as u64;
    let event = if leases.is_empty() {
        Event::Observed { operation, environment: Some(environment), subject }
    } else {
        Event::Area(AreaEvent::Leases(event(environment, subject, leases)))
    };
    Ok((vec![event], CommandReply::Versions(vec![count])))
}

/// Decides the cluster's own lease commands, rechecking their preconditions against the current state.
pub(super) fn system_command(state: &State, context: &Context, command: &LeasesSystemCommand) -> DecideResult {
    let now = context.stamp;
    let find = |environment, name: &LeaseName| {
        state.areas.leases.lease(environment, name).ok_or_else(|| Rejection::missing(ObjectKind::Lease, name))
    };
    match command.clone() {
        LeasesSystemCommand::Made { environment, lease: name } => {
            let lease = find(&environment, &name)?;
            // After the deadline the leader removes the user, so the credentials must not be returned.
            if lease.phase != Phase::Making || now >= lease.creation_deadline() {
                return Err(conflict(&name, "being revoked", "still being created"));
            }
            done(LeasesEvent::Made { environment, lease: name })
        }
        LeasesSystemCommand::Abandon { environment, lease: name, why } => {
            if find(&environment, &name)?.phase == Phase::Ending {
                return Err(conflict(&name, "being revoked", "active"));
            }
            done(LeasesEvent::Expired { environment, lease: name, why: truncate(&why) })
        }
        LeasesSystemCommand::Expire { environment, lease: name } => {
            let why =
                state.revocation_reason(find(&environment, &name)?, now).ok_or_else(|| conflict(&name, "active", "over"))?;
            done(LeasesEvent::Expired { environment, lease: name, why: why.to_owned() })
        }
        LeasesSystemCommand::Fail { environment, lease: name, failures, why } => {
            let lease = find(&environment, &name)?;
            if lease.phase != Phase::Ending || lease.failures != failures {
                return Err(conflict(&name, "in another removal attempt", "in the one that failed"));
            }
            let alert = (failures + 1 == limits::LEASE_TRIES_MAX).then(|| irrevocable_alert(state, lease, &why)).flatten();
            let (mut events, reply) = done(LeasesEvent::Failed { environment, lease: name, why: truncate(&why) })?;
            events.extend(alert);
            Ok((events, reply))
        }
        LeasesSystemCommand::End { environment, lease: name } => {
            if find(&environment, &name)?.phase != Phase::Ending {
                return Err(conflict(&name, "active", "being revoked"));
            }
            done(LeasesEvent::Ended { environment, lease: name })
        }
    }
}

/// The subject is the connection, so all leases of an unreachable database share one alert.
fn irrevocable_alert(state: &State, lease: &Lease, why: &str) -> Option<Event> {
    let environment = &lease.environment;
    let connection = &lease.beginning.connection;
    let text = format!(
        "the lease {} in {environment} has ended, but its user {} could not be removed from {connection}: {why}",
        lease.name, lease.beginning.user
    );
    let text = crate::guard::with_manual(&text, "operate/alerts.md#a-lease-does-not-end");
    alerts::alert(state, AlertKind::Lease, Severity::Critical, &format!("{environment}:{connection}"), text)
}

impl State {
    /// Why a lease must be revoked at `now`. `None` if it is still valid, or already being revoked.
    #[must_use]
    pub fn revocation_reason(&self, lease: &Lease, now: Stamp) -> Option<&'static str> {
        match lease.phase {
            Phase::Ending => return None,
            Phase::Making if now >= lease.creation_deadline() => {
                return Some("the creation of its database user was never confirmed");
            }
            _ if now >= lease.beginning.expires => return Some("it expired"),
            _ => {}
        }
        match self.token_since(&lease.beginning.token, lease.begun).filter(|token| token.is_valid_at(now)) {
            None => Some("the token that requested it expired or was revoked"),
            Some(token) => self.is_disabled(token).then_some("the principal that requested it is disabled"),
        }
    }

    fn creds_role(&self, environment: &EnvironmentName, name: &CredsRoleName) -> Result<&Arc<CredsRole>, Rejection> {
        let role = self.areas.leases.role(environment, name);
        role.ok_or_else(|| Rejection::missing(ObjectKind::CredentialRole, name))
    }

    fn connection(&self, environment: &EnvironmentName, name: &ConnectionName) -> Result<&Arc<Connection>, Rejection> {
        let connection = self.rotation.environment(environment).connections.get(name);
        connection.ok_or_else(|| Rejection::missing(ObjectKind::Connection, name))
    }
}

fn conflict(name: &LeaseName, found: &str, expected: &str) -> Rejection {
    Rejection::Conflict { path: format!("lease {name}"), found: found.to_owned(), expected: expected.to_owned() }
}

fn truncate(text: &str) -> String {
    limits::truncate(text.to_owned(), limits::ALERT_TEXT_BYTES_MAX)
}

fn done(event: LeasesEvent) -> DecideResult {
    Ok((vec![Event::Area(AreaEvent::Leases(event))], CommandReply::Done))
}
