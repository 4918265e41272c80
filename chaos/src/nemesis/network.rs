//! Network faults: partitions, flapping links, delay, loss and duplication.

use std::time::Duration;

use rand::{RngExt, seq::SliceRandom};
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;

use super::{FaultContext, Injection};
use crate::{
    cluster::network::{CLIENTS, FrameCounts, Link, Network},
    error::RunError,
};

const CUT: Link = Link { cut: true, delay: Duration::ZERO, jitter: Duration::ZERO, loss_percent: 0, duplicate_percent: 0 };

pub(super) fn virtual_network(context: &FaultContext) -> Result<&Network, RunError> {
    let cluster = context.cluster()?;
    cluster.network.get().ok_or_else(|| RunError::invalid("this fault", "the nodes have no network of their own"))
}

/// The nodes' ids in random order. Half of the time, the leader's is moved to the front.
pub(super) async fn shuffled_nodes(context: &FaultContext, rng: &mut ChaCha8Rng) -> Result<Vec<u64>, RunError> {
    let mut nodes: Vec<u64> = context.cluster()?.nodes().into_iter().map(|(id, _)| id).collect();
    nodes.shuffle(rng);
    if rng.random_bool(0.5)
        && let Some(leader) = context.leader().await
        && let Some(index) = nodes.iter().position(|id| *id == leader)
    {
        nodes.swap(0, index);
    }
    if nodes.len() < 2 { Err(RunError::invalid("the network", "there is one node only")) } else { Ok(nodes) }
}

/// Waits, heals the network, and describes how many frames the fault affected. Fails if there were none.
async fn wait_and_heal(
    network: &Network,
    duration: Duration,
    before: FrameCounts,
    count: fn(FrameCounts) -> u64,
    effect: &str,
) -> Result<String, RunError> {
    tokio::time::sleep(duration).await;
    let affected = count(network.frame_counts().since(before));
    network.heal();
    if affected == 0 {
        Err(RunError::invalid("the network", format!("no frame was {effect}")))
    } else {
        Ok(format!("{affected} frames were {effect}"))
    }
}

pub(super) async fn isolate(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let _exclusive = context.network_lock.lock().await;
    let network = virtual_network(context)?;
    let nodes = shuffled_nodes(context, rng).await?;
    let before = network.frame_counts();
    let isolated = nodes[0];
    // Usually clients can still reach the isolated node, which tests that it serves no stale data.
    let clients_too = rng.random_bool(0.3);
    for other in nodes[1..].iter().copied().chain(clients_too.then_some(CLIENTS)) {
        network.set(isolated, other, CUT);
        network.set(other, isolated, CUT);
    }
    let evidence = wait_and_heal(network, duration, before, |frame_counts| frame_counts.lost, "lost").await?;
    let scope = if clients_too { "from clients too" } else { "but not from clients" };
    Ok(Injection::of(format!("node {isolated}, {scope}"), evidence))
}

pub(super) async fn isolate_one_way(
    context: &FaultContext,
    duration: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<Injection, RunError> {
    let _exclusive = context.network_lock.lock().await;
    let network = virtual_network(context)?;
    let nodes = shuffled_nodes(context, rng).await?;
    let before = network.frame_counts();
    let isolated = nodes[0];
    let drops_outgoing = rng.random_bool(0.5);
    for other in &nodes[1..] {
        let (from, to) = if drops_outgoing { (isolated, *other) } else { (*other, isolated) };
        network.set(from, to, CUT);
    }
    let evidence = wait_and_heal(network, duration, before, |frame_counts| frame_counts.lost, "lost").await?;
    Ok(Injection::of(
        format!("node {isolated}, {}", if drops_outgoing { "outgoing traffic" } else { "incoming traffic" }),
        evidence,
    ))
}

pub(super) async fn ring(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let _exclusive = context.network_lock.lock().await;
    let network = virtual_network(context)?;
    let nodes = shuffled_nodes(context, rng).await?;
    let before = network.frame_counts();
    let count = nodes.len();
    for (index, from) in nodes.iter().enumerate() {
        for (other, to) in nodes.iter().enumerate() {
            let distance = index.abs_diff(other);
            // Five or more nodes form a ring, in which each node reaches a different majority. Fewer nodes form a line.
            let neighbours = distance == 1 || (count > 4 && distance == count - 1);
            if distance > 0 && !neighbours {
                network.set(*from, *to, CUT);
            }
        }
    }
    let evidence = wait_and_heal(network, duration, before, |frame_counts| frame_counts.lost, "lost").await?;
    let order: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    Ok(Injection::of(format!("nodes {}", order.join("–")), evidence))
}

pub(super) async fn flap(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let _exclusive = context.network_lock.lock().await;
    let network = virtual_network(context)?;
    let nodes = shuffled_nodes(context, rng).await?;
    let before = network.frame_counts();
    let isolated = nodes[0];
    let end = Instant::now() + duration;
    let mut partitions = 0;
    while Instant::now() < end {
        for other in &nodes[1..] {
            network.set(isolated, *other, CUT);
            network.set(*other, isolated, CUT);
        }
        partitions += 1;
        tokio::time::sleep(Duration::from_millis(rng.random_range(80..500))).await;
        network.heal();
        tokio::time::sleep(Duration::from_millis(rng.random_range(50..300))).await;
    }
    let evidence = wait_and_heal(network, Duration::ZERO, before, |frame_counts| frame_counts.lost, "lost").await?;
    Ok(Injection::of(format!("node {isolated}, {partitions} times"), evidence))
}

pub(super) async fn delay(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let _exclusive = context.network_lock.lock().await;
    let network = virtual_network(context)?;
    let nodes = shuffled_nodes(context, rng).await?;
    let before = network.frame_counts();
    let delay_ms = rng.random_range(3..60);
    let link = Link {
        delay: Duration::from_millis(delay_ms),
        jitter: Duration::from_millis(rng.random_range(0..40)),
        ..Link::default()
    };
    set_all_links(network, &nodes, link);
    let evidence = wait_and_heal(network, duration, before, |frame_counts| frame_counts.delayed, "delayed").await?;
    Ok(Injection::of(format!("all links, {delay_ms} ms and up to {} more", link.jitter.as_millis()), evidence))
}

pub(super) async fn loss(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let _exclusive = context.network_lock.lock().await;
    let network = virtual_network(context)?;
    let nodes = shuffled_nodes(context, rng).await?;
    let before = network.frame_counts();
    let link = Link {
        loss_percent: rng.random_range(3..25),
        duplicate_percent: rng.random_range(5..40),
        jitter: Duration::from_millis(rng.random_range(1..8)),
        ..Link::default()
    };
    set_all_links(network, &nodes, link);
    let evidence = wait_and_heal(network, duration, before, lost_and_duplicated, "lost, and at least as many duplicated").await?;
    Ok(Injection::of(format!("all links, {} % lost, {} % duplicated", link.loss_percent, link.duplicate_percent), evidence))
}

/// The fault needs evidence of both loss and duplication.
fn lost_and_duplicated(frame_counts: FrameCounts) -> u64 {
    frame_counts.lost.min(frame_counts.duplicated)
}

fn set_all_links(network: &Network, nodes: &[u64], link: Link) {
    for from in nodes {
        for to in nodes.iter().filter(|to| *to != from) {
            network.set(*from, *to, link);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_affected_by_earlier_faults_are_not_counted() {
        let before = FrameCounts { passed: 900, lost: 500, delayed: 0, duplicated: 3 };
        let after = FrameCounts { passed: 950, lost: 500, delayed: 0, duplicated: 40 };
        assert_eq!(lost_and_duplicated(after.since(before)), 0, "this fault lost no frame");
        assert_eq!(lost_and_duplicated(FrameCounts { lost: 520, ..after }.since(before)), 20);
    }
}
