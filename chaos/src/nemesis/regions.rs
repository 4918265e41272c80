//! A planned switch and the loss of a region, with the commands of the runbook. Each is interrupted at a random moment, and run again.

use std::{
    fs::File,
    time::{Duration, Instant},
};

use proto_client::v1;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use tokio::{
    process::Command,
    sync::OwnedMutexGuard,
    time::{sleep, timeout},
};

use super::{Blow, Scene};
use crate::{
    cluster::{READY, Stage, capabilities::command_line, node::Node},
    error::Trouble,
    fork::Fork,
    shell,
};

const SWITCH: &str = "an interrupted switch can be run again, and leaves the votes with the standbys";
const PROMOTION: &str = "an interrupted promotion can be run again, and the old voters stop when they return";
const RUN_AGAIN: Duration = Duration::from_millis(300);

type Region = Vec<OwnedMutexGuard<Node>>;

/// Starts a new standby, and waits until it answers. It can take over the `client` address of a lost node.
pub(crate) async fn add_standby(stage: &Stage, id: u64, client: Option<String>) -> Result<(), Trouble> {
    let operator = Operator { stage, addresses: stage.settings(None).await?.endpoints.join(",") };
    let (_, place) = stage.add_node(id, client).await?;
    let add = format!("add {id} --zone {} --peer-address {} --client-address {}", place.zone, place.peer, place.client);
    operator.until_done(&add).await?;
    stage.all_answer().await
}

/// Interrupts the switch `within` this time.
pub(super) async fn switch(scene: &Scene, within: Duration, chance: &mut ChaCha8Rng) -> Result<Blow, Trouble> {
    let (mut nodes, standbys) = regions(scene).await?;
    let to = ids(&standbys);
    nodes.extend(standbys);
    let switched = async {
        let operator = Operator::of(scene.stage()?, &nodes);
        let evidence = operator.interrupt(&format!("switch --to {to}"), &mut nodes, within, chance).await?;
        expect_voters(scene, &to).await.map(|()| evidence)
    };
    let switched = switched.await;
    scene.tried(SWITCH, switched.as_ref().err().map(Trouble::to_string));
    Ok(Blow::of(format!("to nodes {to}"), switched?))
}

/// Promotes after the outage `lasts`, interrupts that within the same time, and replaces the old voters with new standbys.
pub(super) async fn lose(scene: &Scene, lasts: Duration, chance: &mut ChaCha8Rng) -> Result<Blow, Trouble> {
    let stage = scene.stage()?;
    let mut members = scene.members.lock().await;
    let (mut voters, standbys) = regions(scene).await?;
    let promoted = fail_over(scene, &mut voters, standbys, lasts, chance).await;
    scene.tried(PROMOTION, promoted.as_ref().err().map(Trouble::to_string));
    let blow = Blow::of(format!("nodes {}", ids(&voters)), promoted?);
    let lost: Vec<_> = voters.into_iter().map(|node| node.place.clone()).collect();
    for place in &lost {
        stage.take_away(place.id).await?;
    }
    for place in lost {
        members.next_id += 1;
        add_standby(stage, members.next_id - 1, Some(place.client)).await?;
    }
    Ok(blow)
}

async fn fail_over(
    scene: &Scene,
    voters: &mut Region,
    mut standbys: Region,
    lasts: Duration,
    chance: &mut ChaCha8Rng,
) -> Result<String, Trouble> {
    let lost_ns = scene.recorder.now_ns();
    voters.iter_mut().for_each(|node| node.begin_to_kill());
    for node in voters.iter_mut() {
        node.kill().await?;
    }
    sleep(lasts).await;
    let operator = Operator::of(scene.stage()?, &standbys);
    let promoted_ns = scene.recorder.now_ns();
    let evidence = operator.interrupt("promote --i-accept-loss", &mut standbys, lasts, chance).await?;

    let stream = scene.client.with_timeout(READY).audit().tail(v1::TailRequest::default()).await;
    let timeline = stream.map_err(Trouble::call("ask for the new timeline"))?.timeline();
    let record = timeline.ok_or_else(|| Trouble::unusable("the promoted cluster", "it names no timeline"))?.fork_record;
    scene.forks.lock().await.push(Fork { record, lost_ns, promoted_ns });
    expect_voters(scene, &ids(&standbys)).await?;

    voters.iter_mut().try_for_each(|node| node.start())?;
    for node in voters.iter_mut() {
        let began = std::time::Instant::now();
        while !node.log_of_this_life().contains("this node is fenced") {
            if began.elapsed() > READY {
                return Err(Trouble::unusable(format!("node {} was not fenced", node.place.id), node.last_words(3)));
            }
            sleep(Duration::from_millis(100)).await;
        }
        node.kill().await?;
    }
    Ok(format!("promoted at record {record}; {evidence}"))
}

/// The voters and the standbys, for one fault alone.
async fn regions(scene: &Scene) -> Result<(Region, Region), Trouble> {
    scene.stage()?.all_answer().await?;
    let voters = voters(scene).await?;
    let (voters, standbys): (Region, Region) =
        scene.all_nodes().await?.into_iter().partition(|node| voters.contains(&node.place.id));
    if standbys.is_empty() { Err(Trouble::unusable("this fault", "there is no standby")) } else { Ok((voters, standbys)) }
}

async fn voters(scene: &Scene) -> Result<Vec<u64>, Trouble> {
    let status = scene.client.with_timeout(READY).cluster().status(v1::StatusRequest {}).await;
    let members = status.map_err(Trouble::call("ask for the voters"))?.members;
    Ok(members.iter().filter(|member| member.voter).map(|member| member.node_id).collect())
}

async fn expect_voters(scene: &Scene, expected: &str) -> Result<(), Trouble> {
    let found = voters(scene).await?.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
    if found == expected { Ok(()) } else { Err(Trouble::unusable("the voters", format!("they are {found}, not {expected}"))) }
}

fn ids(nodes: &[OwnedMutexGuard<Node>]) -> String {
    nodes.iter().map(|node| node.place.id.to_string()).collect::<Vec<_>>().join(",")
}

/// Runs `holdfast cluster standby …` against some nodes, with the seal key on standard input.
struct Operator<'a> {
    stage: &'a Stage,
    addresses: String,
}

impl<'a> Operator<'a> {
    fn of(stage: &'a Stage, nodes: &[OwnedMutexGuard<Node>]) -> Operator<'a> {
        Operator { stage, addresses: nodes.iter().map(|node| node.place.client.as_str()).collect::<Vec<_>>().join(",") }
    }

    async fn run(&self, words: &str) -> Result<(), Trouble> {
        let mut command = Command::new(command_line(&self.stage.binary));
        let key = self.stage.seal().join("seal.key");
        command.args(["--yes", "--addr", self.addresses.as_str(), "cluster", "standby"]).args(words.split(' '));
        command.env("HOLDFAST_CONFIG", self.stage.client_toml()).env("XDG_STATE_HOME", self.stage.aside("state"));
        command.stdin(File::open(&key).map_err(Trouble::io("read", &key))?);
        shell::output(command).await.map(drop)
    }

    /// Commands are refused while a node starts or catches up.
    async fn until_done(&self, words: &str) -> Result<(), Trouble> {
        let deadline = Instant::now() + READY;
        loop {
            match self.run(words).await {
                Err(_) if Instant::now() < deadline => sleep(RUN_AGAIN).await,
                done => return done,
            }
        }
    }

    /// Kills the command and one of `nodes`, and starts both again.
    async fn interrupt(
        &self,
        words: &str,
        nodes: &mut Region,
        within: Duration,
        chance: &mut ChaCha8Rng,
    ) -> Result<String, Trouble> {
        let after = within.mul_f64(chance.random_range(0.0..1.0));
        let victim = chance.random_range(0..nodes.len());
        let moment = match timeout(after, self.run(words)).await {
            Ok(Ok(())) => "after the command had finished".to_owned(),
            Ok(Err(refusal)) => format!("after the command had failed ({refusal})"),
            Err(_) => format!("with the command after {} ms", after.as_millis()),
        };
        let victim = &mut nodes[victim];
        victim.kill().await?;
        victim.start()?;
        self.until_done(words).await?;
        Ok(format!("node {} was killed {moment}", victim.place.id))
    }
}
