//! Responses that no real store sends: endless ones, those of a gateway, and errors that quote the request.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

use node_adapters::stores::{ErrorKind, StoreKind};
use serde_json::json;

use super::cases::attempt;
use super::server::{Store, connect, settings};

/// Vault and AWS clients of a server that calls `answer` with each request's head and body. Azure and Google share their HTTP code.
fn clients(answer: fn(&mut TcpStream, &str)) -> [Store; 2] {
    let endpoint = serve(answer);
    let keys = json!({ "access_key_id": "AKIDTEST", "secret_access_key": "not-a-secret", "session_token": "private-token" });
    [(StoreKind::Vault, "", json!("private-token")), (StoreKind::Aws, "eu-west-1", keys)].map(|(kind, region, credential)| {
        connect(&settings(kind, &[("endpoint", &endpoint), ("region", region)]).unwrap(), Some(credential), &[]).unwrap()
    })
}

/// The address of a server that calls `answer` with each request's head and body.
pub(super) fn serve(answer: impl Fn(&mut TcpStream, &str) + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut reader = BufReader::new(stream.unwrap());
            let mut request = String::new();
            while reader.read_line(&mut request).unwrap() > 2 {}
            let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            (&mut reader).take(length.unwrap_or(0)).read_to_string(&mut request).unwrap();
            answer(reader.get_mut(), &request);
        }
    });
    endpoint
}

fn reply(stream: &mut TcpStream, status: u16, body: &str) {
    write!(stream, "HTTP/1.1 {status} Status\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
}

#[tokio::test]
async fn an_endless_response_is_cut_off() {
    let endless = |stream: &mut TcpStream, _: &str| {
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n");
        while stream.write_all(&[b' '; 1 << 16]).is_ok() {}
    };
    for store in clients(endless) {
        let error = store.describe("x").await.unwrap_err();
        // On a very slow machine the timeout comes first.
        assert!(error.message.contains("more than 16 MiB") || error.message.contains("timed out"), "{error}");
    }
}

#[tokio::test]
async fn a_gateway_without_a_route_does_not_make_secrets_look_deleted() {
    for store in clients(|stream, _| reply(stream, 404, r#"{"message":"no route"}"#)) {
        assert_eq!(store.describe("x").await.unwrap_err().kind, ErrorKind::Misconfigured);
    }
}

#[tokio::test]
async fn an_error_that_quotes_the_request_shows_no_secret() {
    let echo = |stream: &mut TcpStream, request: &str| {
        let lines: Vec<&str> = request.lines().filter(|line| line.contains("private")).collect();
        let code = if request.contains("DescribeSecret") { "ResourceNotFoundException" } else { "ValidationException" };
        reply(stream, 400, &json!({ "__type": code, "message": format!("\u{1b}[2J{}", lines.join("\n")) }).to_string());
    };
    for store in clients(echo) {
        for value in [&b"private \"text\""[..], br#"{"password": "private-field"}"#] {
            let message = attempt(&store, "x", value, None).await.unwrap_err().message;
            assert!(message.contains("[redacted]") && !message.contains("private"), "{message}");
            assert!(!message.contains(char::is_control), "{message:?}");
        }
    }
}
