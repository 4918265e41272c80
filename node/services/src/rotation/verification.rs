//! Verifies that a rotation's old password no longer logs in, and chooses which of two users the permissions are copied from.

use super::Rotator;
use super::ownership::{SECOND_SUFFIX, credential_user};
use super::steps::{Job, StepError};
use node_adapters::{Login, RotationTarget, TargetError};
use node_domain::rotation::{Account, Run, Schedule, WhichPassword};

impl Rotator {
    /// Fails while the replaced password still logs in. Readers have the new one by now, so the rotation stays open and raises an alert.
    pub(super) async fn verify_revoked(
        &self,
        job: &Job<'_>,
        run: &Run,
        account: &Account,
        target: &dyn RotationTarget,
    ) -> Result<(), StepError> {
        let unsent = |error: TargetError| StepError::Unsent(error.to_string());
        let Some(old) = self.replaced_login(job, run, account).await.map_err(StepError::Unsent)? else { return Ok(()) };
        let current = self.login(job, run, account, WhichPassword::Current).await.ok().filter(|current| current.user == old.user);
        // The old value has been written back.
        if current.as_ref().is_some_and(|current| current.password.expose() == old.password.expose()) {
            return Ok(());
        }
        match target.test(&old).await {
            Ok(false) | Err(TargetError::Refused(_)) => {}
            Err(error) => return Err(unsent(error)),
            Ok(true) => {
                let why = match target.requires_password(&old.user).await.map_err(unsent)? {
                    true => "the old password still logs in. Remove it there: it may be a secondary password",
                    false if run.is_emergency() => {
                        "the old password still logs in, because the server asks for none. Have it require one"
                    }
                    // `connection check` reports such a server.
                    false => return Ok(()),
                };
                return Err(StepError::Unsent(why.to_owned()));
            }
        }
        // A server may count the failed login and lock the user. A successful one resets the count, and setting the password unlocks.
        match current {
            Some(current) if !target.test(&current).await.map_err(unsent)? => {
                self.send("rotation: unlocking", job.secret.path.as_str(), target.set_password(&current, None)).await
            }
            _ => Ok(()),
        }
    }

    /// The login in the version that the rotation replaced. `None`: that version is gone, or had none.
    async fn replaced_login(&self, job: &Job<'_>, run: &Run, account: &Account) -> Result<Option<Login>, String> {
        let Some(version) = job.view.state.stored_version(&job.item.environment, job.secret.id, run.beginning.from) else {
            return Ok(None);
        };
        let old = self.read_for(job, &account.connection, version).await?;
        Ok(credential_user(account, &old).zip(old.password()).map(|(user, password)| Login { user, password }))
    }
}

/// Returns the user from which `account.user` copies its permissions. They flow from the first user to the second and never back,
/// unless the first has to be created.
pub(super) async fn template_user<'a>(
    target: &dyn RotationTarget,
    schedule: Option<&Schedule>,
    account: &'a Account,
) -> Result<Option<&'a str>, TargetError> {
    let Account { user, other, .. } = account;
    if other.is_empty() {
        return Ok(None);
    }
    let named = schedule.and_then(|schedule| schedule.outside.as_ref()).map_or("", |target| target.second_user.as_str());
    let is_second_of =
        |second: &str, first: &str| second == named || (named != first && second.strip_suffix(SECOND_SUFFIX) == Some(first));
    if is_second_of(user, other) {
        return Ok(Some(other));
    }
    let exists = target.exists(user).await?.unwrap_or_else(|| is_second_of(other, user));
    Ok((!exists).then_some(other.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_adapters::fake::FakeTarget;
    use node_domain::ids::ConnectionName;

    #[tokio::test]
    async fn the_first_user_is_never_copied_from_the_second_unless_it_is_missing() {
        let target = FakeTarget::new("admin", "of the admin");
        ["app", "app_next", "lone_next"].into_iter().for_each(|user| target.add_user(user, "any"));
        let outside = target.connect(Login { user: "admin".into(), password: "of the admin".to_owned().into() });
        for (user, other, expected) in [
            ("app", "", None),
            ("app_next", "app", Some("app")),
            ("app", "app_next", None),
            ("lone", "lone_next", Some("lone_next")),
        ] {
            let account = Account { connection: ConnectionName::parse("db").unwrap(), user: user.into(), other: other.into() };
            assert_eq!(template_user(&*outside, None, &account).await, Ok(expected), "{user}");
        }
    }
}
