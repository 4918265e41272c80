//! Processes that end, stand still, and come back.

use std::{
    os::unix::process::ExitStatusExt,
    process::ExitStatus,
    time::{Duration, Instant},
};

use chaos_rig::Signal;
use proto_client::v1;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{FaultContext, Injection, attached, context::Back};
use crate::{cluster::node::Node, error::RunError};

/// What must come out well.
const STOPS: &str = "a node that is asked to stop stops, and in order";
/// How long a node that was asked to stop may take: it hands over, answers the calls under way, and lets go of its stores.
const STOP: Duration = Duration::from_secs(30);
/// A process that was started so recently may not listen for signals yet, and SIGTERM itself ends it then.
const COMING_UP: Duration = Duration::from_secs(5);

pub(super) async fn kill(context: &FaultContext, lasts: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    if context.stage.is_none() {
        return attached::stop_one(context, lasts, rng).await;
    }
    let mut node = context.one_node(rng).await?;
    let process = node.process().unwrap_or_default();
    node.kill().await?;
    tokio::time::sleep(lasts).await;
    let back = context.start_and_wait(&mut node).await?;
    Ok(Injection::of(name(&node), format!("process {process} was killed, process {} {back}", node.process().unwrap_or_default())))
}

pub(super) async fn kill_all(context: &FaultContext, lasts: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    if context.stage.is_none() {
        return attached::stop_all(context, lasts).await;
    }
    let mut nodes = context.all_nodes().await?;
    tokio::time::sleep(Duration::from_millis(rng.random_range(0..400))).await;
    for node in &mut nodes {
        node.begin_to_kill();
    }
    for node in &mut nodes {
        node.kill().await?;
    }
    tokio::time::sleep(lasts).await;
    let back = start_all(context, &mut nodes).await?;
    Ok(Injection::of("all nodes", format!("{} processes were killed; {back}", nodes.len())))
}

/// Starts all nodes; how they came back.
pub(super) async fn start_all(
    context: &FaultContext,
    nodes: &mut [tokio::sync::OwnedMutexGuard<Node>],
) -> Result<String, RunError> {
    for node in nodes.iter_mut() {
        node.start()?;
    }
    let mut told = Vec::new();
    for node in nodes {
        let back = context.wait_until_it_answers(node).await?;
        told.push((node.spec.id, back));
    }
    Ok(all_back(&told))
}

fn all_back(nodes: &[(u64, Back)]) -> String {
    if nodes.iter().all(|(_, back)| *back == Back::Answers) {
        return "all answer again".to_owned();
    }
    nodes.iter().map(|(id, back)| format!("node {id} {back}")).collect::<Vec<_>>().join(", ")
}

pub(super) async fn pause(context: &FaultContext, lasts: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let node = context.one_node(rng).await?;
    let stopped = node.signal(Signal::STOP);
    tokio::time::sleep(lasts).await;
    let stood_still = node.process().is_some_and(stands_still);
    node.signal(Signal::CONT);
    if !stopped || !stood_still {
        return Err(RunError::invalid(name(&node), "the process did not stand still"));
    }
    Ok(Injection::of(name(&node), format!("the process stood still for {lasts:?}")))
}

/// What the kernel says of a process: `T` is stopped.
fn stands_still(process: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T'))
}

pub(super) async fn restart(context: &FaultContext, lasts: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    if context.stage.is_none() {
        return attached::stop_one(context, lasts, rng).await;
    }
    let mut node = context.one_node(rng).await?;
    let how = stop(context, &mut node).await?;
    tokio::time::sleep(lasts).await;
    let back = context.start_and_wait(&mut node).await?;
    Ok(Injection::of(name(&node), format!("{how}, and {back}")))
}

pub(super) async fn rolling_restart(context: &FaultContext, lasts: Duration) -> Result<Injection, RunError> {
    if context.stage.is_none() {
        return attached::restart_each(context, lasts).await;
    }
    let mut told = Vec::new();
    for (id, node) in context.stage()?.nodes() {
        let mut node = node.lock_owned().await;
        if !node.is_running() {
            continue;
        }
        let how = stop(context, &mut node).await?;
        let back = context.start_and_wait(&mut node).await?;
        told.push(format!("node {id}: {how}, and {back}"));
        drop(node);
        tokio::time::sleep(lasts).await;
    }
    Ok(Injection::of("all nodes, one by one", told.join("; ")))
}

/// Asks a node to stop, and waits until it has. One that does not, or not in order, has broken a invariant.
async fn stop(context: &FaultContext, node: &mut Node) -> Result<String, RunError> {
    let age = node.age();
    let asked = Instant::now();
    node.should_run = false;
    node.signal(Signal::TERM);
    let stopped = match node.ended_within(STOP).await {
        Ok(ended) => how_it_stopped(ended, age, asked.elapsed()),
        Err(_) => {
            node.kill().await?;
            Err(format!("it did not stop within {STOP:?} and was killed"))
        }
    };
    context.record_assertion(
        STOPS,
        stopped.as_ref().err().map(|violation| format!("{}: {violation}: {}", name(node), node.log_tail(3))),
    );
    let (Ok(how) | Err(how)) = stopped;
    Ok(how)
}

/// How a node of this `age` ended that was asked to stop; or what is wrong with that.
fn how_it_stopped(ended: Option<ExitStatus>, age: Duration, took: Duration) -> Result<String, String> {
    let Some(status) = ended else { return Ok("it had ended already".to_owned()) };
    if status.success() {
        return Ok(format!("it stopped within {} ms of being asked to", took.as_millis()));
    }
    if status.signal() == Some(Signal::TERM.as_raw()) && age < COMING_UP {
        return Ok("SIGTERM ended it while it was coming up".to_owned());
    }
    Err(format!("asked to stop, it ended with {status}"))
}

pub(super) fn name(node: &Node) -> String {
    format!("node {}", node.spec.id)
}

/// Waits until somebody leads, as the cluster has it.
pub(super) async fn leader_known(context: &FaultContext, timeout: Duration) -> Option<u64> {
    let deadline = Instant::now() + timeout;
    loop {
        let status = context.asking().cluster().status(v1::StatusRequest {}).await;
        if let Ok(status) = status
            && status.leader_id > 0
        {
            return Some(status.leader_id);
        }
        if Instant::now() > deadline {
            return None;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const YOUNG: Duration = Duration::from_secs(2);
    const OLD: Duration = Duration::from_secs(200);

    fn stopped(status: i32, age: Duration) -> Result<String, String> {
        how_it_stopped(Some(ExitStatus::from_raw(status)), age, Duration::from_millis(120))
    }

    #[test]
    fn a_node_that_is_asked_to_stop_has_to_end_well() {
        assert_eq!(stopped(0, OLD).unwrap(), "it stopped within 120 ms of being asked to");
        assert!(stopped(3 << 8, YOUNG).unwrap_err().contains("exit status: 3"));
        assert!(stopped(Signal::SEGV.as_raw(), YOUNG).unwrap_err().contains("signal: 11"));
    }

    #[test]
    fn sigterm_itself_may_end_a_node_that_is_coming_up_and_no_other() {
        assert!(stopped(Signal::TERM.as_raw(), YOUNG).unwrap().contains("coming up"));
        assert!(stopped(Signal::TERM.as_raw(), OLD).unwrap_err().contains("signal: 15"));
    }

    #[test]
    fn a_node_that_has_not_answered_is_not_said_to() {
        assert_eq!(all_back(&[(1, Back::Answers), (2, Back::Answers)]), "all answer again");
        let told = all_back(&[(1, Back::Answers), (2, Back::Silent), (3, Back::Silent)]);
        let silent = "runs again, and had not answered after 20 s";
        assert_eq!(told, format!("node 1 answers again, node 2 {silent}, node 3 {silent}"));
    }
}
