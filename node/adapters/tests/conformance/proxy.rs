//! A connection that breaks at any point of a call.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use node_adapters::{RotationTarget, TargetError};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::cases::login;

/// Longer than the servers wait for a change that was held up.
const HELD_UP: Duration = Duration::from_secs(5);

/// A proxy to a server that disconnects after a set number of responses, or delays requests.
pub(crate) struct Way {
    pub(crate) port: u16,
    faults: Arc<Faults>,
}

struct Faults {
    /// How many answers may still pass.
    answers: AtomicUsize,
    /// Whether changes of users are held up.
    holds: AtomicBool,
    /// How many changes are held up, or have been delivered and not yet answered.
    held: watch::Sender<usize>,
}

impl Way {
    pub(crate) async fn to(server: u16) -> Way {
        Way::at("127.0.0.1", server).await
    }

    pub(crate) async fn at(address: &str, server: u16) -> Way {
        let listener = TcpListener::bind((address, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let faults = Arc::new(Faults {
            answers: AtomicUsize::new(usize::MAX),
            holds: AtomicBool::new(false),
            held: watch::Sender::new(0),
        });
        let given = faults.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let server = TcpStream::connect(("127.0.0.1", server)).await.unwrap();
                tokio::spawn(pass(client, server, given.clone()));
            }
        });
        Way { port, faults }
    }
}

/// Forwards data in both directions, and disconnects when the allowed number of responses is exceeded.
async fn pass(mut client: TcpStream, mut server: TcpStream, faults: Arc<Faults>) {
    let mut asked = vec![0; 64 << 10];
    let mut answered = vec![0; 64 << 10];
    loop {
        tokio::select! {
            length = client.read(&mut asked) => {
                let is_change = length.as_ref().is_ok_and(|length| asked[..*length].windows(6).any(|word| word == b"ALTER "));
                if is_change && faults.holds.load(Ordering::SeqCst) {
                    faults.held.send_modify(|held| *held += 1);
                    tokio::time::sleep(HELD_UP).await;
                    // A server that has closed the connection meanwhile has refused the change too.
                    if server.write_all(&asked[..length.unwrap()]).await.is_ok() {
                        let _ = server.read(&mut answered).await;
                    }
                    return faults.held.send_modify(|held| *held -= 1);
                }
                match length {
                    Ok(length) if length > 0 && server.write_all(&asked[..length]).await.is_ok() => {}
                    _ => return,
                }
            }
            length = server.read(&mut answered) => {
                let may_pass = faults.answers.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok();
                match length {
                    Ok(length) if length > 0 && may_pass && client.write_all(&answered[..length]).await.is_ok() => {}
                    _ => return,
                }
            }
        }
    }
}

/// Disconnects a password change at every point. Each time the caller sees an unknown outcome, exactly one of the two passwords
/// works, and a retry completes the change.
pub(crate) async fn a_retry_recovers_from_every_disconnect(
    way: &Way,
    broken: &dyn RotationTarget,
    whole: &dyn RotationTarget,
    like: Option<&str>,
) {
    let user = if like.is_some() { "app_next" } else { "app" };
    let mut before = login(user, "before the first break");
    whole.set_password(&before, like).await.unwrap();
    for answers in 0.. {
        way.faults.answers.store(answers, Ordering::SeqCst);
        let next = login(user, &format!("after {answers} answers"));
        let done = broken.set_password(&next, like).await;
        let works = (whole.test(&before).await.unwrap(), whole.test(&next).await.unwrap());
        assert!(works.0 != works.1, "after {answers} answers, the old and the new password work: {works:?}");
        if done.is_ok() {
            assert!(works.1 && answers > 2, "{answers} answers");
            return;
        }
        assert!(matches!(done, Err(TargetError::Unavailable(_))), "after {answers} answers: {done:?}");
        whole.set_password(&next, like).await.unwrap();
        assert_eq!(whole.test(&next).await, Ok(true), "after {answers} answers");
        before = next;
    }
}

/// A change of a user that reaches the database late must not undo a newer one. `slow` goes by `way`, without TLS.
pub(crate) async fn a_late_change_is_none(way: &Way, slow: &dyn RotationTarget, whole: &dyn RotationTarget) {
    slow.set_password(&login("app", "in time"), None).await.unwrap();
    way.faults.holds.store(true, Ordering::SeqCst);
    let late = login("app", "too late");
    let mut held = way.faults.held.subscribe();
    tokio::select! {
        done = slow.set_password(&late, None) => panic!("the new password was not held up: {done:?}"),
        done = slow.lock_user("app") => panic!("the lockout was not held up: {done:?}"),
        _ = held.wait_for(|held| *held == 2) => {}
    }
    let newest = login("app", "the newest");
    whole.set_password(&newest, None).await.unwrap();
    held.wait_for(|held| *held == 0).await.unwrap();
    assert_eq!((whole.test(&late).await, whole.test(&newest).await), (Ok(false), Ok(true)));
}
