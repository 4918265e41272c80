//! The promises, each one a case. They run one after the other on one system, and each leaves it usable for the next.

use node_adapters::{Login, Privileges, RotationTarget, TargetError};

/// Passwords that a careless quoting would break, or that would break out of it.
const ANY_TEXT: [&str; 8] = [
    "it's \"quoted\" `three` ways",
    r"back\slash \' \0 %s $HOME ${x} $$",
    "'; DROP ROLE app; --",
    " blanks around ",
    "süß, 秘密, 🔑",
    "tab\tand\nline",
    "=+-_~*:/@?#&%41",
    "x",
];
/// Far from now, in seconds since 1970.
const LATER: u64 = 4_000_000_000;

/// Asks the same system as its administrator with this password.
pub(crate) type Again = Box<dyn Fn(&str) -> Box<dyn RotationTarget>>;

/// One system, with a user `app` that may use `orders`, and a role that may, too.
pub(crate) struct World {
    pub(crate) outside: Box<dyn RotationTarget>,
    /// The same system, for an administrator with this password.
    pub(crate) again: Again,
    /// Whom it is asked as, and the password. Empty: nobody in particular.
    pub(crate) administrator: (&'static str, &'static str),
    /// A role, or what stands for one.
    pub(crate) role: &'static str,
    /// A user name that is hard to quote, as far as the system has such names.
    pub(crate) odd_name: &'static str,
    /// The system as applications see it.
    pub(crate) client: Box<dyn Client>,
}

/// A client that knows nothing of Holdfast.
pub(crate) trait Client {
    /// Whether an application that logs in so may use this thing.
    fn may_use(&self, user: &str, password: &str, thing: &str) -> bool;
    /// The system's owner lets `app` use `invoices` from now on.
    fn allow_invoices(&self);
    /// An application that logs in and stays. `None`: the system has no sessions.
    fn stay(&self, user: &str, password: &str) -> Option<Box<dyn Session>>;
}

/// An application that has logged in.
pub(crate) trait Session {
    fn has_ended(&mut self) -> bool;
}

pub(crate) fn login(user: &str, password: &str) -> Login {
    Login { user: user.to_owned(), password: password.to_owned().into() }
}

pub(crate) fn refused<T: std::fmt::Debug>(answer: Result<T, TargetError>) -> String {
    match answer {
        Err(TargetError::Refused(why)) => why,
        other => panic!("not refused: {other:?}"),
    }
}

/// Holds the log of a system, on which all cases were run, against the passwords that they set.
pub(crate) fn shows_no_password(log: &str) {
    for password in ["first-password", "three` ways", "of-the-second", "of-the-guest", "before-the-end", "administrator's next"] {
        assert!(!log.contains(password), "{password}");
    }
}

pub(crate) async fn all_hold(world: &World) {
    the_documented_privileges_are_sufficient(world).await;
    a_password_changes_at_once_and_may_be_set_again(world).await;
    any_text_is_a_password(world).await;
    no_user_is_made_by_mistake(world).await;
    the_second_user_has_the_privileges_of_the_first(world).await;
    setting_a_password_unlocks_a_locked_user(world).await;
    a_user_for_a_while_comes_and_goes(world).await;
    the_administrator_rotates_itself_and_never_locks_itself_out(world).await;
}

async fn the_documented_privileges_are_sufficient(world: &World) {
    assert_eq!(world.outside.check(&["app", "app_next"]).await, Ok(Vec::new()));
    let missing = world.outside.check(&["nobody_here"]).await.unwrap();
    assert!(missing.iter().any(|missing| missing.contains("nobody_here")), "{missing:?}");
}

async fn a_password_changes_at_once_and_may_be_set_again(world: &World) {
    let World { outside, client, .. } = world;
    let first = login("app", "first-password");
    let second = login("app", "second-password");
    outside.set_password(&first, None).await.unwrap();
    assert!(client.may_use("app", "first-password", "orders"));
    for _ in 0..2 {
        outside.set_password(&second, None).await.unwrap();
        assert_eq!((outside.test(&first).await, outside.test(&second).await), (Ok(false), Ok(true)));
    }
    assert!(client.may_use("app", "second-password", "orders") && !client.may_use("app", "first-password", "orders"));
}

async fn any_text_is_a_password(world: &World) {
    for password in ANY_TEXT {
        let login = login("app", password);
        world.outside.set_password(&login, None).await.unwrap();
        assert_eq!(world.outside.test(&login).await, Ok(true), "{password:?}");
        assert!(world.client.may_use("app", password, "orders"), "{password:?}");
    }
    for wrong in ["", "zero\0byte"] {
        refused(world.outside.set_password(&login("app", wrong), None).await);
    }
}

async fn no_user_is_made_by_mistake(world: &World) {
    let World { outside, .. } = world;
    assert!(refused(outside.set_password(&login("nobody_here", "some-password"), None).await).contains("nobody_here"));
    assert!(
        refused(outside.set_password(&login("nobody_here", "some-password"), Some("nobody_else")).await).contains("nobody_else")
    );
    assert_eq!(outside.test(&login("nobody_here", "some-password")).await, Ok(false));
    refused(outside.set_password(&login("", "some-password"), None).await);
    refused(outside.lock_user("two\nlines").await);
}

async fn the_second_user_has_the_privileges_of_the_first(world: &World) {
    let World { outside, client, odd_name, .. } = world;
    outside.set_password(&login("app", "of-the-first"), None).await.unwrap();
    for next in ["app_next", odd_name] {
        outside.set_password(&login(next, "of-the-second"), Some("app")).await.unwrap();
        assert!(client.may_use(next, "of-the-second", "orders"), "{next}");
        assert!(!client.may_use(next, "of-the-second", "invoices"), "{next}");
    }
    assert!(client.may_use("app", "of-the-first", "orders"));
    client.allow_invoices();
    outside.set_password(&login("app_next", "of-the-second"), Some("app")).await.unwrap();
    assert!(client.may_use("app_next", "of-the-second", "invoices"));
    // Back again: the first is set like the second, and loses nothing.
    outside.set_password(&login("app", "the-first-again"), Some("app_next")).await.unwrap();
    assert!(client.may_use("app", "the-first-again", "invoices") && client.may_use("app_next", "of-the-second", "invoices"));
    // A user that can log in is assumed to belong to someone else until rotation has used it.
    let taken = outside.can_alternate("app_next", "app").await.unwrap();
    outside.lock_user("app_next").await.unwrap();
    assert_eq!(outside.can_alternate("app_next", "app").await, Ok(taken.map(|_| true)));
    assert_ne!(taken, Some(true));
    assert_eq!(outside.can_alternate("nobody_here", "app").await, Ok(taken.map(|_| true)));
}

async fn setting_a_password_unlocks_a_locked_user(world: &World) {
    let World { outside, client, .. } = world;
    let login = login("app", "before-the-end");
    outside.set_password(&login, None).await.unwrap();
    let session = client.stay("app", "before-the-end");
    for _ in 0..2 {
        let sessions = outside.lock_user("app").await.unwrap();
        assert_eq!(sessions.is_some_and(|sessions| sessions > 0), session.is_some(), "{sessions:?}");
        assert_eq!(outside.test(&login).await, Ok(false));
    }
    if let Some(mut session) = session {
        assert!(!session.has_ended(), "sessions go on");
        outside.end_sessions("app").await.unwrap();
        crate::servers::until("the session ends", || session.has_ended());
        // The server may count a session for a moment after its client has gone.
        while outside.lock_user("app").await.unwrap() != Some(0) {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    }
    outside.set_password(&login, None).await.unwrap();
    assert!(client.may_use("app", "before-the-end", "orders"));
    assert!(outside.lock_user("nobody_here").await.is_ok());
    assert!(outside.end_sessions("nobody_here").await.is_ok());
    assert_eq!(outside.test(&self::login("nobody_here", "some-password")).await, Ok(false));
}

async fn a_user_for_a_while_comes_and_goes(world: &World) {
    let World { outside, client, role, .. } = world;
    let privileges = Privileges { role: (*role).to_owned() };
    for password in ["of-the-guest", "of-the-guest-again"] {
        outside.create(&login("guest", password), &privileges, LATER).await.unwrap();
        assert!(client.may_use("guest", password, "orders"));
    }
    let session = client.stay("guest", "of-the-guest-again");
    for _ in 0..2 {
        outside.remove("guest").await.unwrap();
        assert_eq!(outside.test(&login("guest", "of-the-guest-again")).await, Ok(false));
    }
    if let Some(mut session) = session {
        crate::servers::until("the session ends", || session.has_ended());
    }
    let unknown = Privileges { role: "no_such_role".to_owned() };
    refused(outside.create(&login("guest", "of-the-guest"), &unknown, LATER).await);
    assert_eq!(outside.test(&login("guest", "of-the-guest")).await, Ok(false));
}

async fn the_administrator_rotates_itself_and_never_locks_itself_out(world: &World) {
    let (name, password) = world.administrator;
    let World { outside, again, .. } = world;
    if name.is_empty() {
        return;
    }
    refused(outside.lock_user(name).await);
    refused(outside.remove(name).await);
    let next = login(name, "the-administrator's next");
    // The second time, the administrator's old password does not work any more.
    for _ in 0..2 {
        outside.set_password(&next, None).await.unwrap();
    }
    let why = refused(outside.set_password(&login("app", "never-set"), None).await);
    assert!(why.contains(name) && !why.contains(password) && !why.contains("never-set"), "{why}");
    again("the-administrator's next").set_password(&login(name, password), None).await.unwrap();
    assert_eq!(outside.check(&["app"]).await, Ok(Vec::new()));
}
