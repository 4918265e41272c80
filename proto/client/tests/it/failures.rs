//! Which calls are retried, how long the client waits first, and how it describes a missing response.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use futures::{FutureExt, future::BoxFuture};
use hyper_util::client::legacy::connect::dns::Name;
use proto_client::testing::{Names, in_words, is_out_of_time, leaves_outcome_unknown, may_help, wait};
use tonic::{Code, Status, TimeoutExpired};
use tower::Service;

#[test]
fn only_transient_errors_are_retried() {
    for code in [Code::Unavailable, Code::Unknown] {
        assert!(may_help(&Status::new(code, "")));
    }
    for code in [Code::NotFound, Code::PermissionDenied, Code::Aborted, Code::Internal, Code::DeadlineExceeded] {
        assert!(!may_help(&Status::new(code, "")), "{code:?}");
    }
    let mut status = Status::aborted("the ground has moved");
    status.metadata_mut().insert("holdfast-retry", "same-request-id".parse().unwrap());
    assert!(may_help(&status));
    let mut status = Status::unavailable("the store takes nothing");
    status.metadata_mut().insert("holdfast-retry", "later".parse().unwrap());
    assert!(!may_help(&status));
}

#[test]
fn a_node_says_whether_the_call_may_have_happened() {
    let mut status = Status::unavailable("the leader changed");
    assert!(!leaves_outcome_unknown(&status));
    status.metadata_mut().insert("holdfast-outcome", "unknown".parse().unwrap());
    assert!(leaves_outcome_unknown(&status));
    assert!(leaves_outcome_unknown(&Status::deadline_exceeded("")));
    assert!(!leaves_outcome_unknown(&Status::aborted("db is at v2, not v1")));
    let broken = Status::from_error(Box::new(io::Error::other("connection reset")));
    assert!(leaves_outcome_unknown(&broken));
    let refused = Status::from_error(Box::new(tonic::ConnectError("connection refused".into())));
    assert!(!leaves_outcome_unknown(&refused));
}

#[test]
fn a_timeout_is_distinguished_from_a_cancellation() {
    assert!(is_out_of_time(&Status::from_error(Box::new(TimeoutExpired(())))));
    assert!(!is_out_of_time(&Status::cancelled("the connection closed")));
    assert!(!is_out_of_time(&Status::unavailable("Timeout expired")));
}

#[test]
fn backoff_grows_to_half_a_second_and_has_jitter() {
    let ms = Duration::from_millis;
    assert!((ms(10)..=ms(20)).contains(&wait(1)));
    for attempt in 6..40 {
        assert!((ms(250)..=ms(500)).contains(&wait(attempt)));
    }
    let waits: std::collections::HashSet<_> = (0..64).map(|_| wait(5)).collect();
    assert!(waits.len() > 4);
}

fn description_of(cause: &str, endpoint: &str) -> String {
    in_words(&io::Error::other(cause.to_owned()), endpoint)
}

#[test]
fn connection_errors_are_described_in_plain_language() {
    for (cause, words) in [
        ("tcp connect error: Connection refused (os error 111)", "connection was refused"),
        ("invalid peer certificate: UnknownIssuer", "not signed by the CA in"),
        // The CA of another kit (cluster setup bundle) has the same name.
        ("invalid peer certificate: BadSignature", "not signed by the CA in"),
        ("dns error: the lookup of the name got no answer", "check this machine's DNS servers"),
        ("dns error: failed to lookup address information: Name or service not known", "the host name could not be resolved"),
        ("error reading a body from connection: Connection reset by peer (os error 104)", "the connection broke"),
    ] {
        let message = description_of(cause, "https://a:1");
        assert!(message.contains(words) && !message.contains("os error"), "{message}");
    }
    assert_eq!(description_of("something new", "https://a:1"), "something new");
}

#[test]
fn a_plaintext_connection_to_a_tls_port_suggests_https() {
    let frame = "h2 protocol error: http2 error: connection error received: frame with invalid size";
    assert!(description_of(frame, "http://127.0.0.1:7100").contains("https://"));
    assert!(description_of("Connection refused (os error 111)", "http://127.0.0.1:7100").contains("refused"));
}

const RESOLVED_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), 0);
static LOOKUP_COUNT: AtomicU32 = AtomicU32::new(0);

/// A resolver that takes longer than the lookup timeout.
fn slow_lookup(_: Name) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> {
    LOOKUP_COUNT.fetch_add(1, Ordering::SeqCst);
    let answer = async {
        tokio::time::sleep(Duration::from_millis(150)).await;
        Ok(vec![RESOLVED_ADDRESS])
    };
    answer.boxed()
}

#[tokio::test]
async fn a_late_dns_response_is_used_by_the_next_attempt() {
    let mut names = Names::found_by(slow_lookup, Duration::from_millis(100));
    let mut connect = || names.call("node.invalid".parse().unwrap());
    assert_eq!(connect().await.unwrap_err().to_string(), "the lookup of the name got no answer");
    assert_eq!(connect().await.unwrap().collect::<Vec<_>>(), [RESOLVED_ADDRESS]);
    assert_eq!(LOOKUP_COUNT.load(Ordering::SeqCst), 1);
    drop(connect());
    assert_eq!(LOOKUP_COUNT.load(Ordering::SeqCst), 2, "a later connection does a new lookup");
}

#[test]
fn loopback_and_every_common_form_of_no_proxy_bypass_the_proxy() {
    let uses = |host: &str, exceptions: &str| {
        proto_client::testing::uses_proxy(&format!("https://{host}:7100").parse().unwrap(), exceptions)
    };
    for exceptions in ["*", "example.com", ".example.com", "*.example.com", "x, A.example.com:7100", "x a.example.com"] {
        assert!(!uses("a.example.com", exceptions), "{exceptions}");
    }
    for exceptions in ["", ",", "ample.com", "a.example.com:443", "192.0.2.0/24"] {
        assert!(uses("a.example.com", exceptions), "{exceptions}");
    }
    assert!(!uses("192.0.2.7", "192.0.2.0/24") && !uses("192.0.2.7", "*") && !uses("[2001:db8::1]", "[2001:db8::1]:7100"));
    assert!(!uses("localhost", "") && !uses("127.0.0.2", "") && !uses("[::1]", ""));
}

#[test]
fn overload_is_retried_and_a_limit_on_failed_logins_is_not() {
    let mut busy = Status::resource_exhausted("this node is checking too many passwords at once: try again in 1000 ms");
    busy.metadata_mut().insert("holdfast-code", "password-overload".parse().unwrap());
    assert!(may_help(&busy) && !leaves_outcome_unknown(&busy));
    assert!(!may_help(&Status::resource_exhausted("no valid token or login was given, and too many such requests")));
}
