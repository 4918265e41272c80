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

use super::{FaultContext, Injection};
use crate::{
    cluster::{LocalCluster, READY, capabilities::cli_path, node::Node},
    error::RunError,
    fork::Fork,
    shell,
};

const SWITCH: &str = "an interrupted switch can be run again, and leaves the votes with the standbys";
const PROMOTION: &str = "an interrupted promotion can be run again, and the old voters stop when they return";
const RUN_AGAIN: Duration = Duration::from_millis(300);

type Region = Vec<OwnedMutexGuard<Node>>;

/// Starts a new standby, and waits until it answers. It can take over the `client` address of a lost node.
pub(crate) async fn add_standby(stage: &LocalCluster, id: u64, client: Option<String>) -> Result<(), RunError> {
    let operator = Operator { stage, addresses: stage.settings(None).await?.endpoints.join(",") };
    let (_, place) = stage.add_node(id, client).await?;
    let add = format!("add {id} --zone {} --peer-address {} --client-address {}", place.zone, place.peer, place.client);
    operator.until_done(&add).await?;
    stage.wait_until_ready().await
}

/// Interrupts the switch `within` this time.
pub(super) async fn switch(context: &FaultContext, within: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let (mut nodes, standbys) = regions(context).await?;
    let to = ids(&standbys);
    nodes.extend(standbys);
    let switched = async {
        let operator = Operator::of(context.stage()?, &nodes);
        let evidence = operator.interrupt(&format!("switch --to {to}"), &mut nodes, within, rng).await?;
        expect_voters(context, &to).await.map(|()| evidence)
    };
    let switched = switched.await;
    context.record_assertion(SWITCH, switched.as_ref().err().map(RunError::to_string));
    Ok(Injection::of(format!("to nodes {to}"), switched?))
}

/// Promotes after the outage `lasts`, interrupts that within the same time, and replaces the old voters with new standbys.
pub(super) async fn lose(context: &FaultContext, lasts: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let stage = context.stage()?;
    let mut members = context.members.lock().await;
    let (mut voters, standbys) = regions(context).await?;
    let promoted = fail_over(context, &mut voters, standbys, lasts, rng).await;
    context.record_assertion(PROMOTION, promoted.as_ref().err().map(RunError::to_string));
    let blow = Injection::of(format!("nodes {}", ids(&voters)), promoted?);
    let lost: Vec<_> = voters.into_iter().map(|node| node.spec.clone()).collect();
    for place in &lost {
        stage.remove_node(place.id).await?;
    }
    for place in lost {
        members.next_id += 1;
        add_standby(stage, members.next_id - 1, Some(place.client)).await?;
    }
    Ok(blow)
}

async fn fail_over(
    context: &FaultContext,
    voters: &mut Region,
    mut standbys: Region,
    lasts: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<String, RunError> {
    let lost_ns = context.recorder.now_ns();
    voters.iter_mut().for_each(|node| node.begin_to_kill());
    for node in voters.iter_mut() {
        node.kill().await?;
    }
    sleep(lasts).await;
    let operator = Operator::of(context.stage()?, &standbys);
    let promoted_ns = context.recorder.now_ns();
    let evidence = operator.interrupt("promote --i-accept-loss", &mut standbys, lasts, rng).await?;

    let stream = context.client.with_timeout(READY).audit().tail(v1::TailRequest::default()).await;
    let timeline = stream.map_err(RunError::call("ask for the new timeline"))?.timeline();
    let record = timeline.ok_or_else(|| RunError::invalid("the promoted cluster", "it names no timeline"))?.fork_record;
    context.forks.lock().await.push(Fork { record, lost_ns, promoted_ns });
    expect_voters(context, &ids(&standbys)).await?;

    voters.iter_mut().try_for_each(|node| node.start())?;
    for node in voters.iter_mut() {
        let began = std::time::Instant::now();
        while !node.log_of_this_life().contains("this node is fenced") {
            if began.elapsed() > READY {
                return Err(RunError::invalid(format!("node {} was not fenced", node.spec.id), node.log_tail(3)));
            }
            sleep(Duration::from_millis(100)).await;
        }
        node.kill().await?;
    }
    Ok(format!("promoted at record {record}; {evidence}"))
}

/// The voters and the standbys, for one fault alone.
async fn regions(context: &FaultContext) -> Result<(Region, Region), RunError> {
    context.stage()?.wait_until_ready().await?;
    let voters = voters(context).await?;
    let (voters, standbys): (Region, Region) =
        context.all_nodes().await?.into_iter().partition(|node| voters.contains(&node.spec.id));
    if standbys.is_empty() { Err(RunError::invalid("this fault", "there is no standby")) } else { Ok((voters, standbys)) }
}

async fn voters(context: &FaultContext) -> Result<Vec<u64>, RunError> {
    let status = context.client.with_timeout(READY).cluster().status(v1::StatusRequest {}).await;
    let members = status.map_err(RunError::call("ask for the voters"))?.members;
    Ok(members.iter().filter(|member| member.voter).map(|member| member.node_id).collect())
}

async fn expect_voters(context: &FaultContext, expected: &str) -> Result<(), RunError> {
    let found = voters(context).await?.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
    if found == expected { Ok(()) } else { Err(RunError::invalid("the voters", format!("they are {found}, not {expected}"))) }
}

fn ids(nodes: &[OwnedMutexGuard<Node>]) -> String {
    nodes.iter().map(|node| node.spec.id.to_string()).collect::<Vec<_>>().join(",")
}

/// Runs `holdfast cluster standby …` against some nodes, with the seal key on standard input.
struct Operator<'a> {
    stage: &'a LocalCluster,
    addresses: String,
}

impl<'a> Operator<'a> {
    fn of(stage: &'a LocalCluster, nodes: &[OwnedMutexGuard<Node>]) -> Operator<'a> {
        Operator { stage, addresses: nodes.iter().map(|node| node.spec.client.as_str()).collect::<Vec<_>>().join(",") }
    }

    async fn run(&self, words: &str) -> Result<(), RunError> {
        let mut command = Command::new(cli_path(&self.stage.binary));
        let key = self.stage.seal().join("seal.key");
        command.args(["--yes", "--addr", self.addresses.as_str(), "cluster", "standby"]).args(words.split(' '));
        command.env("HOLDFAST_CONFIG", self.stage.client_toml()).env("XDG_STATE_HOME", self.stage.aside("state"));
        command.stdin(File::open(&key).map_err(RunError::io("read", &key))?);
        shell::output(command).await.map(drop)
    }

    /// Commands are refused while a node starts or catches up.
    async fn until_done(&self, words: &str) -> Result<(), RunError> {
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
        rng: &mut ChaCha8Rng,
    ) -> Result<String, RunError> {
        let after = within.mul_f64(rng.random_range(0.0..1.0));
        let victim = rng.random_range(0..nodes.len());
        let moment = match timeout(after, self.run(words)).await {
            Ok(Ok(())) => "after the command had finished".to_owned(),
            Ok(Err(refusal)) => format!("after the command had failed ({refusal})"),
            Err(_) => format!("with the command after {} ms", after.as_millis()),
        };
        let victim = &mut nodes[victim];
        victim.kill().await?;
        victim.start()?;
        self.until_done(words).await?;
        Ok(format!("node {} was killed {moment}", victim.spec.id))
    }
}
