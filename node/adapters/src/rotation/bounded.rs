//! Guards for every rotation target: a timeout, input validation, and protection against locking out the administrator.

use crate::generate::PasswordPolicy;
use crate::{Login, Privileges, RotationTarget, TargetError, TargetFuture, panics};

/// Shorter passwords are not redacted from errors, because they would match unrelated text.
pub(crate) const REDACT_BYTES_MIN: usize = 6;

/// Wraps a rotation target in the common guards.
pub(crate) struct BoundedTarget {
    target: Result<Box<dyn RotationTarget>, TargetError>,
    /// The target's name in error messages.
    server: String,
    /// The administrator's user name, or empty.
    administrator: String,
}

impl BoundedTarget {
    pub(crate) fn new(
        target: Result<Box<dyn RotationTarget>, TargetError>,
        server: String,
        administrator: String,
    ) -> BoundedTarget {
        BoundedTarget { target, server, administrator }
    }

    fn target(&self) -> Result<&dyn RotationTarget, TargetError> {
        self.target.as_deref().map_err(Clone::clone)
    }

    async fn timed<T>(&self, future: TargetFuture<'_, T>) -> Result<T, TargetError> {
        with_timeout(&self.server, future).await
    }

    /// Validates a user name and rejects the administrator, who must not be locked or removed.
    fn check_not_admin<'u>(&self, user: &'u str) -> Result<&'u str, TargetError> {
        if !user.is_empty() && user == self.administrator {
            return Err(TargetError::Refused(format!(
                "cannot lock out {user}: Holdfast itself logs in to {} as that user",
                self.server
            )));
        }
        validate_user(user)
    }
}

impl RotationTarget for BoundedTarget {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>> {
        Box::pin(async move {
            users.iter().try_for_each(|user| validate_user(user).map(drop))?;
            self.timed(self.target()?.check(users)).await
        })
    }

    fn missing_privileges(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(async move { self.timed(self.target()?.missing_privileges()).await })
    }

    fn password_policy(&self) -> TargetFuture<'_, Option<PasswordPolicy>> {
        Box::pin(async move { self.timed(self.target()?.password_policy()).await })
    }

    fn exists<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async move { self.timed(self.target()?.exists(validate_user(user)?)).await })
    }

    fn set_password<'a>(&'a self, login: &'a Login, template: Option<&'a str>) -> TargetFuture<'a, ()> {
        Box::pin(async move {
            validate_login(login)?;
            let template = template.filter(|template| *template != login.user).map(validate_user).transpose()?;
            let target = self.target()?;
            let set = async {
                let refused = match target.set_password(login, template).await {
                    Err(TargetError::Refused(refused)) if login.user == self.administrator => refused,
                    result => return result,
                };
                // An administrator whose own password has changed already cannot log in with the old one to change it again.
                if target.test(login).await == Ok(true) {
                    target.persist(login).await
                } else {
                    Err(TargetError::Refused(refused))
                }
            };
            self.timed(Box::pin(set)).await.map_err(|error| redact(error, login))
        })
    }

    fn requires_password<'a>(&'a self, user: &'a str) -> TargetFuture<'a, bool> {
        Box::pin(async move { self.timed(self.target()?.requires_password(validate_user(user)?)).await })
    }

    fn can_alternate<'a>(&'a self, user: &'a str, other: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async move { self.timed(self.target()?.can_alternate(validate_user(user)?, validate_user(other)?)).await })
    }

    fn test<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, bool> {
        Box::pin(async move {
            validate_login(login)?;
            self.timed(self.target()?.test(login)).await.map_err(|error| redact(error, login))
        })
    }

    fn persist<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, ()> {
        Box::pin(async move {
            validate_login(login)?;
            self.timed(self.target()?.persist(login)).await.map_err(|error| redact(error, login))
        })
    }

    fn lock_user<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<u32>> {
        Box::pin(async move { self.timed(self.target()?.lock_user(self.check_not_admin(user)?)).await })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.timed(self.target()?.end_sessions(validate_user(user)?)).await })
    }

    fn end_replica_sessions<'a>(&'a self, user: &'a str, current: Option<&'a Login>) -> TargetFuture<'a, ()> {
        Box::pin(async move {
            let result = self.timed(self.target()?.end_replica_sessions(validate_user(user)?, current)).await;
            result.map_err(|error| current.into_iter().fold(error, redact))
        })
    }

    fn replica_problems(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(async move { self.timed(self.target()?.replica_problems()).await })
    }

    fn create<'a>(&'a self, login: &'a Login, privileges: &'a Privileges, until_unix: u64) -> TargetFuture<'a, ()> {
        Box::pin(async move {
            validate_login(login)?;
            self.check_not_admin(&login.user)?;
            validate_user(&privileges.role)?;
            self.timed(self.target()?.create(login, privileges, until_unix)).await.map_err(|error| redact(error, login))
        })
    }

    fn remove<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.timed(self.target()?.remove(self.check_not_admin(user)?)).await })
    }
}

/// Awaits a call to `server`, and turns a timeout or a driver panic into an error.
pub(crate) async fn with_timeout<T>(server: &str, future: TargetFuture<'_, T>) -> Result<T, TargetError> {
    let timed_out = || {
        let seconds = TargetError::TIMEOUT.as_secs();
        TargetError::Unavailable(format!(
            "{server} did not answer within {seconds} seconds: check that it is not overloaded, and that no firewall is in between"
        ))
    };
    let result = tokio::time::timeout(TargetError::TIMEOUT, panics::catch(future)).await.map_err(|_| timed_out())?;
    result.unwrap_or_else(|_| {
        Err(TargetError::Unavailable(format!(
            "the driver for {server} panicked, so the outcome is unknown; the node's log has the details"
        )))
    })
}

fn validate_user(user: &str) -> Result<&str, TargetError> {
    if user.is_empty() || user.chars().any(char::is_control) {
        return Err(TargetError::Refused(format!("invalid user name {user:?}: it is empty or contains control characters")));
    }
    Ok(user)
}

/// Validates the user name and the password. Some systems treat an empty password as none, and truncate one at a zero byte.
fn validate_login(login: &Login) -> Result<(), TargetError> {
    validate_user(&login.user)?;
    let password = login.password.expose();
    if password.is_empty() || password.contains(&0) || std::str::from_utf8(password).is_err() {
        return Err(TargetError::Refused(format!(
            "the password for {} is empty or binary: databases accept only text passwords",
            login.user
        )));
    }
    Ok(())
}

/// Removes the password from the error, in case the target quoted it.
fn redact(error: TargetError, login: &Login) -> TargetError {
    let password = String::from_utf8_lossy(login.password.expose());
    let mask = |text: String| if password.len() >= REDACT_BYTES_MIN { text.replace(&*password, "…") } else { text };
    match error {
        TargetError::Refused(text) => TargetError::Refused(mask(text)),
        TargetError::Unavailable(text) => TargetError::Unavailable(mask(text)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_in_a_driver_fails_the_call_and_is_not_quoted() {
        let bounded = BoundedTarget::new(Err(TargetError::Refused(String::new())), "db:5432".to_owned(), String::new());
        let panicking: TargetFuture<'_, ()> = Box::pin(async {
            tokio::task::yield_now().await;
            panic!("unexpected packet: hunter2")
        });
        let fault = bounded.timed(panicking).await.unwrap_err();
        assert!(
            matches!(&fault, TargetError::Unavailable(why) if why.contains("db:5432") && !why.contains("hunter2")),
            "{fault:?}"
        );
    }
}
