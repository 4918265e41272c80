//! Transfers leadership away from a node that is draining or stopping, has a wrong clock, or is in an unhealthy zone.

use crate::clock::agreed::{AgreedClock, describe_skew};
use crate::gate::Gate;
use crate::members::placement;
use raft::{MemberState, MembershipError, Replica};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long a node whose clock is wrong may lead.
const CLOCK_WRONG_MAX: Duration = Duration::from_secs(5);
/// Minimum time between transfers for a wrong clock, since each costs an election.
const CLOCK_COOLDOWN: Duration = Duration::from_secs(60);
/// How often a leader checks the health of its zone.
const ZONE_CHECK_EVERY: Duration = Duration::from_secs(10);

/// Transfers leadership to the voter with the least lag, preferring zones whose voters all respond. Returns the new leader.
///
/// # Errors
/// If this node is not the leader, no other voter is reachable, or the transfer times out.
pub async fn transfer(replica: &Replica) -> Result<u64, MembershipError> {
    transfer_among(replica.members().into_values().collect(), replica).await
}

async fn transfer_among(members: Vec<MemberState>, replica: &Replica) -> Result<u64, MembershipError> {
    if !replica.is_leader() {
        return Err(MembershipError::NotLeader { leader: replica.leader().map(|leader| leader.id) });
    }
    let no_candidate = || MembershipError::Refused("no other voter is reachable".to_owned());
    let to = placement::successor(&members, &replica.status()).ok_or_else(no_candidate)?;
    match tokio::time::timeout(TRANSFER_TIMEOUT, replica.transfer_leader(to)).await {
        Ok(done) => done.map(|()| to),
        Err(_) => Err(MembershipError::NotTransferred { to, waited_ms: TRANSFER_TIMEOUT.as_millis() as u64 }),
    }
}

/// Like [`transfer`], but does nothing on a follower, and only logs a failure.
pub async fn step_down(replica: &Replica) {
    if !replica.is_leader() {
        return;
    }
    match transfer(replica).await {
        Ok(to) => tracing::info!(to, "handed leadership over"),
        Err(error) => tracing::warn!(%error, "could not hand leadership over"),
    }
}

/// Logs when this node's clock is wrong, and transfers leadership to a node with a correct one. Its timestamps use the members'
/// agreed time, so it may lead briefly, or when no other node can.
pub async fn step_down_on_clock_skew(replica: Replica, clock: Arc<AgreedClock>) {
    let mut since = None;
    let mut next = Instant::now();
    loop {
        tokio::time::sleep(RETRY_DELAY).await;
        let Some(ahead_s) = clock.skew_seconds() else {
            if since.take().is_some() {
                tracing::info!("this node's clock agrees with the other members' again");
            }
            continue;
        };
        if since.is_none() {
            let skew = describe_skew(ahead_s);
            tracing::error!("{skew}: set it (NTP); until then this node uses their time and avoids being the leader");
        }
        let is_due = since.get_or_insert_with(Instant::now).elapsed() >= CLOCK_WRONG_MAX && Instant::now() >= next;
        if is_due && replica.is_leader() {
            let candidates = replica.members().into_values().filter(|member| clock.is_in_sync(member.id)).collect();
            let result = transfer_among(candidates, &replica).await;
            // Without a candidate there was no election, so no cooldown is needed.
            if !matches!(result, Err(MembershipError::Refused(_))) {
                next = Instant::now() + CLOCK_COOLDOWN;
            }
            match result {
                Ok(to) => tracing::info!(to, "handed leadership over: this node's clock is wrong"),
                Err(error) => tracing::debug!(%error, "this node's clock is wrong, but no other node can take over as leader"),
            }
        }
    }
}

/// Steps down whenever this node leads while its gate is closed. It may have been the only electable node.
pub async fn step_down_while_closed(replica: Replica, gate: Gate) {
    let mut role = replica.watch_role();
    let mut closed = gate.watch();
    loop {
        let must_leave = gate.is_closed() && role.borrow_and_update().is_leader();
        if must_leave {
            step_down(&replica).await;
        }
        let changed = async {
            tokio::select! {
                changed = role.changed() => changed.is_ok(),
                changed = closed.changed() => changed.is_ok(),
            }
        };
        // While it still leads, retry without waiting for a change.
        let is_running =
            if must_leave { tokio::time::timeout(RETRY_DELAY, changed).await.unwrap_or(true) } else { changed.await };
        if !is_running {
            return;
        }
    }
}

/// Transfers leadership when another voter in this node's zone stays unresponsive and all voters of another zone respond.
pub async fn prefer_healthy_zone(replica: Replica) {
    let mut before = None;
    loop {
        tokio::time::sleep(ZONE_CHECK_EVERY).await;
        let members: Vec<_> = replica.members().into_values().collect();
        let better = if replica.is_leader() { placement::healthier_leader(&members, &replica.status()) } else { None };
        // Require two checks in a row, so that one restart does not make a zone unhealthy.
        if let (Some(_), Some(to)) = (before, better) {
            match replica.transfer_leader(to).await {
                Ok(()) => tracing::info!(to, "handed leadership over: nodes of this one's zone do not answer"),
                Err(error) => tracing::warn!(to, %error, "could not hand leadership over to a healthier zone"),
            }
        }
        before = better;
    }
}
