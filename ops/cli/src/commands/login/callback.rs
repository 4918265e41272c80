//! Receives the OIDC redirect: from the browser on a loopback port (RFC 8252), or as a URL that the user pastes.

use std::{
    io::{self, BufRead, Read},
    net::{Ipv4Addr, Ipv6Addr},
    time::Duration,
};

use futures::{StreamExt, stream::FuturesUnordered};
use reqwest::Url;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    sync::mpsc,
};

use crate::{exit::Failure, output::Output};

/// The port and path of Vault's CLI, so that roles and providers that are set up for it work unchanged.
pub(super) const PORT_DEFAULT: u16 = 8250;
const PATH: &str = "/oidc/callback";
/// The limit is generous, because browsers send the cookies of every program on localhost.
const REQUEST_BYTES_MAX: u64 = 64 << 10;
const PASTED_BYTES_MAX: u64 = 1 << 20;
/// Several connections are served at once, because browsers open some in advance and may never use them.
const CONNECTIONS_MAX: usize = 32;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Listens on both loopback addresses, because a browser may resolve `localhost` to either.
pub(super) struct Listener {
    v4: TcpListener,
    v6: Option<TcpListener>,
    port: u16,
}

/// The redirect that completes this login.
pub(super) struct Redirect {
    url: Url,
    browser: Option<TcpStream>,
}

impl Listener {
    /// Binds the callback port. Port 0 selects a free port.
    pub(super) async fn bind(port: u16) -> Result<Listener, Failure> {
        let failed = |error: io::Error| {
            let is_taken = error.kind() == io::ErrorKind::AddrInUse;
            let why = if is_taken { format!("port {port} is in use by another program or login") } else { error.to_string() };
            let hint = "stop that program, or give --callback-port with another port that the identity provider allows";
            Failure::usage(format!("cannot listen for the browser on localhost:{port}"), why, hint)
        };
        let v4 = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(failed)?;
        let port = v4.local_addr().map_err(failed)?.port();
        let v6 = match TcpListener::bind((Ipv6Addr::LOCALHOST, port)).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => return Err(failed(error)),
            // Any other error means that this machine has no IPv6.
            bound => bound.ok(),
        };
        Ok(Listener { v4, v6, port })
    }

    pub(super) fn port(&self) -> u16 {
        self.port
    }

    /// Waits for the redirect with this `state`. Any web page can send requests to the port, so other requests do not abort the
    /// login.
    pub(super) async fn receive(&self, state: &str) -> Result<Redirect, Failure> {
        let mut requests = FuturesUnordered::new();
        loop {
            tokio::select! {
                accepted = self.accept(), if requests.len() < CONNECTIONS_MAX => match accepted {
                    Ok(stream) => requests.push(tokio::time::timeout(REQUEST_TIMEOUT, serve(stream, state))),
                    Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                    Err(error) => return Err(Failure::io("cannot accept the browser's connection", &error)),
                },
                Some(served) = requests.next() => {
                    if let Ok(Some(redirect)) = served {
                        return Ok(redirect);
                    }
                }
            }
        }
    }

    async fn accept(&self) -> io::Result<TcpStream> {
        let accepted = match &self.v6 {
            Some(v6) => tokio::select! { result = self.v4.accept() => result, result = v6.accept() => result },
            None => self.v4.accept().await,
        };
        accepted.map(|(stream, _)| stream)
    }
}

impl Redirect {
    /// Returns a query parameter, or an empty string if it is missing.
    pub(super) fn parameter(&self, name: &str) -> String {
        parameter(&self.url, name)
    }

    /// Shows the outcome in the browser, if the redirect came from one.
    pub(super) async fn respond(self, text: &str) {
        if let Some(stream) = self.browser {
            respond(stream, "200 OK", text).await;
        }
    }
}

pub(super) fn redirect_uri(port: u16) -> String {
    format!("http://localhost:{port}{PATH}")
}

/// Reads URLs from standard input until one has this `state`. Returns `None` at the end of the input.
pub(super) async fn read_pasted(state: &str, out: &Output) -> Option<Redirect> {
    let (sender, mut lines) = mpsc::channel(1);
    // A blocking read cannot be cancelled, so on a runtime thread it would keep the program from exiting.
    std::thread::spawn(move || {
        let input = io::stdin().lock().take(PASTED_BYTES_MAX);
        input.lines().map_while(Result::ok).try_for_each(|line| sender.blocking_send(line))
    });
    while let Some(line) = lines.recv().await {
        let line = line.trim().trim_matches(['"', '\'']);
        match parse_redirect(line, state) {
            Some(url) => return Some(Redirect { url, browser: None }),
            None if line.is_empty() => {}
            None => out.warn("that address does not belong to this login: paste the whole one that starts with http://localhost"),
        }
    }
    None
}

pub(super) fn parameter(url: &Url, name: &str) -> String {
    url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned()).unwrap_or_default()
}

/// Parses a callback URL or request target, if it has this `state`. Browsers may omit the scheme when a URL is copied.
fn parse_redirect(text: &str, state: &str) -> Option<Url> {
    let (path, query) = text.split_once('?')?;
    let url = Url::parse(&format!("http://localhost{PATH}?{query}")).ok()?;
    (path.ends_with(PATH) && parameter(&url, "state") == state).then_some(url)
}

async fn serve(mut stream: TcpStream, state: &str) -> Option<Redirect> {
    let mut lines = BufReader::new((&mut stream).take(REQUEST_BYTES_MAX)).lines();
    let first = lines.next_line().await.ok()??;
    // Closing a connection with unread headers would reset it, and the browser would not show the response.
    while lines.next_line().await.ok()?.is_some_and(|header| !header.is_empty()) {}
    let target = first.strip_prefix("GET ").and_then(|rest| rest.split(' ').next());
    let Some(url) = target.and_then(|target| parse_redirect(target, state)) else {
        respond(stream, "400 Bad Request", "This request does not belong to the login that `holdfast login` is waiting for.")
            .await;
        return None;
    };
    Some(Redirect { url, browser: Some(stream) })
}

/// Sends a plain-text response. It must never be interpreted as HTML, because it may quote the provider.
async fn respond(mut stream: TcpStream, status: &str, text: &str) {
    let response = format!(
        "HTTP/1.1 {status}\r\ncontent-type: text/plain; charset=utf-8\r\nx-content-type-options: nosniff\r\n\
         cache-control: no-store\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{text}",
        text.len()
    );
    // The tab may have been closed.
    let _ = tokio::time::timeout(REQUEST_TIMEOUT, stream.write_all(response.as_bytes())).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_redirect_with_the_state_of_this_login_is_accepted() {
        for place in ["http://localhost:8250", "localhost:8250", ""] {
            let url = parse_redirect(&format!("{place}/oidc/callback?code=a%2Fb&state=s.1#"), "s.1").unwrap();
            assert_eq!(parameter(&url, "code"), "a/b");
        }
        for other in ["/oidc/callback?code=a&state=s.2", "/oidc/callback?code=a", "https://idp.example.org/auth?state=s.1", "a"] {
            assert_eq!(parse_redirect(other, "s.1"), None, "{other}");
        }
    }
}
