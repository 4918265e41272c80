//! Checks which accounts a secret may rotate: those that its schedule names, or that its value logs in as. Otherwise anyone who
//! can write a secret could take over any user of the target, including its administrator.

use super::credential::Credential;
use node_adapters::{Login, RotationTarget, TargetError};
use node_domain::rotation::{self, Account};
use storage_crypto::secret_bytes::SecretBytes;

/// The suffix of the second user's default name.
pub(super) const SECOND_SUFFIX: &str = "_next";
/// Used for a test login if the current value has no usable password.
const DUMMY_PASSWORD: &str = "no password";
/// Advice that is appended to ownership errors.
const REMEDY: &str = "or name its users in the schedule";

/// Whether the schedule names all users of the account.
pub(super) fn is_named(binding: &rotation::TargetBinding, account: &Account) -> bool {
    names_user(binding, &account.user) && (account.other.is_empty() || names_user(binding, &account.other))
}

fn names_user(binding: &rotation::TargetBinding, user: &str) -> bool {
    let is_default_second = || binding.second_user.is_empty() && user.strip_suffix(SECOND_SUFFIX) == Some(binding.user.as_str());
    !user.is_empty() && (user == binding.second_user || user == binding.user || (!binding.user.is_empty() && is_default_second()))
}

/// Requires the schedule or the target to confirm that the account's users belong to the secret. The messages name no user,
/// because more people can see rotation errors than can read the secret.
pub(super) async fn check_ownership(
    target: &dyn RotationTarget,
    binding: &rotation::TargetBinding,
    account: &Account,
    current: &Credential,
) -> Result<(), String> {
    // With two users, the current value belongs to `other`.
    let is_single_user = account.other.is_empty();
    let active_user = if is_single_user { &account.user } else { &account.other };
    if !names_user(binding, active_user) {
        let password =
            current.password().ok_or_else(|| format!("the secret's value has no password: write one that logs in, {REMEDY}"))?;
        if !target.requires_password(active_user).await.map_err(|error| error.to_string())? {
            return Err(format!("the server lets this node log in without a password: make it require one, {REMEDY}"));
        }
        let login = Login { user: active_user.clone(), password };
        if !target.test(&login).await.map_err(|error| error.to_string())? {
            return Err(format!("logging in with the secret's value fails: write one that works, {REMEDY}"));
        }
    }
    // The next user's name is derived from the current one's, but could belong to an unrelated user.
    let is_guessed = !is_single_user && !names_user(binding, &account.user);
    if is_guessed && target.can_alternate(&account.user, active_user).await.map_err(|error| error.to_string())? == Some(false) {
        return Err(format!("the second of its two users already existed: disable logins for that user, {REMEDY}"));
    }
    Ok(())
}

/// Whether an earlier value proves ownership although the current one does not log in, as after the target is restored from a
/// backup. `is_generated` means that Holdfast generated the value, so it works only where Holdfast has set it.
///
/// # Errors
/// If a request to the target fails.
pub(super) async fn proves_ownership(
    earlier: &Credential,
    is_generated: bool,
    target: &dyn RotationTarget,
    account: &Account,
) -> Result<bool, TargetError> {
    let Account { user: next, other, .. } = account;
    let is_single_user = other.is_empty();
    let user = earlier.user().filter(|_| !is_single_user).unwrap_or_else(|| next.clone());
    // Anybody can write a value that names the next user.
    let is_evidence = is_single_user || user == *other || (is_generated && user == *next);
    let Some(password) = earlier.password().filter(|_| is_evidence) else { return Ok(false) };
    let is_next = user == *next;
    if !target.requires_password(&user).await? || !target.test(&Login { user, password }).await? {
        return Ok(false);
    }
    Ok(is_next || target.can_alternate(next, other).await? != Some(false))
}

/// Refuses to rotate a single user if the target cannot test logins, because readers would be locked out until an operator fixed
/// that. Whether the current value logs in is irrelevant.
pub(super) async fn check_testable(target: &dyn RotationTarget, account: &Account, current: &Credential) -> Result<(), String> {
    let is_text = |password: &SecretBytes| {
        std::str::from_utf8(password.expose()).is_ok_and(|text| !text.is_empty() && !text.contains('\0'))
    };
    let password = current.password().filter(is_text).unwrap_or_else(|| DUMMY_PASSWORD.to_owned().into());
    target.test(&Login { user: account.user.clone(), password }).await.map(drop).map_err(|error| error.to_string())
}

/// Refuses to change or disable the administrator's login through another secret. The admin secret would keep the old password,
/// which would lock Holdfast out.
pub(super) fn check_not_admin(account: &Account, administrator: &Credential) -> Result<(), String> {
    let is_rotated = |user: &String| !user.is_empty() && [&account.user, &account.other].contains(&user);
    match administrator.user().filter(is_rotated) {
        Some(_) => Err("Holdfast itself logs in to the server as this secret's user: give the secret its own user".to_owned()),
        None => Ok(()),
    }
}

/// Returns the user that a value belongs to, or `None` if it names a user outside this rotation's account.
pub(super) fn credential_user(account: &Account, current: &Credential) -> Option<String> {
    // With a single user, the name in the value is ignored.
    let value_user = if account.other.is_empty() { None } else { current.user() };
    let user = value_user.unwrap_or_else(|| account.user.clone());
    [&account.user, &account.other].contains(&&user).then_some(user)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_adapters::fake::{FakeTarget, InjectedFault};
    use node_domain::ids::ConnectionName;
    use prost::Message as _;

    fn account(user: &str, other: &str) -> Account {
        Account { connection: ConnectionName::parse("orders-db").unwrap(), user: user.into(), other: other.into() }
    }

    fn schedule(user: &str, second_user: &str) -> rotation::TargetBinding {
        let connection = ConnectionName::parse("orders-db").unwrap();
        rotation::TargetBinding { connection, user: user.into(), second_user: second_user.into() }
    }

    fn value(user: &str, password: &str) -> Credential {
        let json = [("username", user), ("password", password)].map(|(name, text)| (name.to_owned(), format!("{text:?}")));
        Credential::parse(proto::v1::Fields { json: json.into() }.encode_to_vec().into(), true).unwrap()
    }

    fn administered(users: &[&str]) -> (FakeTarget, Box<dyn RotationTarget>) {
        let target = FakeTarget::new("admin", "of the admin");
        users.iter().for_each(|user| target.add_user(user, &format!("of {user}")));
        let outside = target.connect(Login { user: "admin".into(), password: "of the admin".to_owned().into() });
        (target, outside)
    }

    #[test]
    fn a_schedule_establishes_ownership_only_of_the_users_it_names() {
        let one = account("app", "");
        let two = account("app", "app_next");
        assert!(is_named(&schedule("app", ""), &one) && is_named(&schedule("app", ""), &two));
        assert!(is_named(&schedule("app", "blue"), &account("blue", "app")));
        for (named, account) in [
            (schedule("", ""), one),
            (schedule("", ""), account("_next", "")),
            (schedule("app", "blue"), two),
            (schedule("app", ""), account("app", "admin")),
        ] {
            assert!(!is_named(&named, &account), "{named:?} {account:?}");
        }
    }

    #[tokio::test]
    async fn writing_a_value_cannot_take_over_a_user_without_knowing_its_password() {
        let (target, outside) = administered(&["app"]);
        let by_value = schedule("", "");
        assert_eq!(check_ownership(&*outside, &by_value, &account("app", ""), &value("app", "of app")).await, Ok(()));
        for (user, password) in [("admin", "guessed"), ("app", ""), ("nobody", "x")] {
            let refused = check_ownership(&*outside, &by_value, &account(user, ""), &value(user, password)).await;
            assert!(refused.as_ref().is_err_and(|why| !why.contains("admin")), "{user}: {refused:?}");
        }
        // With two users, the alternate one would get the privileges of the user that the value names.
        let named = schedule("app", "");
        assert!(check_ownership(&*outside, &named, &account("app", "admin"), &value("admin", "guessed")).await.is_err());
        assert!(target.calls().iter().all(|call| call.starts_with("test")), "nothing has changed there");
    }

    #[tokio::test]
    async fn a_system_that_came_back_from_a_backup_knows_an_earlier_value() {
        let (_target, outside) = administered(&["app", "app_next"]);
        let shown = async |account: &Account, value: &Credential, is_generated| {
            proves_ownership(value, is_generated, &*outside, account).await.unwrap()
        };
        let one = account("app", "");
        assert!(shown(&one, &value("app", "of app"), false).await);
        assert!(!shown(&one, &value("app", "guessed"), true).await);
        let two = account("app_next", "app");
        assert!(shown(&two, &value("app_next", "of app_next"), true).await, "it had its turn when the backup was made");
        assert!(!shown(&two, &value("app_next", "of app_next"), false).await, "anybody can write a value");
        assert!(!shown(&two, &value("admin", "of the admin"), true).await, "he is none of both");
        assert!(!shown(&two, &value("app", "of app"), true).await, "the next one may be somebody else");
        outside.lock_user("app_next").await.unwrap();
        assert!(shown(&two, &value("app", "of app"), true).await);
    }

    #[tokio::test]
    async fn no_password_changes_where_nobody_could_say_whether_it_logs_in() {
        let (target, outside) = administered(&["app"]);
        for password in ["of app", "another", ""] {
            assert_eq!(check_testable(&*outside, &account("app", ""), &value("app", password)).await, Ok(()), "{password}");
        }
        let why = "add a line for this user and this node to its pg_hba.conf";
        target.inject_faults([InjectedFault::Refused(why.to_owned())]);
        assert_eq!(check_testable(&*outside, &account("app", ""), &value("app", "of app")).await, Err(why.to_owned()));
        target.stop();
        assert!(check_testable(&*outside, &account("app", ""), &value("app", "of app")).await.is_err());
    }

    #[tokio::test]
    async fn a_similar_name_does_not_make_an_existing_user_the_alternate_user() {
        let (_target, outside) = administered(&["app", "app_next"]);
        let two = account("app_next", "app");
        let current = value("app", "of app");
        assert!(check_ownership(&*outside, &schedule("", ""), &two, &current).await.is_err());
        assert_eq!(check_ownership(&*outside, &schedule("app", ""), &two, &current).await, Ok(()), "the schedule says so");
        outside.lock_user("app_next").await.unwrap();
        assert_eq!(check_ownership(&*outside, &schedule("", ""), &two, &current).await, Ok(()), "it has had its turn");
    }

    #[test]
    fn whom_holdfast_logs_in_as_is_changed_and_ended_by_no_other_secret() {
        let is_refused = |user, other| check_not_admin(&account(user, other), &value("admin", "x")).is_err();
        assert!(is_refused("admin", "") && is_refused("admin_next", "admin") && is_refused("admin", "admin_next"));
        assert!(!is_refused("app", "") && !is_refused("app_next", "app"));
        assert_eq!(check_not_admin(&account("app", ""), &value("", "x")), Ok(()), "a connection may name no user");
    }

    #[test]
    fn a_value_for_an_unrelated_user_is_not_restored_to_the_rotation_target() {
        let two = account("app_next", "app");
        let named = |user: &str| credential_user(&two, &value(user, "x"));
        assert_eq!([named("app"), named("app_next"), named("admin")], [Some("app".into()), Some("app_next".into()), None]);
        assert_eq!(credential_user(&account("app", ""), &value("admin", "x")), Some("app".into()), "one user is the same");
    }
}
