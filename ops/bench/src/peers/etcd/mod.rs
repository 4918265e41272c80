//! Runs and drives a three-member etcd cluster over gRPC, with TLS for clients and between members.

mod calls;
mod messages;

use std::path::Path;

use bytes::Bytes;
use tokio::task::JoinSet;
use tonic::{
    client::Grpc,
    transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Error},
};

use self::{
    calls::{Job, put, random_value, unary_call},
    messages::{PutResponse, StatusRequest, StatusResponse},
};
use super::{cases::Workload, program};
use crate::{
    error::BenchError,
    measure::{Window, stats::Stats, worker},
    testbed::{
        CONNECTIONS, Ports, Processes, SelfSignedCertificate, cluster,
        delays::{self, Delays},
        http::{CONNECTION_WINDOW_BYTES, STREAM_WINDOW_BYTES},
        seed::{SEED_CONCURRENCY, filler_path, paths, run_concurrently},
        spread,
    },
};

/// More than a run writes. The quota (2 GiB by default) is only a limit, and does not affect speed.
const QUOTA_BYTES: u64 = 8 << 30;

pub(crate) struct Etcd {
    pub(crate) version: String,
    /// Several connections to each member.
    channels: Vec<Vec<Channel>>,
}

impl Etcd {
    /// Starts the members, and seeds the secrets.
    pub(crate) async fn start(
        program: &Path,
        directory: &Path,
        delays: Option<&Delays>,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<Etcd, BenchError> {
        let addresses = ports.addresses(cluster::NODES)?;
        let self_signed = SelfSignedCertificate::for_localhost()?;
        start_members(program, directory, &addresses, &self_signed, delays, processes)?;
        let channels = addresses.iter().map(|(client, _)| connect(client, &self_signed.certificate));
        let channels = channels.collect::<Result<_, _>>().map_err(BenchError::cluster("connect to etcd"))?;
        let mut etcd = Etcd { version: String::new(), channels };
        let members = etcd.route(0, 1, None);
        for (_, member) in &members {
            let ready = async || store(member.clone(), "ready", random_value()).await;
            processes.retry_until_ok("wait for etcd", ready).await?;
        }
        let puts = paths().zip(members.iter().cycle()).map(|(path, (_, member))| {
            let value = random_value();
            let member = member.clone();
            async move { store(member, &path, value).await }
        });
        run_concurrently(SEED_CONCURRENCY, puts).await.map_err(BenchError::cluster("put secrets into etcd"))?;
        etcd.version = status(members[0].1.clone()).await?.version;
        Ok(etcd)
    }

    pub(crate) async fn leader(&self) -> Result<usize, BenchError> {
        for (position, member) in self.route(0, 1, None) {
            let status = status(member).await?;
            if status.header.is_some_and(|header| header.member_id == status.leader) {
                return Ok(position);
            }
        }
        Err(BenchError::Unexpected("etcd has no leader".into()))
    }

    /// Stores `count` more secrets.
    pub(crate) async fn fill(&self, count: u64) -> Result<(), BenchError> {
        let member = &Grpc::new(self.channels[self.leader().await?][0].clone());
        let puts = (0..count).map(|number| async move { store(member.clone(), &filler_path(number), random_value()).await });
        run_concurrently(SEED_CONCURRENCY, puts).await.map_err(BenchError::cluster("put secrets into etcd"))
    }

    /// Starts the workers. Requests go to all members, or to the member `only`.
    pub(super) fn start_load(&self, workload: Workload, in_flight: usize, window: Window, only: Option<usize>) -> JoinSet<Stats> {
        worker::start(in_flight, self.channels.len(), window, |worker| {
            (Job::new(workload, worker), self.route(worker, in_flight, only))
        })
    }

    fn route(&self, worker: usize, workers: usize, only: Option<usize>) -> Vec<(usize, Grpc<Channel>)> {
        let channel = |(node, rank): (usize, usize)| {
            let channels = &self.channels[node];
            (node, Grpc::new(channels[rank % channels.len()].clone()))
        };
        let targets = only.map_or_else(|| spread(worker, workers, self.channels.len()), |only| vec![(only, worker)]);
        targets.into_iter().map(channel).collect()
    }
}

/// Opens as many connections to a member as a Holdfast node gets. Keepalive pings are off, because a loaded member takes longer
/// to reply to one than Holdfast's client waits.
fn connect(address: &str, certificate: &str) -> Result<Vec<Channel>, Error> {
    let tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(certificate)).domain_name("localhost");
    let endpoint = Endpoint::from_shared(format!("https://{address}"))?
        .tls_config(tls)?
        .tcp_nodelay(true)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .initial_stream_window_size(STREAM_WINDOW_BYTES);
    Ok((0..CONNECTIONS / cluster::NODES).map(|_| endpoint.connect_lazy()).collect())
}

async fn status(member: Grpc<Channel>) -> Result<StatusResponse, BenchError> {
    unary_call(member, "/etcdserverpb.Maintenance/Status", StatusRequest {})
        .await
        .map_err(BenchError::cluster("get etcd's status"))
}

async fn store(member: Grpc<Channel>, key: &str, value: Bytes) -> Result<(), String> {
    unary_call::<_, PutResponse>(member, "/etcdserverpb.KV/Put", put(key, value)).await.map(drop)
}

fn start_members(
    program: &Path,
    directory: &Path,
    addresses: &[(String, String)],
    self_signed: &SelfSignedCertificate,
    delays: Option<&Delays>,
    processes: &mut Processes,
) -> Result<(), BenchError> {
    let (certificate, key) = self_signed.write_to(directory)?;
    let name = |index: usize| format!("member-{}", index + 1);
    let peers = addresses.iter().enumerate().map(|(index, (_, peer))| format!("{}=https://{peer}", name(index)));
    let peers = peers.collect::<Vec<_>>().join(",");
    for (index, (client, peer)) in addresses.iter().enumerate() {
        let mut command = program::command(program, &directory.join(name(index)))?;
        command.args(["--name", &name(index), "--data-dir", "data", "--initial-cluster", &peers]);
        for option in ["--listen-client-urls", "--advertise-client-urls"] {
            command.args([option, &format!("https://{client}")]);
        }
        command.args(["--listen-peer-urls", &format!("https://{}", delays::listen_address(delays, peer))]);
        command.args(["--initial-advertise-peer-urls", &format!("https://{peer}")]);
        for option in ["--cert-file", "--peer-cert-file", "--peer-trusted-ca-file"] {
            command.arg(option).arg(&certificate);
        }
        for option in ["--key-file", "--peer-key-file"] {
            command.arg(option).arg(&key);
        }
        command.args(["--peer-client-cert-auth", "--logger", "zap", "--log-level", "error"]);
        command.args(["--quota-backend-bytes", &QUOTA_BYTES.to_string()]);
        let command = delays::wrap(delays, peer, command);
        processes.start_server(format!("etcd's {}", name(index)), command, &directory.join(format!("{}.log", name(index))))?;
    }
    Ok(())
}
