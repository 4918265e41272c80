//! The workload of a credential proxy: callers that fail over as `holdfast run --proxy` does, and their upstream server.

mod caller;
mod log;
mod upstream;

use chaos_history::CheckResult;
use proto_client::v1;
use tokio::task::JoinSet;

pub(crate) use self::log::ProxyLog;
use self::{
    caller::Caller,
    upstream::{PATH_PREFIX, Upstream},
};
use crate::{
    areas::calls::{Cluster, call},
    error::RunError,
    nemesis::FaultContext,
    plan::WorkloadPlan,
};

const NAME: &str = "chaos-proxy";
const SECRET: &str = "chaos-areas/proxy-key";
const FIELD: &str = "key";

/// The running callers and server.
pub(crate) struct ProxyWorkload {
    pub(crate) log: ProxyLog,
    tasks: JoinSet<()>,
}

impl ProxyWorkload {
    /// Creates the proxy, and starts the calls. The nodes reach this machine at `host`. No fault may be injected before it returns.
    pub(crate) async fn start(host: &str, plan: &WorkloadPlan, context: &FaultContext) -> Result<ProxyWorkload, RunError> {
        let upstream = Upstream::bind(host).await.map_err(RunError::harness("Check that a port is free, and run again."))?;
        let cluster = Cluster { root: context.client.clone(), environment: context.secrets.environment.clone() };
        cluster.put(SECRET, (FIELD, upstream.key.clone()), None).await?;
        let request = v1::PutProxyRequest {
            environment: cluster.environment.clone(),
            name: NAME.to_owned(),
            secret: SECRET.to_owned(),
            field: FIELD.to_owned(),
            url: upstream.url.clone(),
            allow: vec![format!("GET,POST {PATH_PREFIX}*")],
            upstream_ca: upstream.ca_pem.clone(),
            ..Default::default()
        };
        call!(cluster.root, proxies.put, request).map_err(RunError::call("write a proxy"))?;

        let log = ProxyLog::new(&context.recorder);
        let mut tasks = JoinSet::new();
        tasks.spawn(upstream.serve(log.clone()));
        let single_node_clients = context.client.each_node();
        for number in 0..plan.proxy_callers as usize {
            // Clients that fail over prefer the same node. Every fourth caller stays with one, so that calls are also forwarded.
            let client = match number % 4 {
                3 => &single_node_clients[number / 4 % single_node_clients.len()].1,
                _ => &context.client,
            };
            let head =
                v1::ProxyRequestHead { environment: cluster.environment.clone(), name: NAME.to_owned(), ..Default::default() };
            tasks.spawn(Caller { client: client.with_timeout(plan.timeout.0), head, log: log.clone() }.run());
        }
        Ok(ProxyWorkload { log, tasks })
    }

    /// Cancels the calls in flight and stops the server, so that nothing arrives after the last check. The result is undecided if no
    /// call has succeeded.
    pub(crate) async fn stop(mut self) -> CheckResult {
        self.tasks.shutdown().await;
        self.log.lock().coverage()
    }
}
