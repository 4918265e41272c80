//! Runs a three-server OpenBao cluster, and drives it over the HTTP version that is faster for it.

mod api;
mod calls;
mod client;
mod remote;
mod servers;

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use serde::Deserialize;

use self::calls::store;
pub(super) use self::remote::RemoteOpenBao;
pub(crate) use self::{api::Api, client::VaultClient};
use super::{PeersPlan, cases::Workload, program};
use crate::{
    error::BenchError,
    measure::{self, Servers, Window},
    testbed::{Ports, Processes, Rng, SelfSignedCertificate, cluster, delays::Delays, http::Http, seed},
};

/// The length and concurrency of one calibration run, which helps to choose the faster HTTP version.
const CALIBRATION_LENGTH: Duration = Duration::from_secs(1);
const CALIBRATION_IN_FLIGHT: usize = 64;
/// How many times to poll for the active server. With `POLL_INTERVAL`, this covers more than one election.
const POLLS_MAX: usize = 60;
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct OpenBao {
    pub(super) version: String,
    pub(super) http: Http,
    pub(super) client: VaultClient,
    pub(super) root: Api,
    certificate: String,
    directory: PathBuf,
}

#[derive(Deserialize)]
struct SealStatus {
    version: String,
}

#[derive(Deserialize)]
struct Leader {
    leader_address: String,
}

impl OpenBao {
    /// Starts the servers, and seeds the secrets.
    pub(super) async fn start(
        plan: &PeersPlan,
        directory: &Path,
        delays: Option<&Delays>,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<OpenBao, BenchError> {
        let addresses = ports.addresses(cluster::NODES)?;
        let self_signed = SelfSignedCertificate::for_localhost()?;
        servers::start(plan, directory, &addresses, &self_signed, delays, processes)?;
        let addresses: Vec<_> = addresses.into_iter().map(|(client, _)| format!("https://{client}")).collect();
        let first = Api::connect(&self_signed.certificate, &addresses[0])?;
        let (credentials, root) = servers::initialize(&first, addresses.len(), processes).await?;
        let status: SealStatus = first.read("sys/seal-status").await.map_err(BenchError::cluster("get OpenBao's version"))?;
        let clients = Http::Two.clients(&self_signed.certificate)?;
        let mut openbao = OpenBao {
            version: status.version,
            http: Http::Two,
            client: VaultClient { addresses, clients, credentials },
            root,
            certificate: self_signed.certificate.clone(),
            directory: directory.to_owned(),
        };
        // Remote clients always use HTTP/2.
        if delays.is_none() {
            openbao.choose_http_version(&self_signed.certificate).await?;
        }
        Ok(openbao)
    }

    pub(super) fn urls(&self) -> &[String] {
        &self.client.addresses
    }

    pub(super) fn protocol(&self) -> &'static str {
        self.http.name()
    }

    /// Tries both HTTP versions, and keeps the one with the higher read throughput.
    async fn choose_http_version(&mut self, certificate: &str) -> Result<(), BenchError> {
        let candidates = [(Http::One, Http::One.clients(certificate)?), (Http::Two, Http::Two.clients(certificate)?)];
        let mut completed = [0; 2];
        // Each version runs first once and last once, so that the order favours neither.
        for candidate in [0, 1, 1, 0] {
            (self.http, self.client.clients) = candidates[candidate].clone();
            let window = Window::after_warmup(CALIBRATION_LENGTH);
            let workers = self.client.start_load(Workload::Reads, CALIBRATION_IN_FLIGHT, window, None);
            let unmeasured = Servers { measured: None, other_servers: None };
            let trial = measure::finish((), workers, self.client.addresses.len(), window, &unmeasured).await?;
            completed[candidate] += trial.stats.operations();
        }
        let [one, two] = candidates;
        (self.http, self.client.clients) = if completed[1] > completed[0] { two } else { one };
        Ok(())
    }

    /// Stores `count` more secrets.
    pub(super) async fn fill(&self, count: u64) -> Result<(), BenchError> {
        let api = Api::new(self.client.clients[0].clone(), &self.client.addresses[self.active().await])
            .with_token(&self.client.credentials.token);
        let api = &api;
        let puts = (0..count)
            .map(|number| async move { store(api, &seed::filler_path(number), &seed::text(&mut Rng::new(number))).await });
        seed::run_concurrently(seed::SEED_CONCURRENCY, puts).await.map_err(BenchError::cluster("put secrets into OpenBao"))
    }

    /// A `bao kv get` command for the active server.
    pub(super) async fn read_command(&self, bao: &Path, path: &str) -> Result<Command, BenchError> {
        let mut command = program::command(bao, &self.directory.join("command"))?;
        let token = self.client.credentials.token.to_str().map_err(BenchError::cluster("convert OpenBao's token to text"))?;
        command.env("BAO_ADDR", &self.client.addresses[self.active().await]).env("BAO_TOKEN", token).env("HOME", &self.directory);
        command.env("BAO_CACERT", self.directory.join("certificate.pem")).args([
            "kv",
            "get",
            "-mount=secret",
            "-field=value",
            path,
        ]);
        Ok(command)
    }

    /// The index of the active server. If none becomes active, this returns the first server, whose errors then show the cause.
    pub(super) async fn active(&self) -> usize {
        let first = Api::new(self.client.clients[0].clone(), &self.client.addresses[0]);
        for _ in 0..POLLS_MAX {
            let leader = first.read::<Leader>("sys/leader").await.map(|leader| leader.leader_address);
            if let Some(index) =
                leader.ok().and_then(|leader| self.client.addresses.iter().position(|address| *address == leader))
            {
                return index;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        0
    }
}
