//! Holds an attempt of a change back, lets its retry be answered, and delivers it after another client has written.

use std::time::Duration;

use chaos_history::{Call, Expect, Operation, Outcome};
use proto_client::Client;
use rand::{RngExt, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;
use uuid::Uuid;

use super::{Blow, Scene, network};
use crate::{
    cluster::network::{Link, Port},
    error::Trouble,
    final_state::JUDGE,
    workload::{change, outcome},
};

/// A change to a secret that does not exist yet. It is refused until another client has created the secret.
struct Request {
    id: Uuid,
    called_ns: u64,
    key: String,
    call: Call,
}

impl Request {
    fn new(scene: &Scene, chance: &mut ChaCha8Rng) -> Request {
        let id = Uuid::new_v4();
        let put = Call::Put { value: format!("late-{id}"), expect: Expect::Version(1) };
        let call = if chance.random_bool(0.5) { Call::Delete } else { put };
        Request { id, called_ns: scene.recorder.now_ns(), key: format!("{}late/{id}", scene.secrets.prefix), call }
    }

    /// Sends one attempt. An answer that says nothing about the secret leaves the other attempt open.
    async fn send(&self, scene: &Scene, client: &Client) -> Operation {
        let client = client.with_request_id(self.id);
        let (record, outcome, words) = match change::send(&client, &scene.secrets.environment, &self.key, &self.call, 0).await {
            Ok((record, outcome)) => (Some(record), outcome, String::new()),
            Err(error) => (None, outcome::failed(&error, &self.key), error.to_string()),
        };
        let outcome = if outcome == Outcome::NotDone { Outcome::Unknown } else { outcome };
        let called_ns = self.called_ns;
        let returned_ns = scene.recorder.now_ns();
        let key = self.key.clone();
        let call = self.call.clone();
        Operation { client: JUDGE + 1, request: self.id, record, called_ns, returned_ns, key, call, outcome, words }
    }

    async fn send_and_record(&self, scene: &Scene, client: &Client) -> Result<(), Trouble> {
        let operation = self.send(scene, client).await;
        let answered = answered(&operation);
        scene.recorder.record(operation);
        answered
    }

    /// The retry, and then another client's write.
    async fn overtake(&self, scene: &Scene, client: &Client) -> Result<(), Trouble> {
        self.send_and_record(scene, client).await?;
        let call = Call::Put { value: format!("overtaking-{}", self.id), expect: Expect::Anything };
        let write = Request { id: Uuid::new_v4(), called_ns: scene.recorder.now_ns(), key: self.key.clone(), call };
        write.send_and_record(scene, client).await
    }
}

fn answered(operation: &Operation) -> Result<(), Trouble> {
    if operation.is_answered() { Ok(()) } else { Err(Trouble::unusable("the cluster", operation.words.clone())) }
}

pub(super) async fn of_client(scene: &Scene, lasts: Duration, chance: &mut ChaCha8Rng) -> Result<Blow, Trouble> {
    let request = Request::new(scene, chance);
    request.overtake(scene, &scene.asking()).await?;
    tokio::time::sleep(lasts).await;
    let nodes = scene.asking().each_node();
    let (address, node) = nodes.choose(chance).ok_or_else(|| Trouble::unusable("a target", "there is no node"))?;
    let late = request.send(scene, node).await;
    answered(&late).map(|()| Blow::of(address.clone(), format!("the late attempt got {:?}", late.outcome)))
}

pub(super) async fn of_follower(scene: &Scene, lasts: Duration, chance: &mut ChaCha8Rng) -> Result<Blow, Trouble> {
    let _alone = scene.network.lock().await;
    let wire = network::wire(scene)?;
    let ports = network::ports(scene, chance).await?;
    let leader = scene.leader().await.and_then(|id| Port::try_from(id).ok());
    let leader = leader.ok_or_else(|| Trouble::unusable("a target", "there is no leader"))?;
    let follower = if ports[0] == leader { ports[1] } else { ports[0] };
    let slow = scene.stage()?.client(Some(follower.into())).await?;
    let fast = scene.stage()?.client(Some(leader.into())).await?;
    let request = Request::new(scene, chance);
    let began = Instant::now();
    wire.set(follower, leader, Link { delay: lasts, ..Link::default() });
    let meanwhile = async { request.overtake(scene, &fast).await.map(|()| began.elapsed()) };
    let (late, overtaken_after) = tokio::join!(request.send(scene, &slow), meanwhile);
    wire.heal();
    if overtaken_after? >= lasts {
        return Err(Trouble::unusable("the leader", "it answered too slowly to overtake the delayed attempt"));
    }
    answered(&late).map(|()| Blow::of(format!("node {follower}"), format!("the late attempt got {:?}", late.outcome)))
}
