//! `holdfast cluster health`: queries and prints the health of each node.

use std::{
    io::{self, Write},
    time::Duration,
};

use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    nodes::{self, Node, NodeName},
    output::table,
    settings::Session,
};

/// Timeout for one node's health check.
pub(super) const TIMEOUT: Duration = Duration::from_secs(3);

/// A node with its health, or the error from querying it.
type NodeHealth = (Node, Result<v1::HealthResponse, Failure>);

/// Queries the selected nodes. Fails if any is unreachable, is not ready, or has a failing health check.
pub(super) async fn run(session: &Session, only: Option<&NodeName>) -> Result<(), Failure> {
    let requests = nodes::select(session, only).await?.into_iter().map(|node| async move {
        let health = fetch_health(&node).await;
        (node, health)
    });
    let results: Vec<NodeHealth> = futures::future::join_all(requests).await;
    let documents: Vec<Value> = results.iter().map(|(node, result)| to_json(node, result)).collect();
    session.out.show(&json!({ "nodes": documents }), |out| write_table(out, &results))?;
    let unhealthy = results.iter().filter(|(_, results)| {
        !results.as_ref().is_ok_and(|health| health.ready && health.status() != Some(v1::HealthStatus::Fail))
    });
    let unhealthy: Vec<&Node> = unhealthy.map(|(node, _)| node).collect();
    if unhealthy.is_empty() {
        return Ok(());
    }
    let count = unhealthy.len();
    let names = nodes::names(unhealthy);
    let why = format!("{count} of {} nodes do not answer requests or have a failing health check: {names}", results.len());
    Err(Failure::new(Exit::Unavailable, "not every node is healthy", why)
        .hint("see each node's details above; for a sealed node, run holdfast operator status"))
}

async fn fetch_health(node: &Node) -> Result<v1::HealthResponse, Failure> {
    let response = node.client()?.with_timeout(TIMEOUT).cluster().health(v1::HealthRequest {}).await;
    response.context(|| format!("get the health of {node}"))
}

fn write_table(out: &mut dyn Write, results: &[NodeHealth]) -> io::Result<()> {
    let row = |(node, results): &NodeHealth| match (node.columns(), results) {
        ((id, address), Ok(health)) => {
            let ready = if health.ready { "yes" } else { "no" };
            let role = health.role.clone();
            let zone = health.zone.clone();
            [id, role, zone, health.status.clone(), ready.to_owned(), address, problems(health)]
        }
        ((id, address), Err(failure)) => {
            let empty = String::new;
            [id, empty(), empty(), "unknown".to_owned(), "no".to_owned(), address, failure.why().to_owned()]
        }
    };
    table::rows(out, &["NODE", "ROLE", "ZONE", "STATUS", "READY", "ADDRESS", "PROBLEMS"], results.iter().map(row))
}

/// Formats the indicators that do not pass.
fn problems(health: &v1::HealthResponse) -> String {
    let failing = health.indicators.iter().filter(|indicator| indicator.status() != Some(v1::HealthStatus::Pass));
    failing.map(|indicator| format!("{}: {}", indicator.name, indicator.says)).collect::<Vec<_>>().join("; ")
}

fn to_json(node: &Node, result: &Result<v1::HealthResponse, Failure>) -> Value {
    let address = &node.address;
    let health = match result {
        Ok(health) => health,
        Err(failure) => {
            return json!({ "address": address, "node_id": node.id, "status": "unknown", "ready": false, "why": failure.why() });
        }
    };
    let indicator = |indicator: &v1::Indicator| {
        json!({
            "name": indicator.name,
            "status": indicator.status,
            "says": indicator.says,
            "value": indicator.value,
            "unit": indicator.unit,
        })
    };
    json!({
        "address": address,
        "node_id": health.node_id,
        "zone": health.zone,
        "role": health.role,
        "status": health.status,
        "ready": health.ready,
        "version": health.version,
        "indicators": health.indicators.iter().map(indicator).collect::<Vec<_>>(),
    })
}
