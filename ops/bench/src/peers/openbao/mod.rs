//! OpenBao: three servers, asked over whichever protocol is faster.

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
use super::{PeersPlan, program, rows::Work};
use crate::{
    error::Fault,
    measure::{self, Servers, Window},
    testbed::{Certified, Dice, Ports, Processes, cluster, delays::Delays, http::Http, seed},
};

/// How long each protocol is tried in a turn, and with how many reads under way.
const TRIED: Duration = Duration::from_secs(1);
const TRIED_IN_FLIGHT: usize = 64;
/// How often it is asked who is active, and the wait between two questions: together longer than an election.
const QUESTIONS: usize = 60;
const ASKED_AGAIN: Duration = Duration::from_millis(500);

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
    /// Starts the servers, and puts all secrets.
    pub(super) async fn start(
        plan: &PeersPlan,
        directory: &Path,
        delays: Option<&Delays>,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<OpenBao, Fault> {
        let addresses = ports.addresses(cluster::NODES)?;
        let certified = Certified::for_this_machine()?;
        servers::start(plan, directory, &addresses, &certified, delays, processes)?;
        let addresses: Vec<_> = addresses.into_iter().map(|(client, _)| format!("https://{client}")).collect();
        let first = Api::connect(&certified.certificate, &addresses[0])?;
        let (credentials, root) = servers::found(&first, addresses.len(), processes).await?;
        let status: SealStatus = first.read("sys/seal-status").await.map_err(Fault::cluster("ask OpenBao for its version"))?;
        let clients = Http::Two.clients(&certified.certificate)?;
        let mut openbao = OpenBao {
            version: status.version,
            http: Http::Two,
            client: VaultClient { addresses, clients, credentials },
            root,
            certificate: certified.certificate.clone(),
            directory: directory.to_owned(),
        };
        // Distant clients always use HTTP/2.
        if delays.is_none() {
            openbao.choose(&certified.certificate).await?;
        }
        Ok(openbao)
    }

    pub(super) fn urls(&self) -> &[String] {
        &self.client.addresses
    }

    pub(super) fn protocol(&self) -> &'static str {
        self.http.name()
    }

    /// Keeps the protocol over which it answers more reads.
    async fn choose(&mut self, certificate: &str) -> Result<(), Fault> {
        let ways = [(Http::One, Http::One.clients(certificate)?), (Http::Two, Http::Two.clients(certificate)?)];
        let mut answered = [0; 2];
        // Each comes first once, and last once.
        for way in [0, 1, 1, 0] {
            (self.http, self.client.clients) = ways[way].clone();
            let window = Window::after_warming(TRIED);
            let workers = self.client.begin(Work::Reads, TRIED_IN_FLIGHT, window, None);
            let nobody = Servers { measured: None, waiting: None };
            let slot = measure::finish((), workers, self.client.addresses.len(), window, &nobody).await?;
            answered[way] += slot.tally.operations();
        }
        let [one, two] = ways;
        (self.http, self.client.clients) = if answered[1] > answered[0] { two } else { one };
        Ok(())
    }

    /// Stores `count` more secrets.
    pub(super) async fn fill(&self, count: u64) -> Result<(), Fault> {
        let api = Api::new(self.client.clients[0].clone(), &self.client.addresses[self.active().await])
            .with_token(&self.client.credentials.token);
        let api = &api;
        let puts = (0..count)
            .map(|number| async move { store(api, &seed::filler_path(number), &seed::text(&mut Dice::new(number))).await });
        seed::at_once(seed::SOWN_AT_ONCE, puts).await.map_err(Fault::cluster("put secrets into OpenBao"))
    }

    /// `bao kv get` at the active server.
    pub(super) async fn read_command(&self, bao: &Path, path: &str) -> Result<Command, Fault> {
        let mut command = program::command(bao, &self.directory.join("command"))?;
        let token = self.client.credentials.token.to_str().map_err(Fault::cluster("take a token of OpenBao"))?;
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

    /// Which server is active. Where none is for long, the errors of the first one tell why.
    pub(super) async fn active(&self) -> usize {
        let first = Api::new(self.client.clients[0].clone(), &self.client.addresses[0]);
        for _ in 0..QUESTIONS {
            let leader = first.read::<Leader>("sys/leader").await.map(|leader| leader.leader_address);
            if let Some(at) = leader.ok().and_then(|leader| self.client.addresses.iter().position(|address| *address == leader)) {
                return at;
            }
            tokio::time::sleep(ASKED_AGAIN).await;
        }
        0
    }
}
