//! Delays the first attempt of a change until its retry was answered and another client has written.

use std::{sync::Arc, time::Duration};

use chaos_history::{Call, Expect, Operation, Outcome};
use proto_client::Client;
use rand::{RngExt, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;
use uuid::Uuid;

use super::{FaultContext, Injection, network};
use crate::{
    cluster::network::Link,
    error::RunError,
    workload::{CHECKER_CLIENT, Window, change, outcome},
};

/// A change to a secret that does not exist yet. It is refused until another client has created the secret.
struct Request {
    id: Uuid,
    called_ns: u64,
    key: String,
    call: Call,
    /// Keeps the secret's history from being checked before the late attempt has arrived.
    window: Arc<Window>,
}

impl Request {
    fn new(context: &FaultContext, rng: &mut ChaCha8Rng) -> Request {
        let id = Uuid::new_v4();
        let put = Call::Put { value: format!("late-{id}"), expect: Expect::Version(1) };
        let call = if rng.random_bool(0.5) { Call::Delete } else { put };
        let window = context.secrets.hold_current(&context.recorder);
        Request { id, called_ns: context.recorder.now_ns(), key: format!("{}late/{id}", window.folder), call, window }
    }

    /// Sends one attempt. A failure is recorded as unknown, because the other attempt may still be applied.
    async fn send(&self, context: &FaultContext, client: &Client) -> Operation {
        let client = client.with_request_id(self.id);
        let (record, outcome, message) = match change::send(&client, &context.secrets.environment, &self.key, &self.call, 0).await
        {
            Ok((record, outcome)) => (Some(record), outcome, String::new()),
            Err(error) => (None, outcome::failed(&error, &self.key), error.to_string()),
        };
        let outcome = if outcome == Outcome::NotDone { Outcome::Unknown } else { outcome };
        let called_ns = self.called_ns;
        let returned_ns = context.recorder.now_ns();
        let key = self.key.clone();
        let call = self.call.clone();
        Operation { client: CHECKER_CLIENT + 1, request: self.id, record, called_ns, returned_ns, key, call, outcome, message }
    }

    async fn send_and_record(&self, context: &FaultContext, client: &Client) -> Result<(), RunError> {
        let operation = self.send(context, client).await;
        let result = require_response(&operation);
        context.recorder.record(operation);
        result
    }

    /// Sends the retry, and then another client's write that creates the secret.
    async fn overtake(&self, context: &FaultContext, client: &Client) -> Result<(), RunError> {
        self.send_and_record(context, client).await?;
        let call = Call::Put { value: format!("overtaking-{}", self.id), expect: Expect::Anything };
        let write = Request {
            id: Uuid::new_v4(),
            called_ns: context.recorder.now_ns(),
            key: self.key.clone(),
            call,
            window: self.window.clone(),
        };
        write.send_and_record(context, client).await
    }
}

fn require_response(operation: &Operation) -> Result<(), RunError> {
    if operation.is_answered() { Ok(()) } else { Err(RunError::invalid("the cluster", operation.message.clone())) }
}

fn describe(late: &Operation) -> String {
    format!(
        "request {} was refused, another client created the secret, and then its first attempt arrived → {}",
        late.request, late.outcome
    )
}

pub(super) async fn late_request(
    context: &FaultContext,
    duration: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<Injection, RunError> {
    let request = Request::new(context, rng);
    request.overtake(context, &context.admin_client()).await?;
    tokio::time::sleep(duration).await;
    let nodes = context.admin_client().each_node();
    let (address, node) = nodes.choose(rng).ok_or_else(|| RunError::invalid("a target", "there is no node"))?;
    let late = request.send(context, node).await;
    require_response(&late).map(|()| Injection::of(address.clone(), describe(&late)))
}

pub(super) async fn late_forward(
    context: &FaultContext,
    duration: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<Injection, RunError> {
    let _exclusive = context.network_lock.lock().await;
    let network = network::virtual_network(context)?;
    let nodes = network::shuffled_nodes(context, rng).await?;
    let leader = context.leader().await.ok_or_else(|| RunError::invalid("a target", "there is no leader"))?;
    let follower = if nodes[0] == leader { nodes[1] } else { nodes[0] };
    let slow = context.cluster()?.client(Some(follower)).await?;
    let fast = context.cluster()?.client(Some(leader)).await?;
    let request = Request::new(context, rng);
    let began = Instant::now();
    network.set(follower, leader, Link { delay: duration, ..Link::default() });
    let overtaking = async { request.overtake(context, &fast).await.map(|()| began.elapsed()) };
    let (late, overtaken_after) = tokio::join!(request.send(context, &slow), overtaking);
    network.heal();
    if overtaken_after? >= duration {
        return Err(RunError::invalid("the leader", "it answered too slowly to overtake the delayed attempt"));
    }
    require_response(&late).map(|()| Injection::of(format!("node {follower}"), describe(&late)))
}
