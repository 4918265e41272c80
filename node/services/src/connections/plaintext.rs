//! Callers who speak HTTP without TLS: a balancer's check, or `http://` in some settings. They get an answer that says what is wrong. And
//! balancers that put a line of their own before what a client says.

use std::io;
use std::sync::Once;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// How requests of HTTP/1 begin. A handshake begins with a byte that is no letter.
const METHODS: [&[u8]; 8] = [b"GET ", b"HEAD", b"POST", b"PUT ", b"DELE", b"OPTI", b"PATC", b"LIST"];
/// How the PROXY protocol begins, in its two versions. The log names it, because the balancer sees only that its connections end.
const PROXY_SIGNATURES: [&[u8]; 2] = [b"PROX", b"\r\n\r\n"];
/// More of a request need not be read before it is answered.
const REQUEST_BYTES_MAX: usize = 4096;
const RESPONSE: &[u8] =
    b"HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\ncontent-length: 56\r\n\r\n\
    this port speaks TLS: write https:// instead of http://\n";

/// Answers a caller who does not speak TLS, and tells so by an error. Nothing is taken from the stream of others.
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
    // What was not read when the connection ends would take the answer along.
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
    async fn who_speaks_http_is_told_of_tls_and_a_handshake_goes_on() {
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
