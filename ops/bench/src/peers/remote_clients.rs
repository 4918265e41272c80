//! Compares Holdfast with OpenBao on end-to-end tasks of a remote client. Each system's fastest variant that never failed is
//! used.
//!
//! # Method
//!
//! `ops/bench/compare-peers.sh --only delays,tasks` runs all servers under `ops/bench/delay.c`, which adds time to each sync and
//! each round trip between nodes. `HOLDFAST_BIN` names a folder with prebuilt `ops-bench`, `holdfastd` and `holdfast`. The
//! delaying proxies use the servers' cores, and have no slow start or bandwidth limit.
//!
//! `delays` compares reads and writes with etcd's at 1 and 2 ms. One client uses gRPC at the leader, and its own link is not
//! delayed. The run fails if a median is below one sync plus one round trip.
//!
//! `tasks` keeps 1 ms between nodes and puts the client 40 ms away. Each task opens new connections, and its 64-byte values are
//! verified. A system's fastest variant that never failed is compared. Rounds on a busy machine are not discarded here.
//!
//! | task | Holdfast (gRPC) | OpenBao (HTTP/2) | variants |
//! |---|---|---|---|
//! | start an application with 30 secrets | machine login, one `GetMany` | AppRole login, 30 concurrent reads | |
//! | load a folder of 30 secrets with a token | one `ReadFolders` | one `LIST`, then 30 concurrent reads | |
//! | log in and load a folder of 30 secrets | machine login, then the same | AppRole login, then the same | |
//! | import 1,000 secrets | `holdfast import`, as a process | concurrent writes on one connection | OpenBao: 64 or 250 in flight |
//! | start 500 pods | each logs in and reads one secret | the same | at the leader, or at all nodes |
//!
//! Either system could hold all values in one document and need one call, without a version, policy or audit record for each
//! value. Holdfast's clients retry as shipped; the client for OpenBao does not. The mock Kubernetes API is 70 ms from the
//! servers. Unlike a real one, it speaks only HTTP/1.1, so each concurrent review needs its own connection.

use super::{
    PeersPlan,
    cases::{Route, System},
    end_to_end::{APPLICATION_SECRETS, RemoteClient, Secret, Task},
    holdfast::RemoteHoldfast,
    kubernetes::KubernetesApi,
    openbao::RemoteOpenBao,
    report::{Metric, PartResults, Report},
    rounds::COOLDOWN,
    testbed::Testbed,
};
use crate::{
    error::BenchError,
    log_progress,
    measure::shuffled,
    results::summary::{Goal, Ratio, median},
    testbed::{Ports, Processes, cluster::NODES, delays::Delays},
};

/// Round-trip times: from the client to the servers, from the servers to the Kubernetes API, and between nodes.
const CLIENT_RTT_MS: u64 = 40;
const KUBERNETES_RTT_MS: u64 = 70;
const NODE_RTT_MS: u64 = 1;
const TIME_RATIO_GOAL: f64 = 0.5;
/// For the start of one application, where TCP and TLS take two round trips with either system.
const START_RATIO_GOAL: f64 = 0.65;
/// The concurrency levels tried for an import into OpenBao. Go's HTTP/2 server allows 250 streams per connection.
const WRITES_IN_FLIGHT: [usize; 2] = [64, 250];

/// The clusters, reached through proxies that add a remote client's latency.
pub(super) struct RemoteTestbed<'a> {
    testbed: &'a Testbed,
    kubernetes: KubernetesApi,
    holdfast_urls: Vec<String>,
    openbao_urls: Vec<String>,
    /// The application's secrets.
    stored: Vec<Secret>,
}

/// One client configuration with which a system runs a task.
struct Variant {
    system: System,
    route: Route,
    writes_in_flight: Option<usize>,
    /// The task's duration in each round.
    times_ms: Vec<f64>,
    error: Option<String>,
}

impl<'a> RemoteTestbed<'a> {
    /// Starts the proxies, enables Kubernetes logins, and stores the application's secrets.
    pub(super) async fn set_up(
        testbed: &'a Testbed,
        delays: &Delays,
        kubernetes: KubernetesApi,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<RemoteTestbed<'a>, BenchError> {
        delays.set_ms(NODE_RTT_MS)?;
        let api_urls = delays.start_proxies(&[kubernetes.url()], KUBERNETES_RTT_MS, ports, processes).await?;
        for root in [testbed.holdfast.root_api()?, testbed.openbao.root.clone()] {
            for (path, body) in kubernetes.configuration(&api_urls[0]) {
                root.set(&path, &body).await.map_err(BenchError::cluster("enable Kubernetes logins"))?;
            }
        }
        let holdfast_urls = delays.start_proxies(testbed.holdfast.urls(), CLIENT_RTT_MS, ports, processes).await?;
        let openbao_urls = delays.start_proxies(testbed.openbao.urls(), CLIENT_RTT_MS, ports, processes).await?;
        let remote =
            RemoteTestbed { testbed, kubernetes, holdfast_urls, openbao_urls, stored: Secret::generate(APPLICATION_SECRETS) };
        remote.holdfast().import(0, &remote.stored).await.map_err(BenchError::cluster("import into Holdfast"))?;
        remote.openbao(None).import(0, &remote.stored).await.map_err(BenchError::cluster("import into OpenBao"))?;
        Ok(remote)
    }

    pub(super) async fn measure(
        &self,
        plan: &PeersPlan,
        processes: &mut Processes,
        report: &mut Report,
    ) -> Result<(), BenchError> {
        report.notes.push(format!(
            "Tasks: the client is {CLIENT_RTT_MS} ms away and the Kubernetes API {KUBERNETES_RTT_MS} ms, with {NODE_RTT_MS} ms links and syncs. \
             OpenBao gets concurrent calls over HTTP/2. Each value is its own secret: with all in one document, either system needs one call."
        ));
        for task in [Task::Application, Task::Folder { logs_in: false }, Task::Folder { logs_in: true }, Task::Import, Task::Pods]
        {
            log_progress(&format!("measuring the task: {}", task.title()));
            let mut variants = Variant::all(task);
            for round in 1..=plan.rounds {
                for index in shuffled(variants.len(), round) {
                    if variants[index].error.is_none() {
                        Box::pin(self.run(task, &mut variants[index])).await?;
                        processes.check_running()?;
                    }
                }
            }
            self.add_task(report, task, &variants);
        }
        Ok(())
    }

    async fn run(&self, task: Task, variant: &mut Variant) -> Result<(), BenchError> {
        tokio::time::sleep(COOLDOWN).await;
        let nodes: Vec<usize> = match self.testbed.target_node(variant.system, variant.route).await? {
            Some(leader) => vec![leader],
            None => (0..NODES).collect(),
        };
        let outcome = match variant.system {
            System::Holdfast => task.time(&self.holdfast(), &nodes, &self.stored, &self.kubernetes).await,
            _ => task.time(&self.openbao(variant.writes_in_flight), &nodes, &self.stored, &self.kubernetes).await,
        };
        match outcome {
            Ok(elapsed) => variant.times_ms.push(elapsed.as_secs_f64() * 1000.0),
            Err(error) => variant.error = Some(error),
        }
        if variant.system == System::Holdfast {
            self.testbed.holdfast.take_snapshots().await?;
        }
        Ok(())
    }

    fn add_task(&self, report: &mut Report, task: Task, variants: &[Variant]) {
        let mut metrics = Vec::new();
        for variant in variants {
            let name = variant.title(task);
            let system = variant.system;
            match &variant.error {
                None => metrics.push(Metric { name, system, value: variant.median_ms(), unit: "ms", goal_max: None }),
                Some(error) if system == System::Holdfast => report.failures.push(format!("{name}: Holdfast: {error}")),
                Some(error) => report.notes.push(format!("{name}: OpenBao: {error}")),
            }
        }
        let ratio = ratio(task, variants);
        if ratio.is_none() {
            report.failures.push(format!("{}: there is no ratio, because a system failed in every variant", task.title()));
        }
        report.add(PartResults { testbed: self.testbed.description(), ratios: Vec::from_iter(ratio), metrics });
    }

    fn holdfast(&self) -> RemoteHoldfast<'_> {
        RemoteHoldfast { cluster: &self.testbed.holdfast, urls: &self.holdfast_urls }
    }

    fn openbao(&self, writes_in_flight: Option<usize>) -> RemoteOpenBao<'_> {
        let writes_in_flight = writes_in_flight.unwrap_or(WRITES_IN_FLIGHT[0]);
        RemoteOpenBao { cluster: &self.testbed.openbao, urls: &self.openbao_urls, writes_in_flight }
    }
}

impl Variant {
    fn at_leader(system: System) -> Variant {
        Variant { system, route: Route::Leader, writes_in_flight: None, times_ms: Vec::new(), error: None }
    }

    fn all(task: Task) -> Vec<Variant> {
        let [holdfast, openbao] = [System::Holdfast, System::OpenBao].map(Variant::at_leader);
        let spread = |system: System| Variant { route: Route::AllNodes, ..Variant::at_leader(system) };
        let concurrent = |writes: usize| Variant { writes_in_flight: Some(writes), ..Variant::at_leader(System::OpenBao) };
        match task {
            Task::Application | Task::Folder { .. } => vec![holdfast, openbao],
            Task::Import => std::iter::once(holdfast).chain(WRITES_IN_FLIGHT.map(concurrent)).collect(),
            Task::Pods => vec![holdfast, spread(System::Holdfast), openbao, spread(System::OpenBao)],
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
    let fastest = |system: System| {
        let succeeded = variants.iter().filter(|variant| variant.system == system && variant.error.is_none());
        succeeded.min_by(|left, right| left.median_ms().total_cmp(&right.median_ms()))
    };
    let pairs = fastest(System::Holdfast)?.times_ms.iter().zip(&fastest(System::OpenBao)?.times_ms);
    let ratios: Vec<f64> = pairs.map(|(holdfast, openbao)| holdfast / openbao).collect();
    let name = format!("{} from {CLIENT_RTT_MS} ms away: time ÷ OpenBao", task.title());
    let goal = match task {
        Task::Application | Task::Folder { .. } => START_RATIO_GOAL,
        Task::Import | Task::Pods => TIME_RATIO_GOAL,
    };
    Ratio::of(name, Some(Goal::AtMost(goal)), &ratios, &|ratio: &f64| Some(*ratio))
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
