//! Whole tasks of a distant client, beside OpenBao. Each system's fastest variant that never failed is compared.
//!
//! # Method
//!
//! `ops/bench/compare-peers.sh --only delays,tasks` runs all servers under `ops/bench/delay.c`, which adds time to each sync and
//! each round trip between nodes. `HOLDFAST_BIN` names a folder with prebuilt `ops-bench`, `holdfastd` and `holdfast`. The relays
//! use the servers' cores, and have no slow start or bandwidth limit.
//!
//! `delays` compares reads and writes with etcd's at 1 and 2 ms. One caller uses gRPC at the leader, and its own link is not
//! delayed. The run fails if a median is below one sync plus one round trip.
//!
//! `tasks` keeps 1 ms between nodes and puts the client 40 ms away. Each task opens new connections, and its 64-byte values are
//! verified. A system's fastest variant that never failed is compared. Rounds on a busy machine are not discarded here.
//!
//! | task | Holdfast (gRPC) | OpenBao (HTTP/2) | variants |
//! |---|---|---|---|
//! | start an application with 30 secrets | machine login, one `GetMany` | AppRole login, 30 concurrent reads | |
//! | import 1,000 secrets | `holdfast import`, as a process | concurrent writes on one connection | OpenBao: 64 or 250 in flight |
//! | start 500 pods | each logs in and reads one secret | the same | at the leader, or at all nodes |
//!
//! Either system could hold all values in one document and need one call, without a version, policy or audit record for each
//! value. Holdfast's clients retry as shipped; the client for OpenBao does not. The mock Kubernetes API is 70 ms from the
//! servers. Unlike a real one, it speaks only HTTP/1.1, so each concurrent review needs its own connection.

use super::{
    PeersPlan,
    holdfast::RemoteHoldfast,
    kubernetes::KubernetesApi,
    openbao::RemoteOpenBao,
    report::{Amount, Findings, Report},
    rounds::REST,
    rows::{Route, Who},
    tasks::{APPLICATION_SECRETS, RemoteClient, Secret, Task},
    testbed::Stage,
};
use crate::{
    error::Fault,
    measure::shuffled,
    results::summary::{Goal, Ratio, median},
    say,
    testbed::{Ports, Processes, cluster::NODES, delays::Delays},
};

/// Round trips: from the client to the servers, from those to the Kubernetes API, and between nodes.
const CLIENT_MS: u64 = 40;
const KUBERNETES_MS: u64 = 70;
const NODES_MS: u64 = 1;
const TIME_TO_OPENBAO: f64 = 0.5;
/// Of an import into OpenBao. Go's HTTP/2 server allows 250 streams per connection.
const WRITES_IN_FLIGHT: [usize; 2] = [64, 250];

/// The clusters as a distant client sees them.
pub(super) struct Distance<'a> {
    stage: &'a Stage,
    kubernetes: KubernetesApi,
    holdfast_urls: Vec<String>,
    openbao_urls: Vec<String>,
    /// The application's secrets.
    stored: Vec<Secret>,
}

/// One way in which a system does a task.
struct Variant {
    system: Who,
    route: Route,
    writes_in_flight: Option<usize>,
    /// By round.
    times_ms: Vec<f64>,
    error: Option<String>,
}

impl<'a> Distance<'a> {
    /// Starts the relays, enables Kubernetes logins, and stores the application's secrets.
    pub(super) async fn set_up(
        stage: &'a Stage,
        delays: &Delays,
        kubernetes: KubernetesApi,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<Distance<'a>, Fault> {
        delays.set_ms(NODES_MS)?;
        let api_urls = delays.relay(&[kubernetes.url()], KUBERNETES_MS, ports, processes).await?;
        for root in [stage.holdfast.root_api()?, stage.openbao.root.clone()] {
            for (path, body) in kubernetes.configuration(&api_urls[0]) {
                root.set(&path, &body).await.map_err(Fault::cluster("enable Kubernetes logins"))?;
            }
        }
        let holdfast_urls = delays.relay(stage.holdfast.urls(), CLIENT_MS, ports, processes).await?;
        let openbao_urls = delays.relay(stage.openbao.urls(), CLIENT_MS, ports, processes).await?;
        let distance = Distance { stage, kubernetes, holdfast_urls, openbao_urls, stored: Secret::generate(APPLICATION_SECRETS) };
        distance.holdfast().import(0, &distance.stored).await.map_err(Fault::cluster("import into Holdfast"))?;
        distance.openbao(None).import(0, &distance.stored).await.map_err(Fault::cluster("import into OpenBao"))?;
        Ok(distance)
    }

    pub(super) async fn measure(&self, plan: &PeersPlan, processes: &mut Processes, report: &mut Report) -> Result<(), Fault> {
        report.notes.push(format!(
            "Tasks: the client is {CLIENT_MS} ms away and the Kubernetes API {KUBERNETES_MS} ms, with {NODES_MS} ms links and syncs. \
             OpenBao gets concurrent calls over HTTP/2. Each value is its own secret: with all in one document, either system needs one call."
        ));
        for task in [Task::Application, Task::Import, Task::Pods] {
            say(&format!("measuring the task: {}", task.title()));
            let mut variants = Variant::all(task);
            for round in 1..=plan.rounds {
                for at in shuffled(variants.len(), round) {
                    if variants[at].error.is_none() {
                        Box::pin(self.run(task, &mut variants[at])).await?;
                        processes.all_run()?;
                    }
                }
            }
            self.add_task(report, task, &variants);
        }
        Ok(())
    }

    async fn run(&self, task: Task, variant: &mut Variant) -> Result<(), Fault> {
        tokio::time::sleep(REST).await;
        let nodes: Vec<usize> = match self.stage.only_node(variant.system, variant.route).await? {
            Some(leader) => vec![leader],
            None => (0..NODES).collect(),
        };
        let outcome = match variant.system {
            Who::Holdfast => task.time(&self.holdfast(), &nodes, &self.stored, &self.kubernetes).await,
            _ => task.time(&self.openbao(variant.writes_in_flight), &nodes, &self.stored, &self.kubernetes).await,
        };
        match outcome {
            Ok(took) => variant.times_ms.push(took.as_secs_f64() * 1000.0),
            Err(error) => variant.error = Some(error),
        }
        if variant.system == Who::Holdfast {
            self.stage.holdfast.take_snapshots().await?;
        }
        Ok(())
    }

    fn add_task(&self, report: &mut Report, task: Task, variants: &[Variant]) {
        let mut amounts = Vec::new();
        for variant in variants {
            let name = variant.title(task);
            let system = variant.system;
            match &variant.error {
                None => amounts.push(Amount { name, system, value: variant.median_ms(), unit: "ms", goal_max: None }),
                Some(error) if system == Who::Holdfast => report.failures.push(format!("{name}: Holdfast: {error}")),
                Some(error) => report.notes.push(format!("{name}: OpenBao: {error}")),
            }
        }
        let ratio = ratio(task, variants);
        if ratio.is_none() {
            report.failures.push(format!("{}: there is no ratio, because a system failed in every variant", task.title()));
        }
        report.add(Findings { stage: self.stage.description(), ratios: Vec::from_iter(ratio), amounts });
    }

    fn holdfast(&self) -> RemoteHoldfast<'_> {
        RemoteHoldfast { cluster: &self.stage.holdfast, urls: &self.holdfast_urls }
    }

    fn openbao(&self, writes_in_flight: Option<usize>) -> RemoteOpenBao<'_> {
        let writes_in_flight = writes_in_flight.unwrap_or(WRITES_IN_FLIGHT[0]);
        RemoteOpenBao { cluster: &self.stage.openbao, urls: &self.openbao_urls, writes_in_flight }
    }
}

impl Variant {
    fn at_leader(system: Who) -> Variant {
        Variant { system, route: Route::Leader, writes_in_flight: None, times_ms: Vec::new(), error: None }
    }

    fn all(task: Task) -> Vec<Variant> {
        let [own, other] = [Who::Holdfast, Who::OpenBao].map(Variant::at_leader);
        let spread = |system: Who| Variant { route: Route::AllNodes, ..Variant::at_leader(system) };
        let concurrent = |writes: usize| Variant { writes_in_flight: Some(writes), ..Variant::at_leader(Who::OpenBao) };
        match task {
            Task::Application => vec![own, other],
            Task::Import => std::iter::once(own).chain(WRITES_IN_FLIGHT.map(concurrent)).collect(),
            Task::Pods => vec![own, spread(Who::Holdfast), other, spread(Who::OpenBao)],
        }
    }

    fn title(&self, task: Task) -> String {
        let route = if self.route == Route::Leader { "at the leader" } else { "at all nodes" };
        let in_flight = self.writes_in_flight.map(|writes| format!(", {writes} in flight")).unwrap_or_default();
        format!("{}, {route}{in_flight}", task.title())
    }

    fn median_ms(&self) -> f64 {
        median(self.times_ms.iter().copied())
    }
}

fn ratio(task: Task, variants: &[Variant]) -> Option<Ratio> {
    let fastest = |system: Who| {
        let succeeded = variants.iter().filter(|variant| variant.system == system && variant.error.is_none());
        succeeded.min_by(|one, other| one.median_ms().total_cmp(&other.median_ms()))
    };
    let pairs = fastest(Who::Holdfast)?.times_ms.iter().zip(&fastest(Who::OpenBao)?.times_ms);
    let ratios: Vec<f64> = pairs.map(|(own, other)| own / other).collect();
    let name = format!("{} from {CLIENT_MS} ms away: time ÷ OpenBao", task.title());
    Ratio::of(name, Some(Goal::AtMost(TIME_TO_OPENBAO)), &ratios, &|ratio: &f64| Some(*ratio))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fastest_variants_that_never_failed_are_compared() {
        let mut variants = Variant::all(Task::Pods);
        for (variant, time_ms) in variants.iter_mut().zip([200.0, 100.0, 800.0, 400.0]) {
            variant.times_ms.push(time_ms);
        }
        assert_eq!(ratio(Task::Pods, &variants).map(|ratio| ratio.median), Some(0.25));
        variants[1].error = Some("refused".to_owned());
        assert_eq!(ratio(Task::Pods, &variants).map(|ratio| ratio.median), Some(0.5));
        variants[0].error = Some("refused".to_owned());
        assert!(ratio(Task::Pods, &variants).is_none());
    }
}
