//! Targets that are unreachable, or that speak another protocol than the configured one.

use std::net::SocketAddr;
use std::sync::Arc;

use node_adapters::{Endpoint, HttpContext, Kind, RotationTarget, TargetError, Tls, connect};
use socket2::{Domain, Socket, Type};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;

use crate::cases::{expect_refused, login};
use crate::test_ca::TEST_CA;

/// The HTTP client for webhooks, and the clock for their signatures.
pub(crate) fn http_context() -> HttpContext {
    let now = || u64::try_from(std::time::UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
    HttpContext { http: node_adapters::http_client::builder().no_proxy(), now_ms: Arc::new(now) }
}

fn target_at(kind: Kind, port: u16, tls: Tls) -> Box<dyn RotationTarget> {
    let address = match (kind, &tls) {
        (Kind::Webhook, Tls::Off) => format!("http://127.0.0.1:{port}/secret-path"),
        (Kind::Webhook, _) => format!("https://127.0.0.1:{port}/secret-path"),
        _ => format!("127.0.0.1:{port}"),
    };
    connect(Endpoint { kind, address, database: String::new(), tls }, login("holdfast", "administrator-password"), http_context())
}

fn expect_unavailable<T: std::fmt::Debug>(result: Result<T, TargetError>) -> String {
    match result {
        Err(TargetError::Unavailable(message)) => message,
        other => panic!("expected an unavailable target: {other:?}"),
    }
}

#[tokio::test]
async fn a_target_that_refuses_connections_is_unavailable() {
    // Bound, so that nobody else has the port, and not listening.
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).unwrap();
    let port = socket.local_addr().unwrap().as_socket_ipv4().unwrap().port();
    for kind in Kind::ALL {
        let message = expect_unavailable(target_at(kind, port, Tls::Off).test(&login("app", "app-password")).await);
        assert!(message.contains("127.0.0.1") && message.contains("refused") && !message.contains("secret-path"), "{message}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_target_that_does_not_respond_times_out() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    for kind in Kind::ALL {
        let started = tokio::time::Instant::now();
        expect_unavailable(
            target_at(kind, silent.local_addr().unwrap().port(), Tls::Off)
                .set_password(&login("app", "app-password"), None)
                .await,
        );
        assert!(
            started.elapsed() <= TargetError::TIMEOUT + std::time::Duration::from_millis(10),
            "{kind}: {:?}",
            started.elapsed()
        );
    }
}

#[tokio::test]
async fn a_server_with_another_protocol_causes_an_error_and_no_crash() {
    let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = other.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = other.accept().await {
            let _ = stream.write_all(b"SSH-2.0-OpenSSH_9.2\r\n*4294967295\r\n$99999999999\r\n").await;
        }
    });
    for kind in Kind::ALL {
        for tls in [Tls::Off, Tls::Verified { ca_pem: Some(TEST_CA.pem()) }] {
            target_at(kind, port, tls).test(&login("app", "app-password")).await.unwrap_err();
        }
    }
}

#[tokio::test]
async fn invalid_endpoints_are_refused_with_the_reason() {
    let endpoint = |kind, address: &str| Endpoint {
        kind,
        address: address.to_owned(),
        database: String::new(),
        tls: Tls::Verified { ca_pem: None },
    };
    for (kind, address) in [
        (Kind::Postgres, "postgres://app@db"),
        (Kind::Mysql, ""),
        (Kind::Redis, "one:6379,,two:6379"),
        (Kind::Webhook, "http://127.0.0.1/"),
        (Kind::Webhook, "rotate"),
    ] {
        let target = connect(endpoint(kind, address), login("holdfast", "administrator-password"), http_context());
        let message = expect_refused(target.check(&["app"]).await);
        assert!(message.contains(if kind == Kind::Webhook { "URL" } else { "address" }), "{message}");
    }
}

#[tokio::test]
async fn a_server_without_tls_gets_no_password() {
    let plain = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = plain.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = plain.accept().await {
            // PostgreSQL's response to an SSLRequest when it does not support TLS.
            let _ = stream.write_all(b"N").await;
        }
    });
    let message = expect_refused(
        target_at(Kind::Postgres, port, Tls::Verified { ca_pem: Some(TEST_CA.pem()) }).test(&login("app", "app-password")).await,
    );
    assert!(message.contains("does not support TLS"), "{message}");
}

/// A fake, because the plugin came with MariaDB 11.6. The driver panics when it is asked for this login.
#[tokio::test]
async fn a_parsec_login_is_refused_without_a_crash() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    // Protocol 10, the version, a connection id, and capabilities between the two parts of the nonce.
    let greeting: [&[u8]; 4] = [
        b"\x0a11.8.2-MariaDB\0\x01\0\0\0abcdefgh\0",
        b"\xfe\xf7\x2d\x02\0\xff\x81\x15",
        &[0; 10],
        b"ijklmnopqrst\0mysql_native_password\0",
    ];
    let switch = [b"\xfeparsec\0".as_slice(), &[7; 32]].concat();
    let salt = [b"\x01P\0".as_slice(), &[9; 18]].concat();
    // It owns the listener, so the login of the administrator that follows is refused at once.
    let serving = async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        for (sequence, packet) in [(0, greeting.concat()), (2, switch), (4, salt)] {
            stream
                .write_all(&[&[u8::try_from(packet.len()).unwrap(), 0, 0, sequence], packet.as_slice()].concat())
                .await
                .unwrap();
            let _ = tokio::io::AsyncReadExt::read(&mut stream, &mut [0; 1024]).await;
        }
    };
    let target = target_at(Kind::Mysql, port, Tls::Off);
    let app = login("app", "app-password");
    let (result, ()) = tokio::join!(target.test(&app), serving);
    assert!(expect_refused(result).contains("plugin parsec"));
}
