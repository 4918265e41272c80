//! Rotation target for Redis 6+ and Valkey, using ACLs.
//!
//! Passwords are set as SHA-256 hashes. ACL changes are saved immediately, because a restart would otherwise restore old
//! passwords. ACLs are not replicated, so every server must be listed and is updated separately.

mod resp;
mod session;
mod topology;

use std::time::Duration;

use crate::dialer::Dialer;
use crate::rotation::login_error::{LoginError, is_accepted, wait_for_authentication, wait_for_session};
use crate::{Endpoint, Login, Privileges, RotationTarget, TargetError, TargetFuture};
use session::Session;
use topology::ServerRole;

const PORT: u16 = 6379;
/// Timeout per server for the checks before a password change.
const PRECHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// A set of Redis servers with the same users.
pub(crate) struct Redis {
    servers: Vec<Dialer>,
    administrator: Login,
}

impl Redis {
    pub(crate) fn new(endpoint: &Endpoint, administrator: Login) -> Result<Redis, TargetError> {
        let servers =
            endpoint.address.split(',').map(|address| Dialer::new(address, PORT, &endpoint.tls)).collect::<Result<_, _>>()?;
        Ok(Redis { servers, administrator })
    }

    async fn connect(&self, dialer: &Dialer) -> Result<Session, TargetError> {
        let session = wait_for_session(|| Session::open(dialer, &self.administrator)).await;
        session.map_err(|error| error.into_admin_error(&self.administrator.user, dialer))
    }

    /// Applies a change to every server. A refusal is reported as `Unavailable` if another server was changed.
    async fn apply_to_all(&self, change: &Change<'_>) -> Result<u32, TargetError> {
        let mut sessions = 0;
        let mut changed = 0;
        let mut failed = None;
        for dialer in &self.servers {
            match self.with_timeout(dialer, self.apply(dialer, change)).await {
                Ok(count) => {
                    sessions += count;
                    changed += 1;
                }
                Err(error) => {
                    failed.get_or_insert(error);
                    // Revocations continue on the remaining servers, but a password change stops.
                    if matches!(change, Change::Set(..)) {
                        break;
                    }
                }
            }
        }
        match failed {
            None => Ok(sessions),
            Some(TargetError::Refused(why)) if changed > 0 => Err(TargetError::Unavailable(format!(
                "only {changed} of {} Redis servers were updated: {why}",
                self.servers.len()
            ))),
            Some(error) => Err(error),
        }
    }

    async fn apply(&self, dialer: &Dialer, change: &Change<'_>) -> Result<u32, TargetError> {
        let mut session = self.connect(dialer).await?;
        match *change {
            Change::Set(login, template) => session.set_password(login, template).await.map(|()| 0),
            Change::Lock(user) => session.lock_user(user).await,
            Change::EndSessions(user) => session.end_sessions(user).await.map(|()| 0),
            Change::Remove(user) => session.remove(user).await.map(|()| 0),
        }
    }

    /// Saves the users of one server, provided that it accepts `login`.
    async fn persist_on(&self, dialer: &Dialer, login: &Login) -> Result<(), TargetError> {
        let administrator = if login.user == self.administrator.user { login } else { &self.administrator };
        // One connection for the test and the save: a restart between them then breaks it, instead of saving the old password.
        let mut session = match wait_for_session(|| Session::open(dialer, login)).await {
            Ok(session) => session,
            Err(LoginError::Denied(_)) => return Err(TargetError::Unavailable(format!("{dialer} no longer accepts it"))),
            Err(error) => return Err(error.into_admin_error(&administrator.user, dialer)),
        };
        session.authenticate(administrator).await.map_err(|error| error.into_admin_error(&administrator.user, dialer))?;
        // A server without a file for its users is never changed, so it has nothing to save.
        session.try_save().await.map(drop)
    }

    /// Limits one server to its share of the call timeout, so that an unreachable one does not block the others.
    async fn with_timeout<T>(
        &self,
        dialer: &Dialer,
        call: impl Future<Output = Result<T, TargetError>>,
    ) -> Result<T, TargetError> {
        let share = TargetError::TIMEOUT / u32::try_from(self.servers.len()).unwrap_or(u32::MAX);
        tokio::time::timeout(share, call).await.unwrap_or_else(|_| Err(dialer.unavailable(&"no answer in time")))
    }

    /// Reports a server that the connection omits. This cannot be determined while a listed server is unreachable.
    async fn topology_problem(&self) -> Option<String> {
        let mut positions = Vec::new();
        for dialer in &self.servers {
            let call = async { ServerRole::query(&mut self.connect(dialer).await?).await };
            positions.push(tokio::time::timeout(PRECHECK_TIMEOUT, call).await.ok()?.ok()?);
        }
        topology::problem(&positions)
    }

    /// Sets a password on every server. Checks for refusals first, because a partial change would lock clients out of some
    /// servers.
    async fn set_on_all(&self, login: &Login, template: Option<&str>) -> Result<(), TargetError> {
        for dialer in self.servers.iter().skip(1) {
            let check = async { self.connect(dialer).await?.check_set(login, template).await };
            // An unreachable server must not prevent restoring an old password on the others.
            if let Ok(Err(refused @ TargetError::Refused(_))) = tokio::time::timeout(PRECHECK_TIMEOUT, check).await {
                return Err(refused);
            }
        }
        self.apply_to_all(&Change::Set(login, template)).await.map(drop)
    }
}

/// An operation to apply to every server.
enum Change<'a> {
    Set(&'a Login, Option<&'a str>),
    Lock(&'a str),
    EndSessions(&'a str),
    Remove(&'a str),
}

impl RotationTarget for Redis {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>> {
        Box::pin(async move {
            let mut missing = Vec::new();
            for dialer in &self.servers {
                missing.extend(self.connect(dialer).await?.rotation_problems(&self.administrator.user, users).await?);
            }
            // Only rotations need the complete topology: a lease on just one server leaves no old password behind on the others.
            if !users.is_empty() {
                missing.extend(self.topology_problem().await);
            }
            Ok(missing)
        })
    }

    fn set_password<'a>(&'a self, login: &'a Login, template: Option<&'a str>) -> TargetFuture<'a, ()> {
        Box::pin(async move {
            match self.topology_problem().await {
                Some(problem) => Err(TargetError::Refused(problem)),
                None => self.set_on_all(login, template).await,
            }
        })
    }

    fn exists<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async move {
            for dialer in &self.servers {
                if self.connect(dialer).await?.exists(user).await? {
                    return Ok(Some(true));
                }
            }
            Ok(Some(false))
        })
    }

    fn can_alternate<'a>(&'a self, user: &'a str, _other: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async move {
            for dialer in &self.servers {
                if self.connect(dialer).await?.is_enabled(user).await? {
                    return Ok(Some(false));
                }
            }
            Ok(Some(true))
        })
    }

    fn test<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, bool> {
        Box::pin(async move {
            for dialer in &self.servers {
                if !is_accepted(wait_for_authentication(|| Session::open(dialer, login)).await)? {
                    return Ok(false);
                }
            }
            Ok(true)
        })
    }

    fn persist<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, ()> {
        Box::pin(async move {
            for dialer in &self.servers {
                self.persist_on(dialer, login).await.map_err(|why| {
                    TargetError::Unavailable(format!("the password of {} may not survive a restart: {why}", login.user))
                })?;
            }
            Ok(())
        })
    }

    fn lock_user<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<u32>> {
        Box::pin(async move { self.apply_to_all(&Change::Lock(user)).await.map(Some) })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.apply_to_all(&Change::EndSessions(user)).await.map(drop) })
    }

    /// Redis users cannot expire, so the user stays valid until `remove`.
    fn create<'a>(&'a self, login: &'a Login, privileges: &'a Privileges, _until_unix: u64) -> TargetFuture<'a, ()> {
        Box::pin(self.set_on_all(login, Some(&privileges.role)))
    }

    fn remove<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.apply_to_all(&Change::Remove(user)).await.map(drop) })
    }
}
