//! Targets at a connection limit. The limit must not pass for a wrong password, or keep a user from being revoked.

use node_adapters::{Privileges, RotationTarget, TargetError};

use crate::cases::{Client, Session, login};
use crate::servers::wait_until;

/// The user that meets the limit, and its first password.
pub(crate) const USER: &str = "busy";
pub(crate) const LEAKED: &str = "leaked-password";

/// For a limit that the server checks after the password. `reach_limit` exhausts it, and returns the user's sessions.
pub(crate) async fn a_user_at_a_limit_is_rotated_and_removed(
    target: &dyn RotationTarget,
    client: &dyn Client,
    reach_limit: impl FnOnce() -> Vec<Box<dyn Session>>,
) {
    let leaked = login(USER, LEAKED);
    let next = login(USER, "next-password");
    target.create(&leaked, &Privileges { role: "readers".to_owned() }, 4_000_000_000).await.unwrap();
    // On MariaDB, creating the user logs in as it, and that session may not have closed yet.
    target.end_sessions(USER).await.unwrap();
    let mut sessions = reach_limit();
    assert!(!client.can_access(USER, LEAKED, "orders"), "the limit is reached");
    assert_eq!((target.test(&leaked).await, target.test(&next).await), (Ok(true), Ok(false)));
    target.set_password(&next, None).await.unwrap();
    assert_eq!((target.test(&leaked).await, target.test(&next).await), (Ok(false), Ok(true)));
    target.lock_user(USER).await.unwrap();
    assert_eq!(target.test(&next).await, Ok(false), "the limit does not hide the lock");
    target.remove(USER).await.unwrap();
    wait_until("its sessions end", || sessions.iter_mut().all(|session| session.has_ended()));
    assert_eq!(target.exists(USER).await, Ok(Some(false)));
}

/// A server that turns clients away before it checks a password neither accepts nor rejects one.
pub(crate) async fn a_full_server_gives_no_verdict(target: &dyn RotationTarget) {
    let wrong = login("app", "wrong-password");
    let (tested, ended) = tokio::join!(target.test(&wrong), target.end_sessions("app"));
    expect_no_free_connection(tested);
    expect_no_free_connection(ended);
}

pub(crate) fn expect_no_free_connection<T: std::fmt::Debug>(result: Result<T, TargetError>) {
    assert!(matches!(&result, Err(TargetError::Unavailable(why)) if why.contains("no free connection")), "{result:?}");
}
