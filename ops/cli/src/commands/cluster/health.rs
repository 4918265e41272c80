//! `holdfast cluster health`.

use std::{
    io::{self, Write},
    time::Duration,
};

use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    exit::{Doing, Exit, Failure},
    nodes::{self, Node, NodeName},
    output::table,
    settings::Session,
};

/// How long a node may take to say how it is.
pub(super) const PATIENCE: Duration = Duration::from_secs(3);

/// What one node says, or why it says nothing.
type Said = (Node, Result<v1::HealthResponse, Failure>);

/// Asks every node how it is. Fails when one does not answer requests, or something on it fails.
pub(super) async fn run(session: &Session, only: Option<&NodeName>) -> Result<(), Failure> {
    let asked = nodes::selected(session, only).await?.into_iter().map(|node| async move {
        let health = ask(&node).await;
        (node, health)
    });
    let said: Vec<Said> = futures::future::join_all(asked).await;
    let documents: Vec<Value> = said.iter().map(document).collect();
    session.out.show(&json!({ "nodes": documents }), |out| people(out, &said))?;
    let unwell = said.iter().filter(|(_, said)| !said.as_ref().is_ok_and(|health| health.ready && health.status != "fail"));
    let unwell: Vec<&Node> = unwell.map(|(node, _)| node).collect();
    if unwell.is_empty() {
        return Ok(());
    }
    let (count, names) = (unwell.len(), nodes::names(unwell));
    let why = format!("{count} of {} nodes do not answer requests or have a failing health check: {names}", said.len());
    Err(Failure::new(Exit::Unavailable, "not every node is healthy", why)
        .next("see each node's details above; for a sealed node, run holdfast operator status"))
}

async fn ask(node: &Node) -> Result<v1::HealthResponse, Failure> {
    let answer = node.client()?.with_timeout(PATIENCE).cluster().health(v1::HealthRequest {}).await;
    let health = answer.doing(|| format!("get the health of {node}"))?;
    node.check_answered_by(health.node_id).map(|()| health)
}

fn people(out: &mut dyn Write, said: &[Said]) -> io::Result<()> {
    let row = |(node, said): &Said| match (node.columns(), said) {
        ((id, address), Ok(health)) => {
            let ready = if health.ready { "yes" } else { "no" };
            let (role, zone) = (health.role.clone(), health.zone.clone());
            [id, role, zone, health.status.clone(), ready.to_owned(), address, troubles(health)]
        }
        ((id, address), Err(failure)) => {
            let none = String::new;
            [id, none(), none(), "unknown".to_owned(), "no".to_owned(), address, failure.why().to_owned()]
        }
    };
    table::rows(out, &["NODE", "ROLE", "ZONE", "STATUS", "READY", "ADDRESS", "PROBLEMS"], said.iter().map(row))
}

/// What does not pass.
fn troubles(health: &v1::HealthResponse) -> String {
    let troubled = health.indicators.iter().filter(|indicator| indicator.status != "pass");
    troubled.map(|indicator| format!("{}: {}", indicator.name, indicator.says)).collect::<Vec<_>>().join("; ")
}

fn document((node, said): &Said) -> Value {
    let address = &node.address;
    let health = match said {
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
