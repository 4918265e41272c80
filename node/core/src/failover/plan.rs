//! Decides from the members' status reports whether a promotion is allowed, and which of its steps remain.

use proto::peer::v1::{PromotionOrder, SurveyResponse as Report};
use std::cmp::Reverse;

/// What a promotion does next.
#[derive(Debug)]
pub struct Plan {
    pub order: PromotionOrder,
    /// The nodes that need the order.
    pub(super) recipients: Vec<u64>,
    /// Whether an earlier call has started it.
    pub is_resumed: bool,
    /// The future voters that answered.
    pub standbys: Vec<Report>,
    pub unreachable: Vec<u64>,
}

/// Why a promotion is not allowed now.
#[derive(Debug)]
pub struct Refusal {
    pub why: String,
    /// The standbys that answered, and were not left out.
    pub standbys: Vec<Report>,
}

#[derive(Default)]
pub(super) struct Survey {
    pub(super) reports: Vec<Report>,
    /// Members that run, but gave no report.
    pub(super) refusing: Vec<u64>,
}

impl Survey {
    /// Returns a leader that did not respond, and a node that is still in contact with it.
    pub(super) fn unreachable_leader(&self) -> Option<(u64, u64)> {
        let mut leaders = self.reports.iter().map(|report| (report.leader_id, report.node_id));
        leaders.find(|(leader, _)| *leader != 0 && self.report(*leader).is_none())
    }

    pub(super) fn plan(&self, id: u64, without: &[u64]) -> Result<Plan, String> {
        let own = self.report(id).ok_or_else(|| format!("node {id} has no usable copy of the log: use another standby"))?;
        if let Some(live) = self.reports.iter().filter(|report| is_promoted(report)).max_by_key(|report| report.epoch) {
            return self.resume(live, id);
        }
        if !own.standbys.contains(&id) || without.contains(&id) {
            return Err(format!(
                "node {id} answers, and is not a standby to promote: address only the standbys, or move the votes without loss by \
                 `holdfast cluster standby switch`"
            ));
        }
        let candidates: Vec<&Report> = self.candidates(without).collect();
        let rank =
            |report: &&Report| (report.epoch, report.last_term, report.last_leader, report.last_index, Reverse(report.node_id));
        let best = candidates.iter().copied().max_by_key(rank).unwrap_or(own);
        self.check_primary_is_gone(best)?;
        let voters: Vec<u64> = candidates.iter().map(|report| report.node_id).filter(|id| best.standbys.contains(id)).collect();
        if let Some(later) = candidates.iter().find(|report| !best.is_started && report.revision > best.revision) {
            return Err(format!(
                "node {0} holds an unfinished promotion at record {1}, but node {2} has received later records since: stop node {0}, \
                 and add --without {0}",
                best.node_id, best.revision, later.node_id
            ));
        }
        if !best.is_started && is_majority(&voters, &best.voters) {
            return self.resume(best, id);
        }
        // A node does not respond while it takes over. Starting a second promotion meanwhile could split the standbys.
        let mut pending = candidates.iter().filter_map(|report| report.order.as_ref());
        if let Some(order) = pending.find(|order| self.report(order.node_id).is_none() && !without.contains(&order.node_id)) {
            return Ok(self.with_order(order.clone(), Vec::new(), &order.voters));
        }
        check_voters(best, &voters, without)?;
        check_included(id, &voters)?;
        let order = PromotionOrder { node_id: best.node_id, voters: voters.clone(), after_epoch: best.epoch, by: String::new() };
        Ok(Plan { is_resumed: false, ..self.with_order(order, voters, &best.standbys) })
    }

    /// The standbys that answered, and were not left out.
    pub(super) fn candidates(&self, without: &[u64]) -> impl Iterator<Item = &Report> {
        self.reports.iter().filter(move |report| report.standbys.contains(&report.node_id) && !without.contains(&report.node_id))
    }

    fn report(&self, id: u64) -> Option<&Report> {
        self.reports.iter().find(|report| report.node_id == id)
    }

    fn check_primary_is_gone(&self, best: &Report) -> Result<(), String> {
        let is_primary = |report: &&Report| {
            let is_voter = report.voters.contains(&report.node_id) && !best.standbys.contains(&report.node_id);
            report.is_started && (is_voter || report.leader_id == report.node_id)
        };
        let refusing = self.refusing.iter().copied().filter(|id| best.voters.contains(id));
        let running: Vec<u64> = self.reports.iter().filter(is_primary).map(|report| report.node_id).chain(refusing).collect();
        let evidence = match self.unreachable_leader() {
            _ if !running.is_empty() => format!("its voters {running:?} are running"),
            Some((leader, node)) => format!("node {node} hears its leader, node {leader}"),
            None => return Ok(()),
        };
        Err(format!(
            "the primary still answers: {evidence}. If it has a quorum, `holdfast cluster standby switch` loses nothing; otherwise stop \
             its nodes first"
        ))
    }

    /// `ahead` is in the new epoch, and the other voters have to follow.
    fn resume(&self, ahead: &Report, id: u64) -> Result<Plan, String> {
        check_included(id, &ahead.voters)?;
        let behind = self.reports.iter().filter(|report| report.epoch != ahead.epoch && ahead.voters.contains(&report.node_id));
        let voters = ahead.voters.clone();
        let after_epoch = ahead.epoch.saturating_sub(1);
        let order = PromotionOrder { node_id: ahead.node_id, voters, after_epoch, by: String::new() };
        Ok(self.with_order(order, behind.map(|report| report.node_id).collect(), &ahead.voters))
    }

    fn with_order(&self, order: PromotionOrder, recipients: Vec<u64>, expected: &[u64]) -> Plan {
        let standbys = order.voters.iter().filter_map(|id| self.report(*id).cloned()).collect();
        let unreachable = expected.iter().copied().filter(|id| self.report(*id).is_none()).collect();
        Plan { order, recipients, is_resumed: true, standbys, unreachable }
    }
}

/// Whether the node's current voters came from a promotion. Once they have standbys of their own, they are a primary like any
/// other.
fn is_promoted(report: &Report) -> bool {
    !report.promoted.is_empty() && report.promoted == report.voters && report.standbys.iter().all(|id| report.voters.contains(id))
}

fn is_majority(some: &[u64], all: &[u64]) -> bool {
    all.iter().filter(|id| some.contains(id)).count() * 2 > all.len()
}

fn check_included(id: u64, voters: &[u64]) -> Result<(), String> {
    if voters.contains(&id) {
        Ok(())
    } else {
        Err(format!("node {id} is not part of the promotion of nodes {voters:?}: address those"))
    }
}

fn check_voters(best: &Report, voters: &[u64], without: &[u64]) -> Result<(), String> {
    if let Some(unknown) = without.iter().find(|id| best.is_started && !best.standbys.contains(id)) {
        return Err(format!("node {unknown} cannot be left out, because the standbys are {:?}", best.standbys));
    }
    let expected: Vec<u64> = best.standbys.iter().copied().filter(|id| !without.contains(id)).collect();
    if is_majority(voters, &expected) {
        return Ok(());
    }
    Err(format!(
        "only {voters:?} of the standbys {expected:?} answer, so the others could be promoted separately: start and unseal them, or \
         stop them for good and name each with --without"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node_id: u64, last_term: u64, last_index: u64) -> Report {
        let voters = vec![1, 2, 3];
        let standbys = vec![4, 5, 6];
        Report { node_id, epoch: 1, is_started: true, last_term, last_index, voters, standbys, ..Report::default() }
    }

    fn plan(reports: &[Report], without: &[u64]) -> Result<(u64, Vec<u64>), String> {
        let survey = Survey { reports: reports.to_vec(), refusing: Vec::new() };
        survey.plan(5, without).map(|plan| (plan.order.node_id, plan.recipients))
    }

    #[test]
    fn the_latest_leader_wins_and_then_the_longest_log() {
        assert_eq!(plan(&[member(4, 2, 90), Report { last_leader: 3, ..member(5, 2, 10) }], &[]), Ok((5, vec![4, 5])));
        assert_eq!(plan(&[member(4, 2, 90), member(5, 3, 10), member(6, 3, 11)], &[]), Ok((6, vec![4, 5, 6])));
    }

    #[test]
    fn one_running_voter_or_a_leader_that_one_standby_hears_prevents_it() {
        for witness in [member(1, 2, 9), Report { leader_id: 2, ..member(4, 2, 9) }] {
            let refused = plan(&[witness, member(5, 2, 9), member(6, 2, 9)], &[]).unwrap_err();
            assert!(refused.starts_with("the primary still answers"), "{refused}");
        }
    }

    #[test]
    fn a_minority_of_the_standbys_must_name_the_others() {
        assert!(plan(&[member(5, 2, 9)], &[4]).unwrap_err().starts_with("only [5] of the standbys [5, 6]"));
        assert_eq!(plan(&[member(5, 2, 9)], &[4, 6]), Ok((5, vec![5])));
    }

    #[test]
    fn no_second_promotion_starts_while_the_chosen_node_restarts() {
        let order = Some(PromotionOrder { node_id: 4, voters: vec![4, 5, 6], after_epoch: 1, by: String::new() });
        let waiting = [member(5, 2, 9), Report { order, ..member(6, 2, 9) }];
        assert_eq!(plan(&waiting, &[]), Ok((4, vec![])));
        assert_eq!(plan(&waiting, &[4]), Ok((5, vec![5, 6])));
    }

    #[test]
    fn a_started_promotion_is_resumed_unless_only_copies_of_its_snapshot_are_left() {
        let chosen = Report { epoch: 7, is_started: false, voters: vec![4, 5, 6], ..member(4, 3, 12) };
        let copy = Report { node_id: 6, voters: vec![4], last_index: 10, ..chosen.clone() };
        let outdated = plan(&[chosen.clone(), Report { revision: 1, ..member(5, 2, 99) }], &[]).unwrap_err();
        assert!(outdated.ends_with("add --without 4"), "{outdated}");
        assert_eq!(plan(&[chosen, member(5, 2, 9), copy.clone()], &[]), Ok((4, vec![5])));
        assert_eq!(plan(&[member(5, 2, 9), copy], &[]), Ok((6, vec![5, 6])));
    }
}
