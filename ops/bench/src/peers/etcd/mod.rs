//! etcd: three members with TLS for clients and each other, asked over gRPC.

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
    calls::{Job, ask, fresh_value, put},
    messages::{PutResponse, StatusRequest, StatusResponse},
};
use super::{program, rows::Work};
use crate::{
    error::Fault,
    measure::{Window, tally::Tally, worker},
    testbed::{
        CONNECTIONS, Certified, Ports, Processes, cluster,
        delays::{self, Delays},
        http::{CONNECTION_WINDOW_BYTES, STREAM_WINDOW_BYTES},
        seed::{SOWN_AT_ONCE, at_once, filler_path, paths},
        spread,
    },
};

/// More than a run writes. The default of 2 GiB is a limit, not a setting for speed.
const QUOTA_BYTES: u64 = 8 << 30;

pub(crate) struct Etcd {
    pub(crate) version: String,
    /// Several to each member.
    channels: Vec<Vec<Channel>>,
}

impl Etcd {
    /// Starts the members, and puts all secrets.
    pub(crate) async fn start(
        program: &Path,
        directory: &Path,
        delays: Option<&Delays>,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<Etcd, Fault> {
        let addresses = ports.addresses(cluster::NODES)?;
        let certified = Certified::for_this_machine()?;
        start_members(program, directory, &addresses, &certified, delays, processes)?;
        let channels = addresses.iter().map(|(client, _)| connect(client, &certified.certificate));
        let channels = channels.collect::<Result<_, _>>().map_err(Fault::cluster("connect to etcd"))?;
        let mut etcd = Etcd { version: String::new(), channels };
        let members = etcd.route(0, 1, None);
        for (_, member) in &members {
            let ready = async || store(member.clone(), "ready", fresh_value()).await;
            processes.answered("wait for etcd", ready).await?;
        }
        let puts = paths().zip(members.iter().cycle()).map(|(path, (_, member))| {
            let value = fresh_value();
            let member = member.clone();
            async move { store(member, &path, value).await }
        });
        at_once(SOWN_AT_ONCE, puts).await.map_err(Fault::cluster("put secrets into etcd"))?;
        etcd.version = status(members[0].1.clone()).await?.version;
        Ok(etcd)
    }

    pub(crate) async fn leader(&self) -> Result<usize, Fault> {
        for (position, member) in self.route(0, 1, None) {
            let status = status(member).await?;
            if status.header.is_some_and(|header| header.member_id == status.leader) {
                return Ok(position);
            }
        }
        Err(Fault::Unexpected("etcd has no leader".into()))
    }

    /// Stores `count` more secrets.
    pub(crate) async fn fill(&self, count: u64) -> Result<(), Fault> {
        let member = &Grpc::new(self.channels[self.leader().await?][0].clone());
        let puts = (0..count).map(|number| async move { store(member.clone(), &filler_path(number), fresh_value()).await });
        at_once(SOWN_AT_ONCE, puts).await.map_err(Fault::cluster("put secrets into etcd"))
    }

    /// Calls go to all members, or `only` to one.
    pub(super) fn begin(&self, work: Work, in_flight: usize, window: Window, only: Option<usize>) -> JoinSet<Tally> {
        worker::start(in_flight, self.channels.len(), window, |worker| {
            (Job::new(work, worker), self.route(worker, in_flight, only))
        })
    }

    fn route(&self, worker: usize, workers: usize, only: Option<usize>) -> Vec<(usize, Grpc<Channel>)> {
        let channel = |(node, turn): (usize, usize)| {
            let channels = &self.channels[node];
            (node, Grpc::new(channels[turn % channels.len()].clone()))
        };
        let places = only.map_or_else(|| spread(worker, workers, self.channels.len()), |only| vec![(only, worker)]);
        places.into_iter().map(channel).collect()
    }
}

/// As many connections to a member as to a node of Holdfast. Nobody asks whether they live: under load a member takes longer to answer that
/// than Holdfast's client waits.
fn connect(address: &str, certificate: &str) -> Result<Vec<Channel>, Error> {
    let tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(certificate)).domain_name("localhost");
    let endpoint = Endpoint::from_shared(format!("https://{address}"))?
        .tls_config(tls)?
        .tcp_nodelay(true)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .initial_stream_window_size(STREAM_WINDOW_BYTES);
    Ok((0..CONNECTIONS / cluster::NODES).map(|_| endpoint.connect_lazy()).collect())
}

async fn status(member: Grpc<Channel>) -> Result<StatusResponse, Fault> {
    ask(member, "/etcdserverpb.Maintenance/Status", StatusRequest {}).await.map_err(Fault::cluster("ask etcd for its status"))
}

async fn store(member: Grpc<Channel>, key: &str, value: Bytes) -> Result<(), String> {
    ask::<_, PutResponse>(member, "/etcdserverpb.KV/Put", put(key, value)).await.map(drop)
}

fn start_members(
    program: &Path,
    directory: &Path,
    addresses: &[(String, String)],
    certified: &Certified,
    delays: Option<&Delays>,
    processes: &mut Processes,
) -> Result<(), Fault> {
    let (certificate, key) = certified.write_to(directory)?;
    let name = |at: usize| format!("member-{}", at + 1);
    let peers = addresses.iter().enumerate().map(|(at, (_, peer))| format!("{}=https://{peer}", name(at)));
    let peers = peers.collect::<Vec<_>>().join(",");
    for (at, (client, peer)) in addresses.iter().enumerate() {
        let mut command = program::command(program, &directory.join(name(at)))?;
        command.args(["--name", &name(at), "--data-dir", "data", "--initial-cluster", &peers]);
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
        processes.start_server(format!("etcd's {}", name(at)), command, &directory.join(format!("{}.log", name(at))))?;
    }
    Ok(())
}
