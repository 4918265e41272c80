//! Disk faults: power loss, and disks that are slow, hung, full or failing.

use std::{
    path::Path,
    process::Stdio,
    time::{Duration, Instant},
};

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use tokio::process::{Child, Command};

use super::{
    FaultContext, Injection,
    process::{name, start_all},
};
use crate::{
    cluster::{disk::LoopDisk, node::Node},
    error::RunError,
};

const EXIT_INVARIANT: &str = "a node exits if its Raft log or audit log fails to sync";
const FULL_DISK_INVARIANT: &str = "a node whose disk is full keeps running";
/// Syncs are made to fail for at least this long, unless one of the Raft log or the journal (audit log) fails earlier.
const SYNC_FAILURE_WAIT_MIN: Duration = Duration::from_secs(10);
/// How long a node may take to exit after that: it transfers leadership, finishes requests in flight, and closes its stores.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
/// With no more free space than this, a node cannot create a segment of its Raft log or journal.
const FULL_THRESHOLD_KIB: u64 = 64;
const ENOSPC: &str = "No space left on device";
const FREE_SPACE_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A node may still exit after its disk was healed: it retries a failed write for two seconds, and then shuts down.
const DELAYED_EXIT_WAIT: Duration = Duration::from_secs(4);
/// One second more than values are buffered in memory. Only when it flushes them does a node notice that its database ran out of
/// space.
const VALUE_FLUSH_WAIT: Duration = Duration::from_secs(6);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

fn disk(node: &Node) -> Result<LoopDisk, RunError> {
    node.disk.clone().ok_or_else(|| RunError::invalid(name(node), "it has no disk of its own"))
}

pub(super) async fn power_cut(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let mut node = context.lock_random_node(rng).await?;
    let disk = disk(&node)?;
    disk.cut_power()?;
    let was_cut = disk.rejects_writes();
    node.kill().await?;
    disk.unmount().await?;
    tokio::time::sleep(duration).await;
    disk.mount().await?;
    let restarted = context.start_and_wait(&mut node).await?;
    if !was_cut {
        return Err(RunError::invalid(name(&node), "its disk still accepted writes after the power cut"));
    }
    Ok(Injection::of(name(&node), format!("the disk refused writes after the cut, was mounted again, and the node {restarted}")))
}

pub(super) async fn power_cut_all(
    context: &FaultContext,
    duration: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<Injection, RunError> {
    let mut nodes = context.lock_all_nodes().await?;
    let disks = nodes.iter().map(|node| disk(node)).collect::<Result<Vec<_>, _>>()?;
    tokio::time::sleep(Duration::from_millis(rng.random_range(0..700))).await;
    // This starts before the first cut, because a sync in flight on a dying file system may still report success.
    let power_failure = context.recorder.begin_power_failure();
    for disk in &disks {
        disk.cut_power()?;
    }
    let was_cut = disks.iter().all(LoopDisk::rejects_writes);
    for node in &mut nodes {
        node.send_kill();
    }
    for node in &mut nodes {
        node.kill().await?;
    }
    for disk in &disks {
        disk.unmount().await?;
    }
    tokio::time::sleep(duration).await;
    // This ends only now, because a client may read a response shortly after the node that sent it has died.
    drop(power_failure);
    for disk in &disks {
        disk.mount().await?;
    }
    let restarted = start_all(context, &mut nodes).await?;
    if !was_cut {
        return Err(RunError::invalid("the disks", "one still accepted writes after the power cut"));
    }
    Ok(Injection::of("all nodes", format!("{} disks refused writes after the cut; {restarted}", disks.len())))
}

pub(super) async fn slow(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let node = context.lock_random_node(rng).await?;
    let device = disk(&node)?.device().await?;
    let throttle = node.throttle.as_ref().ok_or_else(|| RunError::invalid(name(&node), "it has no I/O throttle"))?;
    let rate = rng.random_range(5..30);
    let before = throttle.writes_served(&device);
    throttle.limit_writes_per_second(&device, rate)?;
    tokio::time::sleep(duration).await;
    throttle.limit_writes_per_second(&device, 0)?;
    let writes_served = throttle.writes_served(&device) - before;
    if writes_served == 0 {
        return Err(RunError::invalid(name(&node), "it wrote nothing while it was throttled"));
    }
    Ok(Injection::of(name(&node), format!("{writes_served} writes in {duration:?}, at most {rate} a second")))
}

pub(super) async fn hung(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let mut node = context.lock_random_node(rng).await?;
    let disk = disk(&node)?;
    disk.freeze().await?;
    tokio::time::sleep(duration).await;
    disk.thaw().await?;
    let after = restart_if_exited(context, &mut node, DELAYED_EXIT_WAIT).await?;
    Ok(Injection::of(name(&node), format!("the file system was frozen for {duration:?}; the node {after}")))
}

pub(super) async fn full(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let mut node = context.lock_random_node(rng).await?;
    let disk = disk(&node)?;
    let spare_kib = [0, 64, 1_024][rng.random_range(0..3)];
    let before = node.log_bytes();
    let filled = fill(&disk, spare_kib, duration).await;
    disk.remove_filler()?;
    let has_exited = !keeps_running_for(&mut node, VALUE_FLUSH_WAIT + DELAYED_EXIT_WAIT).await;
    let log_tail = node.log_tail(3);
    let restarted =
        if has_exited { context.start_and_wait(&mut node).await? } else { context.wait_until_responding(&mut node).await? };
    let after = format!("{} and {restarted}", if has_exited { "had exited" } else { "kept running" });
    context
        .record_assertion(FULL_DISK_INVARIANT, has_exited.then(|| format!("{} exited on a full disk: {log_tail}", name(&node))));
    let (filled_kib, min_free_kib) = filled?;
    let logged_enospc = node.log_after(before).contains(ENOSPC);
    if !logged_enospc && min_free_kib > FULL_THRESHOLD_KIB {
        return Err(RunError::invalid(
            name(&node),
            format!("at least {min_free_kib} KiB stayed free, and it never ran out of space"),
        ));
    }
    let effect = if logged_enospc { "it got ENOSPC" } else { "that is too little for a segment" };
    Ok(Injection::of(
        name(&node),
        format!("{filled_kib} KiB were filled, free space fell to {min_free_kib} KiB, and {effect}; the node {after}"),
    ))
}

/// Fills the disk and waits. Returns the KiB that were filled, and the lowest free space that was seen.
async fn fill(disk: &LoopDisk, spare_kib: u64, duration: Duration) -> Result<(u64, u64), RunError> {
    let filled_kib = disk.fill(spare_kib).await?;
    let deadline = Instant::now() + duration;
    let mut min_free_kib = disk.free_kib()?;
    while Instant::now() < deadline {
        tokio::time::sleep(FREE_SPACE_POLL_INTERVAL).await;
        min_free_kib = min_free_kib.min(disk.free_kib()?);
    }
    Ok((filled_kib, min_free_kib))
}

/// Whether the node is still running after `time`. Returns as soon as it exits.
async fn keeps_running_for(node: &mut Node, time: Duration) -> bool {
    let deadline = Instant::now() + time;
    while node.is_running() && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    node.is_running()
}

/// Waits to see whether the node survives a disk fault, and restarts it if not.
async fn restart_if_exited(context: &FaultContext, node: &mut Node, timeout: Duration) -> Result<String, RunError> {
    if keeps_running_for(node, timeout).await {
        return Ok("kept running".to_owned());
    }
    let restarted = context.start_and_wait(node).await?;
    Ok(format!("had exited, and {restarted}"))
}

/// Makes every sync of one node fail. A failed sync of a log is fatal: the node must exit, and neither acknowledge nor retry.
pub(super) async fn failing(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let mut node = context.lock_random_node(rng).await?;
    let trace = node.spec.log.with_extension("strace");
    let mut strace = fail_syncs(&node, &trace)?;
    let deadline = Instant::now() + duration.max(SYNC_FAILURE_WAIT_MIN);
    let mut first_failure = None;
    while node.is_running() && first_failure.map_or(Instant::now() < deadline, |since: Instant| since.elapsed() < EXIT_TIMEOUT) {
        tokio::time::sleep(POLL_INTERVAL).await;
        first_failure = first_failure.or_else(|| (count_segment_syncs(&calls(&trace)) > 0).then(Instant::now));
    }
    let exited = !node.is_running();
    node.kill().await?;
    // strace exits when the traced process does.
    let _ = tokio::time::timeout(Duration::from_secs(5), strace.wait()).await;
    let calls = calls(&trace);
    let failed = calls.matches("INJECTED").count();
    let segment_syncs = count_segment_syncs(&calls);
    // If the sync failed just before the node was killed, it had no time to exit, so nothing is asserted.
    if segment_syncs > 0 && (exited || first_failure.is_some()) {
        let violation =
            || format!("{} kept running for {EXIT_TIMEOUT:?} after a sync of its log failed: {}", name(&node), node.log_tail(3));
        context.record_assertion(EXIT_INVARIANT, (!exited).then(violation));
    }
    tokio::time::sleep(Duration::from_millis(200)).await;
    let restarted = context.start_and_wait(&mut node).await?;
    if failed == 0 {
        return Err(RunError::invalid(name(&node), "no sync was made to fail"));
    }
    let how = if exited { "exited" } else { "did not exit and was killed" };
    Ok(Injection::of(
        name(&node),
        format!("{failed} syncs failed, {segment_syncs} of them of its log or journal; the node {how}, and {restarted}"),
    ))
}

/// Makes every sync of a node fail, and writes each to `trace` with the path of its file.
fn fail_syncs(node: &Node, trace: &Path) -> Result<Child, RunError> {
    let process = node.process().unwrap_or_default().to_string();
    // Discard the trace of an earlier fault.
    std::fs::write(trace, "").map_err(RunError::io("truncate", trace))?;
    let calls = "fdatasync,fsync";
    let mut strace = Command::new("strace");
    strace.args(["-f", "-qq", "-y", "-p", &process, "-e", &format!("trace={calls}"), "-e"]);
    strace.arg(format!("inject={calls}:error=EIO")).arg("-o").arg(trace);
    strace.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
    strace.spawn().map_err(|error| {
        RunError::harness("Install strace, or use a plan without failing-disk.")(format!("start strace: {error}"))
    })
}

fn calls(trace: &Path) -> String {
    std::fs::read(trace).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default()
}

/// Counts syncs of Raft log and journal segments. Syncs of temporary files, snapshots and the database may fail and be retried.
fn count_segment_syncs(calls: &str) -> usize {
    let is_segment = |call: &&str| (call.contains("/wal/") || call.contains("/journal/")) && call.contains(".seg>");
    calls.lines().filter(is_segment).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_syncs_of_log_segments_are_counted_as_fatal() {
        let call = |path: &str| format!("77 fdatasync(12<{path}>) = -1 EIO (Input/output error) (INJECTED)\n");
        let others = ["/d/data/wal/0000000000000002.making", "/d/data/wal", "/d/data/state/db", "/d/data/snapshots/7.partial"];
        assert_eq!(count_segment_syncs(&others.map(call).concat()), 0);
        let segments = ["/d/data/wal/0000000000000001.seg", "/d/data/journal/0000000000000001.seg"];
        assert_eq!(count_segment_syncs(&segments.map(call).concat()), 2);
        assert_eq!(
            count_segment_syncs("77 fdatasync(12</d/wal/0000000000000001.seg> <unfinished ...>\n"),
            1,
            "strace splits a call that overlaps another"
        );
    }
}
