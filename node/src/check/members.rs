//! The other members, as this machine reaches them, and what time it is there.

use super::Finding;
use hyper_util::rt::TokioIo;
use jiff::fmt::rfc2822;
use node_core::certificates::member_tls;
use node_core::clock::agreed::TOLERANCE;
use node_core::config::Config;
use node_core::platform::Ambient;
use node_core::repair::address_book;
use raft::transport::grpc::connect_tcp;
use rustls::pki_types::ServerName;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::TlsConnector;
use tonic::transport::{Endpoint, Uri};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

/// How long one member may take.
const PATIENCE: Duration = Duration::from_secs(3);
/// Answers carry whole seconds.
const SECOND: Duration = Duration::from_secs(1);

pub(super) async fn look(config: &Config, ambient: &Ambient) -> Vec<Finding> {
    // A node that has never run knows nobody yet.
    let known = address_book::read(&*ambient.disk, &config.node.data).unwrap_or_default();
    let others = known.into_iter().filter(|(id, _)| *id != config.node.id);
    let looks = others.map(|(id, member)| async move {
        let peer = reach(id, &member.peer_address).await;
        let time = tokio::time::timeout(PATIENCE, time_at(config, &member.client_address)).await;
        let clock = match time.unwrap_or_else(|_| Err("no answer".into())) {
            Ok(there) => clock(id, there, ambient.clock.now().0 / 1_000_000),
            Err(error) => {
                let why = node_services::outgoing::chain(&*error);
                let mend = match is_not_valid_yet(&*error) {
                    true => "this machine's clock is behind: `timedatectl` shows the time and whether NTP runs",
                    false => "is the node running, and is its certificate for that address?",
                };
                Finding::warning("member", format!("node {id} does not answer clients at {}: {why}", member.client_address), mend)
            }
        };
        [peer, clock]
    });
    futures::future::join_all(looks).await.into_iter().flatten().collect()
}

async fn reach(id: u64, address: &str) -> Finding {
    let reached = tokio::time::timeout(PATIENCE, connect_tcp(address)).await;
    match reached.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into())) {
        Ok(_) => Finding::good("member", format!("node {id} is reachable at {address}")),
        Err(error) => {
            let mend = "start it, or allow traffic to its listen.peer port; if all nodes have new addresses, run holdfastd moved";
            Finding::warning("member", format!("node {id} is unreachable at {address}: {error}"), mend)
        }
    }
}

fn clock(id: u64, there_s: u64, here_s: u64) -> Finding {
    let off = there_s.abs_diff(here_s);
    if off <= (TOLERANCE + SECOND).as_secs() {
        return Finding::good("clock", format!("agrees with that of node {id}"));
    }
    let way = if here_s > there_s { "ahead of" } else { "behind" };
    let mend = "`timedatectl` shows the time and whether NTP runs, here and there";
    Finding::warning("clock", format!("this machine's clock is {off} s {way} that of node {id}"), mend)
}

/// The time that a member's answer carries, in seconds since 1970.
async fn time_at(config: &Config, address: &str) -> Result<u64, Box<dyn Error + Send + Sync>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']).to_owned();
    let name = ServerName::try_from(host).map_err(|error| error.to_string())?;
    let (tls, address) = (TlsConnector::from(Arc::new(member_tls(&config.tls.ca, b"h2")?)), address.to_owned());
    let connect = tower::service_fn(move |_: Uri| {
        let (tls, name, address) = (tls.clone(), name.clone(), address.clone());
        async move { tls.connect(name, connect_tcp(&address).await?).await.map(TokioIo::new) }
    });
    let channel = Endpoint::from_static("http://member").connect_with_connector(connect).await?;
    let answer = HealthClient::new(channel).check(HealthCheckRequest::default()).await;
    let answered = answer.map_or_else(|status| status.metadata().clone(), |answer| answer.metadata().clone());
    let date = answered.get("date").and_then(|date| date.to_str().ok()).ok_or("its response has no Date header")?;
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
        assert_eq!(clock(2, 1000, 1003).verdict, Verdict::Good);
        let off = clock(2, 1000, 1060);
        assert!(off.verdict == Verdict::Warning && off.says.contains("60 s ahead of that of node 2"), "{off}");
    }
}
