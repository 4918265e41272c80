//! Process faults: kill, pause and restart.

use std::{
    os::unix::process::ExitStatusExt,
    process::ExitStatus,
    time::{Duration, Instant},
};

use chaos_rig::Signal;
use proto_client::v1;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{FaultContext, Injection, attached, context::RestartOutcome};
use crate::{cluster::node::Node, error::RunError};

const CLEAN_STOP_INVARIANT: &str = "a node exits cleanly after SIGTERM";
/// How long a node may take to exit after SIGTERM: it transfers leadership, finishes requests in flight, and closes its stores.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// A process this young may not have installed its signal handler yet, so SIGTERM may kill it.
const STARTUP_PERIOD: Duration = Duration::from_secs(5);

pub(super) async fn kill(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    if context.cluster.is_none() {
        return attached::stop_one(context, duration, rng).await;
    }
    let mut node = context.lock_random_node(rng).await?;
    let process = node.process().unwrap_or_default();
    node.kill().await?;
    tokio::time::sleep(duration).await;
    let restarted = context.start_and_wait(&mut node).await?;
    Ok(Injection::of(
        name(&node),
        format!("process {process} was killed, process {} {restarted}", node.process().unwrap_or_default()),
    ))
}

pub(super) async fn kill_all(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    if context.cluster.is_none() {
        return attached::stop_all(context, duration).await;
    }
    let mut nodes = context.lock_all_nodes().await?;
    tokio::time::sleep(Duration::from_millis(rng.random_range(0..400))).await;
    for node in &mut nodes {
        node.send_kill();
    }
    for node in &mut nodes {
        node.kill().await?;
    }
    tokio::time::sleep(duration).await;
    let restarted = start_all(context, &mut nodes).await?;
    Ok(Injection::of("all nodes", format!("{} processes were killed; {restarted}", nodes.len())))
}

/// Starts all nodes, waits for them, and describes the outcome.
pub(super) async fn start_all(
    context: &FaultContext,
    nodes: &mut [tokio::sync::OwnedMutexGuard<Node>],
) -> Result<String, RunError> {
    for node in nodes.iter_mut() {
        node.start()?;
    }
    let mut outcomes = Vec::new();
    for node in nodes {
        let restarted = context.wait_until_responding(node).await?;
        outcomes.push((node.spec.id, restarted));
    }
    Ok(describe_restarts(&outcomes))
}

fn describe_restarts(nodes: &[(u64, RestartOutcome)]) -> String {
    if nodes.iter().all(|(_, restarted)| *restarted == RestartOutcome::Responding) {
        return "all respond again".to_owned();
    }
    nodes.iter().map(|(id, restarted)| format!("node {id} {restarted}")).collect::<Vec<_>>().join(", ")
}

pub(super) async fn pause(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let node = context.lock_random_node(rng).await?;
    let stopped = node.signal(Signal::STOP);
    tokio::time::sleep(duration).await;
    let was_paused = node.process().is_some_and(is_paused);
    node.signal(Signal::CONT);
    if !stopped || !was_paused {
        return Err(RunError::invalid(name(&node), "the process was not paused"));
    }
    Ok(Injection::of(name(&node), format!("the process was paused for {duration:?}")))
}

/// In `/proc/PID/stat`, the state `T` means stopped by a signal.
fn is_paused(process: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T'))
}

pub(super) async fn restart(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    if context.cluster.is_none() {
        return attached::stop_one(context, duration, rng).await;
    }
    let mut node = context.lock_random_node(rng).await?;
    let description = stop(context, &mut node).await?;
    tokio::time::sleep(duration).await;
    let restarted = context.start_and_wait(&mut node).await?;
    Ok(Injection::of(name(&node), format!("{description}, and {restarted}")))
}

pub(super) async fn rolling_restart(context: &FaultContext, duration: Duration) -> Result<Injection, RunError> {
    if context.cluster.is_none() {
        return attached::restart_each(context, duration).await;
    }
    let mut outcomes = Vec::new();
    for (id, node) in context.cluster()?.nodes() {
        let mut node = node.lock_owned().await;
        if node.is_leaving || !node.is_running() {
            continue;
        }
        let description = stop(context, &mut node).await?;
        let restarted = context.start_and_wait(&mut node).await?;
        outcomes.push(format!("node {id}: {description}, and {restarted}"));
        drop(node);
        tokio::time::sleep(duration).await;
    }
    Ok(Injection::of("all nodes, one by one", outcomes.join("; ")))
}

/// Sends SIGTERM and waits for the exit. A timeout or an unclean exit is recorded as a violation.
pub(super) async fn stop(context: &FaultContext, node: &mut Node) -> Result<String, RunError> {
    let age = node.age();
    let signalled = Instant::now();
    node.should_run = false;
    node.signal(Signal::TERM);
    let stopped = match node.wait_for_exit(STOP_TIMEOUT).await {
        Ok(exit) => check_exit(exit, age, signalled.elapsed()),
        Err(_) => {
            node.kill().await?;
            Err(format!("it did not exit within {STOP_TIMEOUT:?} and was killed"))
        }
    };
    context.record_assertion(
        CLEAN_STOP_INVARIANT,
        stopped.as_ref().err().map(|violation| format!("{}: {violation}: {}", name(node), node.log_tail(3))),
    );
    let (Ok(description) | Err(description)) = stopped;
    Ok(description)
}

/// Describes how a node with uptime `age` exited after SIGTERM. The error is a violation.
fn check_exit(exit: Option<ExitStatus>, age: Duration, took: Duration) -> Result<String, String> {
    let Some(status) = exit else { return Ok("it had already exited".to_owned()) };
    if status.success() {
        return Ok(format!("it exited {} ms after SIGTERM", took.as_millis()));
    }
    if status.signal() == Some(Signal::TERM.as_raw()) && age < STARTUP_PERIOD {
        return Ok("SIGTERM killed it while it was starting".to_owned());
    }
    Err(format!("after SIGTERM, it exited with {status}"))
}

pub(super) fn name(node: &Node) -> String {
    format!("node {}", node.spec.id)
}

/// Waits until the cluster reports a leader, and returns its id.
pub(super) async fn wait_for_leader(context: &FaultContext, timeout: Duration) -> Option<u64> {
    let deadline = Instant::now() + timeout;
    loop {
        let status = context.admin_client().cluster().status(v1::StatusRequest {}).await;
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
        check_exit(Some(ExitStatus::from_raw(status)), age, Duration::from_millis(120))
    }

    #[test]
    fn a_node_must_exit_with_success_after_sigterm() {
        assert_eq!(stopped(0, OLD).unwrap(), "it exited 120 ms after SIGTERM");
        assert!(stopped(3 << 8, YOUNG).unwrap_err().contains("exit status: 3"));
        assert!(stopped(Signal::SEGV.as_raw(), YOUNG).unwrap_err().contains("signal: 11"));
    }

    #[test]
    fn sigterm_may_kill_only_a_node_that_is_still_starting() {
        assert!(stopped(Signal::TERM.as_raw(), YOUNG).unwrap().contains("was starting"));
        assert!(stopped(Signal::TERM.as_raw(), OLD).unwrap_err().contains("signal: 15"));
    }

    #[test]
    fn unresponsive_nodes_are_listed_after_a_restart() {
        assert_eq!(describe_restarts(&[(1, RestartOutcome::Responding), (2, RestartOutcome::Responding)]), "all respond again");
        let outcomes = describe_restarts(&[
            (1, RestartOutcome::Responding),
            (2, RestartOutcome::Unresponsive),
            (3, RestartOutcome::Unresponsive),
        ]);
        let silent = "runs again, but had not responded after 20 s";
        assert_eq!(outcomes, format!("node 1 responds again, node 2 {silent}, node 3 {silent}"));
    }
}
