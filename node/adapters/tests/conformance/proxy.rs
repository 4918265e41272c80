//! A TCP proxy that breaks or delays a connection at any point of a call.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use node_adapters::{RotationTarget, TargetError};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::cases::login;

/// How long a change is delayed. It is longer than the servers' deadline for a change.
const CHANGE_DELAY: Duration = Duration::from_secs(5);

/// A proxy to a server that disconnects after a set number of responses, or delays requests.
pub(crate) struct Proxy {
    pub(crate) port: u16,
    faults: Arc<Faults>,
}

struct Faults {
    /// How many more responses are forwarded before the proxy disconnects.
    responses: AtomicUsize,
    /// Whether statements that change a user are delayed.
    delays_changes: AtomicBool,
    /// How many changes are being delayed, or have been delivered and await a response.
    delayed: watch::Sender<usize>,
}

impl Proxy {
    pub(crate) async fn to(server: u16) -> Proxy {
        Proxy::at("127.0.0.1", server).await
    }

    pub(crate) async fn at(address: &str, server: u16) -> Proxy {
        let listener = TcpListener::bind((address, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let faults = Arc::new(Faults {
            responses: AtomicUsize::new(usize::MAX),
            delays_changes: AtomicBool::new(false),
            delayed: watch::Sender::new(0),
        });
        let shared = faults.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let server = TcpStream::connect(("127.0.0.1", server)).await.unwrap();
                tokio::spawn(forward(client, server, shared.clone()));
            }
        });
        Proxy { port, faults }
    }
}

/// Forwards data in both directions, and disconnects when the allowed number of responses is exceeded.
async fn forward(mut client: TcpStream, mut server: TcpStream, faults: Arc<Faults>) {
    let mut request = vec![0; 64 << 10];
    let mut response = vec![0; 64 << 10];
    loop {
        tokio::select! {
            length = client.read(&mut request) => {
                let is_change = length.as_ref().is_ok_and(|length| request[..*length].windows(6).any(|word| word == b"ALTER "));
                if is_change && faults.delays_changes.load(Ordering::SeqCst) {
                    faults.delayed.send_modify(|delayed| *delayed += 1);
                    tokio::time::sleep(CHANGE_DELAY).await;
                    // A server that has closed the connection meanwhile has refused the change too.
                    if server.write_all(&request[..length.unwrap()]).await.is_ok() {
                        let _ = server.read(&mut response).await;
                    }
                    return faults.delayed.send_modify(|delayed| *delayed -= 1);
                }
                match length {
                    Ok(length) if length > 0 && server.write_all(&request[..length]).await.is_ok() => {}
                    _ => return,
                }
            }
            length = server.read(&mut response) => {
                let may_pass = faults.responses.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok();
                match length {
                    Ok(length) if length > 0 && may_pass && client.write_all(&response[..length]).await.is_ok() => {}
                    _ => return,
                }
            }
        }
    }
}

/// Disconnects a password change at every point. Each time the caller sees an unknown outcome, exactly one of the two passwords
/// works, and a retry completes the change.
pub(crate) async fn a_retry_recovers_from_every_disconnect(
    proxy: &Proxy,
    broken: &dyn RotationTarget,
    direct: &dyn RotationTarget,
    like: Option<&str>,
) {
    let user = if like.is_some() { "app_next" } else { "app" };
    let mut before = login(user, "before the first break");
    direct.set_password(&before, like).await.unwrap();
    for responses in 0.. {
        proxy.faults.responses.store(responses, Ordering::SeqCst);
        let next = login(user, &format!("after {responses} answers"));
        let result = broken.set_password(&next, like).await;
        let works = (direct.test(&before).await.unwrap(), direct.test(&next).await.unwrap());
        assert!(works.0 != works.1, "after {responses} responses, the old and the new password work: {works:?}");
        if result.is_ok() {
            assert!(works.1 && responses > 2, "{responses} responses");
            return;
        }
        assert!(matches!(result, Err(TargetError::Unavailable(_))), "after {responses} responses: {result:?}");
        direct.set_password(&next, like).await.unwrap();
        assert_eq!(direct.test(&next).await, Ok(true), "after {responses} responses");
        before = next;
    }
}

/// A change of a user that reaches the database late must not undo a newer one. `slow` connects through `proxy`, without TLS.
pub(crate) async fn a_delayed_change_is_not_applied(proxy: &Proxy, slow: &dyn RotationTarget, direct: &dyn RotationTarget) {
    slow.set_password(&login("app", "in time"), None).await.unwrap();
    proxy.faults.delays_changes.store(true, Ordering::SeqCst);
    let late = login("app", "too late");
    let mut delayed = proxy.faults.delayed.subscribe();
    tokio::select! {
        result = slow.set_password(&late, None) => panic!("the new password was not delayed: {result:?}"),
        result = slow.lock_user("app") => panic!("the lockout was not delayed: {result:?}"),
        _ = delayed.wait_for(|delayed| *delayed == 2) => {}
    }
    let newest = login("app", "the newest");
    direct.set_password(&newest, None).await.unwrap();
    delayed.wait_for(|delayed| *delayed == 0).await.unwrap();
    assert_eq!((direct.test(&late).await, direct.test(&newest).await), (Ok(false), Ok(true)));
}
