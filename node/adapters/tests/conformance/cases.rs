//! The conformance cases for rotation targets. They run in order on one target, and each leaves it usable for the next.

use node_adapters::{Login, Privileges, RotationTarget, TargetError};

/// Passwords that would break incorrect quoting, or escape from it.
const SPECIAL_PASSWORDS: [&str; 8] = [
    "it's \"quoted\" `three` ways",
    r"back\slash \' \0 %s $HOME ${x} $$",
    "'; DROP ROLE app; --",
    " blanks around ",
    "süß, 秘密, 🔑",
    "tab\tand\nline",
    "=+-_~*:/@?#&%41",
    "x",
];
/// An expiry time far in the future, in seconds since 1970.
const FAR_FUTURE_S: u64 = 4_000_000_000;

/// Connects to the same target as its administrator, with the given password.
pub(crate) type ConnectAsAdmin = Box<dyn Fn(&str) -> Box<dyn RotationTarget>>;

/// A rotation target with a user `app` and a role, both of which have access to `orders`.
pub(crate) struct Fixture {
    pub(crate) target: Box<dyn RotationTarget>,
    /// Connects to the same target with another administrator password.
    pub(crate) connect_as_admin: ConnectAsAdmin,
    /// The administrator's name and password. Both are empty if the target has no administrator.
    pub(crate) administrator: (&'static str, &'static str),
    /// A role, or the target's equivalent of one.
    pub(crate) role: &'static str,
    /// A user name that is hard to quote, as far as the system has such names.
    pub(crate) odd_name: &'static str,
    /// The system as applications see it.
    pub(crate) client: Box<dyn Client>,
}

/// A client that knows nothing of Holdfast.
pub(crate) trait Client {
    /// Whether an application with these credentials can access the resource.
    fn can_access(&self, user: &str, password: &str, resource: &str) -> bool;
    /// Grants `app` access to `invoices`, as the target's owner.
    fn allow_invoices(&self);
    /// Logs in and keeps the session open. Returns `None` if the target has no sessions.
    fn open_session(&self, user: &str, password: &str) -> Option<Box<dyn Session>>;
}

/// An application that has logged in.
pub(crate) trait Session {
    fn has_ended(&mut self) -> bool;
}

pub(crate) fn login(user: &str, password: &str) -> Login {
    Login { user: user.to_owned(), password: password.to_owned().into() }
}

pub(crate) fn expect_refused<T: std::fmt::Debug>(result: Result<T, TargetError>) -> String {
    match result {
        Err(TargetError::Refused(message)) => message,
        other => panic!("not refused: {other:?}"),
    }
}

/// Asserts that the target's log contains none of the passwords that the cases set.
pub(crate) fn assert_no_password_logged(log: &str) {
    for password in
        ["first-password", "three` ways", "second-user-password", "guest-password", "before-the-end", "administrator's next"]
    {
        assert!(!log.contains(password), "{password}");
    }
}

pub(crate) async fn run_all(fixture: &Fixture) {
    the_documented_privileges_are_sufficient(fixture).await;
    a_password_changes_at_once_and_may_be_set_again(fixture).await;
    any_text_is_a_password(fixture).await;
    no_user_is_created_by_mistake(fixture).await;
    the_second_user_has_the_privileges_of_the_first(fixture).await;
    setting_a_password_unlocks_a_locked_user(fixture).await;
    a_dynamic_user_is_created_and_removed(fixture).await;
    the_administrator_rotates_itself_and_never_locks_itself_out(fixture).await;
}

async fn the_documented_privileges_are_sufficient(fixture: &Fixture) {
    assert_eq!(fixture.target.check(&["app", "app_next"]).await, Ok(Vec::new()));
    let missing = fixture.target.check(&["nobody_here"]).await.unwrap();
    assert!(missing.iter().any(|missing| missing.contains("nobody_here")), "{missing:?}");
}

async fn a_password_changes_at_once_and_may_be_set_again(fixture: &Fixture) {
    let Fixture { target, client, .. } = fixture;
    let first = login("app", "first-password");
    let second = login("app", "second-password");
    target.set_password(&first, None).await.unwrap();
    assert!(client.can_access("app", "first-password", "orders"));
    for _ in 0..2 {
        target.set_password(&second, None).await.unwrap();
        assert_eq!((target.test(&first).await, target.test(&second).await), (Ok(false), Ok(true)));
    }
    assert!(client.can_access("app", "second-password", "orders") && !client.can_access("app", "first-password", "orders"));
}

async fn any_text_is_a_password(fixture: &Fixture) {
    for password in SPECIAL_PASSWORDS {
        let login = login("app", password);
        fixture.target.set_password(&login, None).await.unwrap();
        assert_eq!(fixture.target.test(&login).await, Ok(true), "{password:?}");
        assert!(fixture.client.can_access("app", password, "orders"), "{password:?}");
    }
    for wrong in ["", "zero\0byte"] {
        expect_refused(fixture.target.set_password(&login("app", wrong), None).await);
    }
}

async fn no_user_is_created_by_mistake(fixture: &Fixture) {
    let Fixture { target, .. } = fixture;
    assert!(expect_refused(target.set_password(&login("nobody_here", "some-password"), None).await).contains("nobody_here"));
    assert!(
        expect_refused(target.set_password(&login("nobody_here", "some-password"), Some("nobody_else")).await)
            .contains("nobody_else")
    );
    assert_eq!(target.test(&login("nobody_here", "some-password")).await, Ok(false));
    expect_refused(target.set_password(&login("", "some-password"), None).await);
    expect_refused(target.lock_user("two\nlines").await);
}

async fn the_second_user_has_the_privileges_of_the_first(fixture: &Fixture) {
    let Fixture { target, client, odd_name, .. } = fixture;
    target.set_password(&login("app", "first-user-password"), None).await.unwrap();
    for next in ["app_next", odd_name] {
        target.set_password(&login(next, "second-user-password"), Some("app")).await.unwrap();
        assert!(client.can_access(next, "second-user-password", "orders"), "{next}");
        assert!(!client.can_access(next, "second-user-password", "invoices"), "{next}");
    }
    assert!(client.can_access("app", "first-user-password", "orders"));
    client.allow_invoices();
    target.set_password(&login("app_next", "second-user-password"), Some("app")).await.unwrap();
    assert!(client.can_access("app_next", "second-user-password", "invoices"));
    // Rotating back copies the second user's privileges to the first, which loses none.
    target.set_password(&login("app", "the-first-again"), Some("app_next")).await.unwrap();
    assert!(
        client.can_access("app", "the-first-again", "invoices")
            && client.can_access("app_next", "second-user-password", "invoices")
    );
    // A user that can log in is assumed to belong to someone else until rotation has used it.
    let taken = target.can_alternate("app_next", "app").await.unwrap();
    target.lock_user("app_next").await.unwrap();
    assert_eq!(target.can_alternate("app_next", "app").await, Ok(taken.map(|_| true)));
    assert_ne!(taken, Some(true));
    assert_eq!(target.can_alternate("nobody_here", "app").await, Ok(taken.map(|_| true)));
}

async fn setting_a_password_unlocks_a_locked_user(fixture: &Fixture) {
    let Fixture { target, client, .. } = fixture;
    let login = login("app", "before-the-end");
    target.set_password(&login, None).await.unwrap();
    let session = client.open_session("app", "before-the-end");
    for _ in 0..2 {
        let sessions = target.lock_user("app").await.unwrap();
        assert_eq!(sessions.is_some_and(|sessions| sessions > 0), session.is_some(), "{sessions:?}");
        assert_eq!(target.test(&login).await, Ok(false));
    }
    if let Some(mut session) = session {
        assert!(!session.has_ended(), "locking a user must not end its sessions");
        target.end_sessions("app").await.unwrap();
        crate::servers::wait_until("the session ends", || session.has_ended());
        // The server may count a session for a moment after its client has gone.
        while target.lock_user("app").await.unwrap() != Some(0) {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    }
    target.set_password(&login, None).await.unwrap();
    assert!(client.can_access("app", "before-the-end", "orders"));
    assert!(target.lock_user("nobody_here").await.is_ok());
    assert!(target.end_sessions("nobody_here").await.is_ok());
    assert_eq!(target.test(&self::login("nobody_here", "some-password")).await, Ok(false));
}

async fn a_dynamic_user_is_created_and_removed(fixture: &Fixture) {
    let Fixture { target, client, role, .. } = fixture;
    let privileges = Privileges { role: (*role).to_owned() };
    for password in ["guest-password", "guest-password-2"] {
        target.create(&login("guest", password), &privileges, FAR_FUTURE_S).await.unwrap();
        assert!(client.can_access("guest", password, "orders"));
    }
    let session = client.open_session("guest", "guest-password-2");
    for _ in 0..2 {
        target.remove("guest").await.unwrap();
        assert_eq!(target.test(&login("guest", "guest-password-2")).await, Ok(false));
    }
    if let Some(mut session) = session {
        crate::servers::wait_until("the session ends", || session.has_ended());
    }
    let unknown = Privileges { role: "no_such_role".to_owned() };
    expect_refused(target.create(&login("guest", "guest-password"), &unknown, FAR_FUTURE_S).await);
    assert_eq!(target.test(&login("guest", "guest-password")).await, Ok(false));
}

async fn the_administrator_rotates_itself_and_never_locks_itself_out(fixture: &Fixture) {
    let (name, password) = fixture.administrator;
    let Fixture { target, connect_as_admin, .. } = fixture;
    if name.is_empty() {
        return;
    }
    expect_refused(target.lock_user(name).await);
    expect_refused(target.remove(name).await);
    let next = login(name, "the-administrator's next");
    // The second time, the administrator's old password does not work any more.
    for _ in 0..2 {
        target.set_password(&next, None).await.unwrap();
    }
    let message = expect_refused(target.set_password(&login("app", "never-set"), None).await);
    assert!(message.contains(name) && !message.contains(password) && !message.contains("never-set"), "{message}");
    connect_as_admin("the-administrator's next").set_password(&login(name, password), None).await.unwrap();
    assert_eq!(target.check(&["app"]).await, Ok(Vec::new()));
}
