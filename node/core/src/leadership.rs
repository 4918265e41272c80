//! Who should lead: not a node that is being drained or stopped, as long as another can.

use crate::clock::agreed::{AgreedClock, wrong_in_words};
use crate::gate::Gate;
use crate::members::placement;
use raft::{MemberState, MembershipError, Replica};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a node that leads tries to hand over.
const HAND_OVER: Duration = Duration::from_secs(1);
/// How long it waits before it tries again.
const AGAIN: Duration = Duration::from_secs(1);
/// How long a node whose clock is wrong may lead.
const CLOCK_WRONG_MAX: Duration = Duration::from_secs(5);
/// How long it keeps leadership that comes back to it then: each handover costs an election.
const CLOCK_WRONG_AGAIN: Duration = Duration::from_secs(60);
/// How often a leader looks how the nodes of its zone are.
const ZONE_LOOK: Duration = Duration::from_secs(10);

/// Hands leadership to the voter that lacks the least, in a zone that is whole where there is one, and says to whom.
///
/// # Errors
/// When this node does not lead, nobody else votes and answers, or nobody took over in time.
pub async fn hand_over(replica: &Replica) -> Result<u64, MembershipError> {
    hand_over_to_one_of(replica.members().into_values().collect(), replica).await
}

async fn hand_over_to_one_of(members: Vec<MemberState>, replica: &Replica) -> Result<u64, MembershipError> {
    if !replica.leads() {
        return Err(MembershipError::NotLeader { leader: replica.leader().map(|leader| leader.id) });
    }
    let nobody = || MembershipError::Refused("no other voter is reachable".to_owned());
    let to = placement::successor(&members, &replica.status()).ok_or_else(nobody)?;
    match tokio::time::timeout(HAND_OVER, replica.transfer_leader(to)).await {
        Ok(done) => done.map(|()| to),
        Err(_) => Err(MembershipError::NotTransferred { to, waited_ms: HAND_OVER.as_millis() as u64 }),
    }
}

/// As [`hand_over`], for who goes on in any case.
pub async fn let_go(replica: &Replica) {
    if !replica.leads() {
        return;
    }
    match hand_over(replica).await {
        Ok(to) => tracing::info!(to, "handed leadership over"),
        Err(error) => tracing::warn!(%error, "could not hand leadership over"),
    }
}

/// Says so when this node's clock is wrong, and hands over to one whose clock is right: its stamps are right all the same, so it may lead
/// for a while, or when nobody else can.
pub async fn step_aside_with_a_wrong_clock(replica: Replica, clock: Arc<AgreedClock>) {
    let (mut since, mut next) = (None, Instant::now());
    loop {
        tokio::time::sleep(AGAIN).await;
        let Some(ahead_s) = clock.wrong_by() else {
            if since.take().is_some() {
                tracing::info!("this node's clock agrees with the other members' again");
            }
            continue;
        };
        if since.is_none() {
            let words = wrong_in_words(ahead_s);
            tracing::error!("{words}: set it (NTP); until then this node uses their time and avoids being the leader");
        }
        let is_due = since.get_or_insert_with(Instant::now).elapsed() >= CLOCK_WRONG_MAX && Instant::now() >= next;
        if is_due && replica.leads() {
            let right = replica.members().into_values().filter(|member| clock.is_right(member.id)).collect();
            let handed = hand_over_to_one_of(right, &replica).await;
            // Where nobody could be asked, nothing has happened.
            if !matches!(handed, Err(MembershipError::Refused(_))) {
                next = Instant::now() + CLOCK_WRONG_AGAIN;
            }
            match handed {
                Ok(to) => tracing::info!(to, "handed leadership over: this node's clock is wrong"),
                Err(error) => tracing::debug!(%error, "this node's clock is wrong, but no other node can take over as leader"),
            }
        }
    }
}

/// Hands over whenever this node leads although its gate is closed: it may have been elected because nobody else could be.
pub async fn keep_away(replica: Replica, gate: Gate) {
    let (mut role, mut closed) = (replica.watch_role(), gate.watch());
    loop {
        let must_go = gate.is_closed() && role.borrow_and_update().leads();
        if must_go {
            let_go(&replica).await;
        }
        let changed = async {
            tokio::select! {
                changed = role.changed() => changed.is_ok(),
                changed = closed.changed() => changed.is_ok(),
            }
        };
        // While it still leads it looks again without waiting for a change.
        let goes_on = if must_go { tokio::time::timeout(AGAIN, changed).await.unwrap_or(true) } else { changed.await };
        if !goes_on {
            return;
        }
    }
}

/// Hands over whenever others of this node's zone have been silent for a while and all voters of another zone answer.
pub async fn prefer_healthy_zone(replica: Replica) {
    let mut before = None;
    loop {
        tokio::time::sleep(ZONE_LOOK).await;
        let members: Vec<_> = replica.members().into_values().collect();
        let better = if replica.leads() { placement::healthier(&members, &replica.status()) } else { None };
        // Twice in a row: one node that restarts is no sick zone.
        if let (Some(_), Some(to)) = (before, better) {
            match replica.transfer_leader(to).await {
                Ok(()) => tracing::info!(to, "handed leadership over: nodes of this one's zone do not answer"),
                Err(error) => tracing::warn!(to, %error, "could not hand leadership over to a healthier zone"),
            }
        }
        before = better;
    }
}
