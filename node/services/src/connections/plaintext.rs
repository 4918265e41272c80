//! Detects connections that do not start with TLS. Plaintext HTTP (a load balancer's check, or a mistaken `http://` URL) gets an
//! explanatory response. An unexpected PROXY protocol header is logged.

use std::io;
use std::sync::Once;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The first bytes of HTTP/1 requests. A TLS handshake never starts with a letter.
const METHODS: [&[u8]; 8] = [b"GET ", b"HEAD", b"POST", b"PUT ", b"DELE", b"OPTI", b"PATC", b"LIST"];
/// The first bytes of PROXY protocol versions 1 and 2. A match is logged, because the load balancer sees only closed connections.
const PROXY_SIGNATURES: [&[u8]; 2] = [b"PROX", b"\r\n\r\n"];
/// Maximum bytes of a request that are read before responding.
const REQUEST_BYTES_MAX: usize = 4096;
const RESPONSE: &[u8] =
    b"HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\ncontent-length: 56\r\n\r\n\
    this port speaks TLS: write https:// instead of http://\n";

/// Fails if the client sends plaintext HTTP, which gets a 400 response, or a PROXY header. Consumes nothing from other streams.
pub(super) async fn reject_non_tls(stream: &mut TcpStream) -> io::Result<()> {
    let mut first = [0; 4];
    let length = stream.peek(&mut first).await?;
    if PROXY_SIGNATURES.contains(&&first[..length]) {
        static WARNED: Once = Once::new();
        WARNED.call_once(|| {
            tracing::warn!(
                from = stream.peer_addr().map(|peer| peer.ip().to_canonical().to_string()).unwrap_or_default(),
                "a PROXY protocol header was refused: if this address is your load balancer, add it to http.proxy_protocol_from"
            )
        });
        return Err(io::Error::other("it sends the PROXY protocol"));
    }
    if !METHODS.contains(&&first[..length]) {
        return Ok(());
    }
    // Closing a socket with unread data resets it, which could discard the response.
    let _ = stream.read(&mut vec![0; REQUEST_BYTES_MAX]).await?;
    stream.write_all(RESPONSE).await?;
    stream.shutdown().await?;
    Err(io::Error::other("it speaks HTTP without TLS"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// What a caller gets who sends this, and whether it is let on.
    async fn answered(request: &[u8]) -> (String, bool) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut caller = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        caller.write_all(request).await.unwrap();
        let (mut stream, _) = listener.accept().await.unwrap();
        let is_let_on = reject_non_tls(&mut stream).await.is_ok();
        drop(stream);
        let mut answer = Vec::new();
        // A connection that ends with something unread is reset.
        let _ = caller.read_to_end(&mut answer).await;
        (String::from_utf8(answer).unwrap(), is_let_on)
    }

    #[tokio::test]
    async fn plain_http_gets_a_hint_about_tls_and_a_tls_handshake_continues() {
        let (answer, is_let_on) = answered(b"GET /health HTTP/1.1\r\nhost: a\r\n\r\n").await;
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        assert!(!is_let_on && head.starts_with("HTTP/1.1 400 ") && body.contains("https://"), "{answer}");
        assert!(head.ends_with(&format!("content-length: {}", body.len())), "{head}");
        for proxied in [&b"PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n"[..], b"\r\n\r\n\0\r\nQUIT\n"] {
            assert!(!answered(proxied).await.1, "{proxied:?}");
        }
        assert_eq!(answered(&[22, 3, 1, 0, 5]).await, (String::new(), true));
        assert_eq!(answered(b"PRI * HTTP/2.0\r\n\r\n").await, (String::new(), true), "gRPC without TLS knows no such answer");
    }
}
