//! Planned switchover and loss of a region, with the runbook's commands. Each command is interrupted at a random moment and run
//! again.

use std::{
    fs::File,
    time::{Duration, Instant},
};

use proto_client::v1;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use tokio::{
    sync::OwnedMutexGuard,
    time::{sleep, timeout},
};

use super::{FaultContext, Injection, catch_up::wait_until_caught_up, loss_report};
use crate::{
    cluster::{
        LocalCluster, READY_TIMEOUT,
        node::{Node, NodeSpec},
    },
    error::RunError,
    fork::Fork,
    shell,
};

const SWITCH_INVARIANT: &str = "an interrupted switchover can be run again, and makes the standbys the voters";
const PROMOTION_INVARIANT: &str = "an interrupted promotion can be run again, and the old voters stop when they return";
const SYNC_INVARIANT: &str = "in a healthy cluster, the standbys copy the whole audit log and are reported as in sync";
const RETRY_INTERVAL: Duration = Duration::from_millis(300);

type Region = Vec<OwnedMutexGuard<Node>>;

/// Starts a new standby, and waits until it responds. It takes over the client address of a lost `predecessor`.
pub(crate) async fn add_standby(cluster: &LocalCluster, id: u64, predecessor: Option<&NodeSpec>) -> Result<(), RunError> {
    let operator = Operator { cluster, addresses: cluster.client_config(None).await?.endpoints.join(",") };
    let (_, spec) = cluster.add_node(id, predecessor).await?;
    let add = format!("add {id} --zone {} --peer-address {} --client-address {}", spec.zone, spec.peer, spec.client);
    operator.run_with_retries(&add).await?;
    cluster.wait_until_ready().await
}

/// Makes the standbys the voters. The command is interrupted at a random moment `within` this time.
pub(super) async fn switch(context: &FaultContext, within: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let (mut nodes, standbys) = lock_regions(context).await?;
    let to = ids(&standbys);
    nodes.extend(standbys);
    let switched = async {
        let operator = Operator::of(context.cluster()?, &nodes);
        let evidence = operator.interrupt(&format!("switch --to {to}"), &mut nodes, within, rng).await?;
        expect_voters(context, &to).await.map(|()| evidence)
    };
    let switched = switched.await;
    context.record_outcome(SWITCH_INVARIANT, &switched);
    Ok(Injection::of(format!("to nodes {to}"), switched?))
}

/// Kills the voters, promotes the standbys after `duration`, and replaces the old voters with new standbys. The promotion is
/// interrupted at a random moment within another `duration`.
pub(super) async fn lose(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let cluster = context.cluster()?;
    let mut members = context.members.lock().await;
    let (mut voters, mut standbys) = lock_regions(context).await?;
    let in_sync = wait_until_in_sync(context, &voters, &mut standbys).await;
    context.record_outcome(SYNC_INVARIANT, &in_sync);
    in_sync?;
    let promoted = fail_over(context, &mut voters, standbys, duration, rng).await;
    context.record_outcome(PROMOTION_INVARIANT, &promoted);
    let injection = Injection::of(format!("nodes {}", ids(&voters)), promoted?);
    voters.iter_mut().for_each(|node| node.is_leaving = true);
    let lost: Vec<_> = voters.into_iter().map(|node| node.spec.clone()).collect();
    for spec in &lost {
        cluster.remove_node(spec.id).await?;
    }
    for spec in lost {
        members.next_id += 1;
        add_standby(cluster, members.next_id - 1, Some(&spec)).await?;
    }
    Ok(injection)
}

/// The manual allows a promotion to lose audit records that no standby has copied yet, and tells operators to wait until
/// `cluster standby status` succeeds. Each standby's own status is checked too, so that the wait does not rely on that command alone.
async fn wait_until_in_sync(context: &FaultContext, voters: &Region, standbys: &mut Region) -> Result<(), RunError> {
    for standby in standbys {
        wait_until_caught_up(context, standby).await?;
    }
    Operator::of(context.cluster()?, voters).run_with_retries("status").await
}

async fn fail_over(
    context: &FaultContext,
    voters: &mut Region,
    mut standbys: Region,
    duration: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<String, RunError> {
    let region_loss = context.recorder.begin_region_loss();
    let lost_ns = context.recorder.now_ns();
    voters.iter_mut().for_each(|node| node.send_kill());
    for node in voters.iter_mut() {
        node.kill().await?;
    }
    sleep(duration).await;
    let operator = Operator::of(context.cluster()?, &standbys);
    let promoted_ns = context.recorder.now_ns();
    let evidence = operator.interrupt("promote --i-accept-loss", &mut standbys, duration, rng).await?;

    let stream = context.client.with_timeout(READY_TIMEOUT).audit().tail(v1::TailRequest::default()).await;
    let timeline = stream.map_err(RunError::call("get the new timeline"))?.timeline();
    let timeline = timeline.ok_or_else(|| RunError::invalid("the promoted cluster", "it reports no timeline"))?;
    let record = timeline.fork_record;
    context.forks.lock().await.push(Fork { record, lost_ns, promoted_ns });
    drop(region_loss);
    expect_voters(context, &ids(&standbys)).await?;
    context.record_outcome(loss_report::INVARIANT, &loss_report::check(context, timeline.epoch, record).await);

    voters.iter_mut().try_for_each(|node| node.start())?;
    for node in voters.iter_mut() {
        let began = std::time::Instant::now();
        while !node.log_since_start().contains("this node is fenced") {
            if began.elapsed() > READY_TIMEOUT {
                return Err(RunError::invalid(format!("node {} was not fenced", node.spec.id), node.log_tail(3)));
            }
            sleep(Duration::from_millis(100)).await;
        }
        node.kill().await?;
    }
    Ok(format!("promoted at record {record}; {evidence}"))
}

/// Locks all nodes, and returns the voters and the standbys.
async fn lock_regions(context: &FaultContext) -> Result<(Region, Region), RunError> {
    context.cluster()?.wait_until_ready().await?;
    let voters = voters(context).await?;
    let (voters, standbys): (Region, Region) =
        context.lock_all_nodes().await?.into_iter().partition(|node| voters.contains(&node.spec.id));
    if standbys.is_empty() { Err(RunError::invalid("this fault", "there is no standby")) } else { Ok((voters, standbys)) }
}

async fn voters(context: &FaultContext) -> Result<Vec<u64>, RunError> {
    let status = context.client.with_timeout(READY_TIMEOUT).cluster().status(v1::StatusRequest {}).await;
    let members = status.map_err(RunError::call("list the voters"))?.members;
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
    cluster: &'a LocalCluster,
    addresses: String,
}

impl<'a> Operator<'a> {
    fn of(cluster: &'a LocalCluster, nodes: &[OwnedMutexGuard<Node>]) -> Operator<'a> {
        Operator { cluster, addresses: nodes.iter().map(|node| node.spec.client.as_str()).collect::<Vec<_>>().join(",") }
    }

    async fn run(&self, arguments: &str) -> Result<(), RunError> {
        let mut command = self.cluster.cli().await?;
        let key = self.cluster.seal().join("seal.key");
        command.args(["--yes", "--addr", self.addresses.as_str(), "cluster", "standby"]).args(arguments.split(' '));
        command.stdin(File::open(&key).map_err(RunError::io("read", &key))?);
        shell::output(command).await.map(drop)
    }

    /// Commands are refused while a node starts or catches up.
    async fn run_with_retries(&self, arguments: &str) -> Result<(), RunError> {
        let deadline = Instant::now() + READY_TIMEOUT;
        loop {
            match self.run(arguments).await {
                Err(_) if Instant::now() < deadline => sleep(RETRY_INTERVAL).await,
                done => return done,
            }
        }
    }

    /// Runs the command, kills it and one of `nodes` at a random moment, restarts the node, and runs the command again.
    async fn interrupt(
        &self,
        arguments: &str,
        nodes: &mut Region,
        within: Duration,
        rng: &mut ChaCha8Rng,
    ) -> Result<String, RunError> {
        let after = within.mul_f64(rng.random_range(0.0..1.0));
        let victim = rng.random_range(0..nodes.len());
        let moment = match timeout(after, self.run(arguments)).await {
            Ok(Ok(())) => "after the command had finished".to_owned(),
            Ok(Err(refusal)) => format!("after the command had failed ({refusal})"),
            Err(_) => format!("with the command after {} ms", after.as_millis()),
        };
        let victim = &mut nodes[victim];
        victim.kill().await?;
        victim.start()?;
        self.run_with_retries(arguments).await?;
        Ok(format!("node {} was killed {moment}", victim.spec.id))
    }
}
