//! Checks that the other members are reachable, and that their clocks agree with this machine's.

use super::Finding;
use hyper_util::rt::TokioIo;
use jiff::fmt::rfc2822;
use node_core::certificates::member_tls;
use node_core::clock::agreed::TOLERANCE;
use node_core::config::Config;
use node_core::platform::Platform;
use node_core::repair::address_book;
use raft::transport::grpc::connect_tcp;
use rustls::pki_types::ServerName;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::TlsConnector;
use tonic::transport::{Endpoint, Uri};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

/// Timeout for each probe of a member.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The resolution of the `Date` header.
const SECOND: Duration = Duration::from_secs(1);

pub(super) async fn check_all(config: &Config, platform: &Platform) -> Vec<Finding> {
    // A node that has never run has no address book yet.
    let known = address_book::read(&*platform.disk, &config.node.data).unwrap_or_default();
    let others = known.into_iter().filter(|(id, _)| *id != config.node.id);
    let checks = others.map(|(id, member)| async move {
        let peer = check_peer_port(id, &member.peer_address).await;
        let time = tokio::time::timeout(TIMEOUT, remote_time(config, &member.client_address)).await;
        let clock = match time.unwrap_or_else(|_| Err("no answer".into())) {
            Ok(remote_s) => compare_clocks(id, remote_s, platform.clock.now().0 / 1_000_000),
            Err(error) => {
                let why = node_services::outgoing::error_chain(&*error);
                let fix = match is_not_valid_yet(&*error) {
                    true => "this machine's clock is behind: `timedatectl` shows the time and whether NTP runs",
                    false => "is the node running, and is its certificate for that address?",
                };
                Finding::warning("member", format!("node {id} does not answer clients at {}: {why}", member.client_address), fix)
            }
        };
        [peer, clock]
    });
    futures::future::join_all(checks).await.into_iter().flatten().collect()
}

async fn check_peer_port(id: u64, address: &str) -> Finding {
    let reached = tokio::time::timeout(TIMEOUT, connect_tcp(address)).await;
    match reached.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into())) {
        Ok(_) => Finding::good("member", format!("node {id} is reachable at {address}")),
        Err(error) => {
            let fix = "start it, or allow traffic to its listen.peer port; if all nodes have new addresses, run holdfastd moved";
            Finding::warning("member", format!("node {id} is unreachable at {address}: {error}"), fix)
        }
    }
}

fn compare_clocks(id: u64, remote_s: u64, local_s: u64) -> Finding {
    let skew_s = remote_s.abs_diff(local_s);
    if skew_s <= (TOLERANCE + SECOND).as_secs() {
        return Finding::good("clock", format!("agrees with that of node {id}"));
    }
    let direction = if local_s > remote_s { "ahead of" } else { "behind" };
    let fix = "`timedatectl` shows the time and whether NTP runs, here and there";
    Finding::warning("clock", format!("this machine's clock is {skew_s} s {direction} that of node {id}"), fix)
}

/// Reads a member's time from its `Date` header, in Unix seconds.
async fn remote_time(config: &Config, address: &str) -> Result<u64, Box<dyn Error + Send + Sync>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']).to_owned();
    let name = ServerName::try_from(host).map_err(|error| error.to_string())?;
    let tls = TlsConnector::from(Arc::new(member_tls(&config.tls.ca, b"h2")?));
    let address = address.to_owned();
    let connect = tower::service_fn(move |_: Uri| {
        let tls = tls.clone();
        let name = name.clone();
        let address = address.clone();
        async move { tls.connect(name, connect_tcp(&address).await?).await.map(TokioIo::new) }
    });
    let channel = Endpoint::from_static("http://member").connect_with_connector(connect).await?;
    let response = HealthClient::new(channel).check(HealthCheckRequest::default()).await;
    let headers = response.map_or_else(|status| status.metadata().clone(), |response| response.metadata().clone());
    let date = headers.get("date").and_then(|date| date.to_str().ok()).ok_or("its response has no Date header")?;
    let date = rfc2822::parse(date).map_err(|error| error.to_string())?;
    Ok(u64::try_from(date.timestamp().as_second())?)
}

/// Whether a connection failed because the server's certificate starts in the future.
fn is_not_valid_yet(error: &(dyn Error + 'static)) -> bool {
    use rustls::CertificateError::{NotValidYet, NotValidYetContext};
    std::iter::successors(Some(error), |&error| error.source()).any(|error| {
        let tls = error.downcast_ref::<std::io::Error>().and_then(|error| error.get_ref()?.downcast_ref::<rustls::Error>());
        matches!(tls, Some(rustls::Error::InvalidCertificate(NotValidYet | NotValidYetContext { .. })))
    })
}

#[cfg(test)]
mod tests {
    use super::super::Verdict;
    use super::*;

    #[tokio::test]
    async fn a_certificate_from_the_future_is_recognized_behind_the_transport_error() {
        for (cause, expected) in [(rustls::CertificateError::NotValidYet, true), (rustls::CertificateError::Expired, false)] {
            let connect = tower::service_fn(move |_: Uri| {
                let error = std::io::Error::other(rustls::Error::InvalidCertificate(cause.clone()));
                async move { Err::<TokioIo<tokio::net::TcpStream>, _>(error) }
            });
            let error = Endpoint::from_static("http://member").connect_with_connector(connect).await.unwrap_err();
            assert_eq!(is_not_valid_yet(&error), expected);
        }
    }

    #[test]
    fn clocks_agree_within_what_an_answer_can_tell() {
        assert_eq!(compare_clocks(2, 1000, 1003).verdict, Verdict::Good);
        let off = compare_clocks(2, 1000, 1060);
        assert!(off.verdict == Verdict::Warning && off.message.contains("60 s ahead of that of node 2"), "{off}");
    }
}
