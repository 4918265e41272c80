//! The planned switch: the votes move to the standbys, and the former voters become standbys.
//!
//! 1. The voters get the standby mark, which has no effect while they vote.
//! 2. One membership change moves the votes. Raft commits it with a majority of each region, so nothing is lost.
//! 3. The leader, now without a vote, transfers leadership.
//! 4. The new leader clears the marks of the voters.
//!
//! No progress is stored: the next step follows from the marks and the membership. After an interruption, any leader completes a switch that
//! has reached step 2, and step 4 undoes one that has not.

use super::Standbys;
use crate::engine::Engine;
use crate::fault;
use crate::members::{POLL_EVERY, SOURCE, TIMEOUT, placement, system_command};
use crate::status::Refused;
use node_domain::members::MembersSystemCommand;
use raft::MembershipError;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The maximum lag of a standby at a switch, since requests wait until the new voters have caught up.
const LAG_MS_MAX: u64 = 1000;
/// How long the standbys have to show that they can take over.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);
const CHECK_INTERVAL: Duration = Duration::from_millis(10);
/// Shorter than the clients' default deadline, so that they receive the error with its advice instead of timing out.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(8);

/// Sets or clears the standby mark of members. Only the leader can.
pub async fn mark(engine: &Engine, nodes: Vec<u64>, is_marked: bool) -> Result<(), Refused> {
    let command = system_command(MembersSystemCommand::MarkStandbys { nodes, is_marked });
    let (decided, _) = engine.submit_local(SOURCE, command, TIMEOUT).await?;
    Ok(decided.answer.map(drop)?)
}

impl Standbys {
    /// Makes exactly `voters` vote, and returns when one of them leads. `allows_fewer` accepts fewer voters than there are now.
    pub async fn switch(self: Arc<Self>, engine: Arc<Engine>, voters: BTreeSet<u64>, allows_fewer: bool) -> Result<(), Refused> {
        // On its own task: if the caller went away between steps 1 and 2, the cleanup could clear the marks while the votes move.
        let task = tokio::spawn(async move { timeout(SWITCH_TIMEOUT, self.run_steps(&engine, voters, allows_fewer)).await });
        let outcome = task.await.map_err(|error| Refused::internal(error.to_string()))?;
        outcome.map_err(|_| {
            Refused::aborted("the switch has not finished: check that both regions are reachable, and run it again")
        })?
    }

    /// Completes or undoes interrupted switches while this node leads.
    pub async fn finish_switches(self: Arc<Self>, engine: Arc<Engine>) {
        loop {
            sleep(POLL_EVERY).await;
            let Ok(_permit) = self.switching.try_acquire() else { continue };
            let is_unfinished =
                self.replica.is_leader() && self.marked().iter().any(|member| member.voter || member.id == engine.node_id);
            if is_unfinished && let Err(why) = self.finish(&engine).await {
                tracing::debug!(%why, "the switch of voters is not finished yet");
            }
        }
    }

    async fn run_steps(&self, engine: &Engine, voters: BTreeSet<u64>, allows_fewer: bool) -> Result<(), Refused> {
        self.check_leading()?;
        let _permit = self.switching.acquire().await;
        self.finish(engine).await?;
        let current = self.replica.voters();
        if current == voters {
            return Ok(());
        }
        check_choice(&voters, &self.ids(), if allows_fewer { 1 } else { current.len() })?;
        self.wait_until_ready(&voters).await?;
        mark(engine, self.replica.voters().into_iter().collect(), true).await?;
        fault::point("switch: marked");
        fault::hold("switch: marked", "leader").await;
        tracing::info!(from = ?current, to = ?voters, "moving the votes to the standbys");
        self.replica.change_voters(voters).await.map_err(retryable)?;
        fault::point("switch: votes moved");
        self.finish(engine).await
    }

    /// The rest of step 2, and then step 3 or 4.
    async fn finish(&self, engine: &Engine) -> Result<(), Refused> {
        self.replica.finish_change().await.map_err(retryable)?;
        // Raft acknowledges a membership change before it publishes the commit.
        while self.replica.committed_members().is_none() {
            self.check_leading()?;
            sleep(CHECK_INTERVAL).await;
        }
        if !self.replica.voters().contains(&engine.node_id) {
            let successor = placement::successor(&self.primary_members(), &self.replica.status());
            let successor =
                successor.ok_or_else(|| Refused::unavailable("none of the new voters has answered this node as the leader"))?;
            return self.replica.transfer_leader(successor).await.map_err(retryable);
        }
        let marked_voters: Vec<u64> = self.marked().iter().filter(|member| member.voter).map(|member| member.id).collect();
        if marked_voters.is_empty() { Ok(()) } else { mark(engine, marked_voters, false).await }
    }

    async fn wait_until_ready(&self, voters: &BTreeSet<u64>) -> Result<(), Refused> {
        let began = Instant::now();
        let mut waiting = voters.clone();
        loop {
            self.check_leading()?;
            let mut reasons = Vec::new();
            waiting.retain(|id| self.check_ready(*id, began.elapsed()).map_err(|why| reasons.push(why)).is_err());
            if waiting.is_empty() {
                return Ok(());
            }
            if began.elapsed() > CHECK_TIMEOUT {
                return Err(Refused::failed_precondition(format!("nothing was changed: {}", reasons.join("; "))));
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Requires a response to a message sent within `waited`: an earlier one would not reveal that the node has just failed.
    fn check_ready(&self, id: u64, waited: Duration) -> Result<(), String> {
        let follower = self.replica.status().followers.into_iter().find(|follower| follower.id == id);
        let answered = follower.and_then(|follower| follower.acknowledged).filter(|ago| *ago < waited);
        let round_trip = answered.ok_or_else(|| format!("node {id} is not reachable"))?;
        let lag_ms = self.progress().into_iter().find(|progress| progress.node_id == id).and_then(|progress| progress.lag_ms);
        if lag_ms.is_none_or(|lag_ms| lag_ms > LAG_MS_MAX) || self.published.view().state.members().build(id).is_none() {
            return Err(format!("node {id} is still catching up"));
        }
        // Raft waits this long for a vote. If the leader failed while both regions vote, none could be elected over a slower link.
        let limit = self.replica.config().election_min * 3 / 4;
        if round_trip > limit {
            return Err(format!(
                "node {id} takes over {} ms to answer, too long for an election: raise replication.election_min_ms and \
                 election_max_ms on all nodes",
                limit.as_millis()
            ));
        }
        Ok(())
    }

    fn check_leading(&self) -> Result<(), Refused> {
        if self.replica.is_leader() {
            return Ok(());
        }
        Err(retryable(MembershipError::NotLeader { leader: self.replica.leader().map(|leader| leader.id) }))
    }
}

fn check_choice(voters: &BTreeSet<u64>, standbys: &BTreeSet<u64>, voters_min: usize) -> Result<(), Refused> {
    if voters.is_empty() {
        return Err(Refused::invalid_argument("name the standbys that become the voters"));
    }
    if let Some(id) = voters.difference(standbys).next() {
        return Err(Refused::failed_precondition(format!(
            "node {id} is not a standby: `holdfast cluster standby status` lists them"
        )));
    }
    if voters.len() < voters_min {
        return Err(Refused::failed_precondition(format!(
            "the number of voters would drop from {voters_min} to {}: name more standbys, or use --force",
            voters.len()
        )));
    }
    Ok(())
}

/// Every step can be repeated, so clients try again, at the leader.
fn retryable(error: MembershipError) -> Refused {
    Refused::unavailable(error.to_string())
}
