//! Voter placement: as far as the members allow, no zone holds so many votes that losing it loses the quorum.

use raft::{MemberState, ReplicaStatus, is_read_node};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A follower that has not responded for this long is considered down.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(2);

/// The zone of a node whose platform does not report one. An empty `node.zone` would instead keep the zone that the cluster has
/// recorded.
pub const UNKNOWN_ZONE: &str = "unknown";

/// Counts the votes in each zone. A node without a zone is treated as a zone of its own.
fn votes(members: &[MemberState]) -> BTreeMap<String, usize> {
    let mut votes = BTreeMap::new();
    for member in members.iter().filter(|member| member.voter) {
        *votes.entry(zone_of(member)).or_default() += 1;
    }
    votes
}

fn zone_of(member: &MemberState) -> String {
    match member.member.zone.as_str() {
        "" | UNKNOWN_ZONE => format!("of node {} alone", member.id),
        zone => zone.to_owned(),
    }
}

/// Returns a zone whose loss would lose the quorum although there are members in other zones, with its votes and the total.
pub fn overloaded_zone(members: &[MemberState]) -> Option<(String, usize, usize)> {
    let zones: BTreeSet<_> = members.iter().filter(|member| !is_read_node(member.id)).map(zone_of).collect();
    let votes = votes(members);
    let all: usize = votes.values().sum();
    if zones.len() < 2 || all < 3 {
        return None;
    }
    // Without this zone's votes, what is left must still be more than half of all.
    let heaviest = votes.into_iter().max_by_key(|(_, count)| *count)?;
    (2 * (all - heaviest.1) <= all).then_some((heaviest.0, heaviest.1, all))
}

/// If promoting `node` would overload a zone and promoting another learner would not, returns the reason and that learner.
pub fn better_candidate(members: &[MemberState], node: u64) -> Option<(String, u64)> {
    let with_vote = |node: u64| -> Vec<MemberState> {
        let vote = |member: &MemberState| MemberState { voter: member.voter || member.id == node, ..member.clone() };
        members.iter().map(vote).collect()
    };
    let (zone, votes, all) = overloaded_zone(&with_vote(node))?;
    let others = members.iter().filter(|member| !member.voter && member.id != node && !is_read_node(member.id));
    let better = others.map(|member| member.id).find(|other| overloaded_zone(&with_vote(*other)).is_none())?;
    Some((format!("zone {zone} would hold {votes} of {all} votes, and losing it would stop the cluster"), better))
}

/// Checks that a majority of the voters other than `node` has responded in the last `within`.
pub fn check_removal(members: &[MemberState], status: &ReplicaStatus, node: u64, within: Duration) -> Result<(), String> {
    let remaining: Vec<u64> = members.iter().filter(|member| member.voter && member.id != node).map(|member| member.id).collect();
    if !members.iter().any(|member| member.voter && member.id == node) {
        return Ok(());
    }
    let answering = remaining.iter().filter(|id| **id == status.id || is_responsive(status, **id, within)).count();
    if 2 * answering > remaining.len() {
        return Ok(());
    }
    let count = remaining.len();
    Err(format!(
        "only {answering} of the {count} remaining voters are reachable, so the cluster would lose quorum; bring one back, or \
         add one first"
    ))
}

/// Checks that `by` can replace the voter `old`: it responds, and so does a majority of the resulting voters.
pub fn check_replacement(
    members: &[MemberState],
    status: &ReplicaStatus,
    old: u64,
    by: u64,
    within: Duration,
) -> Result<(), String> {
    let any = |id: u64, voter: bool| members.iter().any(|member| (member.id, member.voter) == (id, voter));
    let a_vote_moves = any(old, true) && any(by, false);
    if a_vote_moves && !is_responsive(status, by, within) {
        return Err(format!("node {by} is not reachable, so it cannot become a voter"));
    }
    let with_vote = |member: &MemberState| MemberState { voter: member.voter || member.id == by, ..member.clone() };
    check_removal(&members.iter().map(with_vote).collect::<Vec<_>>(), status, old, within)
}

/// Checks that a learner responds, before it is promoted.
pub fn check_promotion(members: &[MemberState], status: &ReplicaStatus, node: u64, within: Duration) -> Result<(), String> {
    let is_learner = members.iter().any(|member| member.id == node && !member.voter);
    if is_learner && !is_responsive(status, node, within) {
        return Err(format!("node {node} is not reachable: start it and promote it when it has caught up, or use --force"));
    }
    Ok(())
}

/// Whether a node has acknowledged a message sent in the last `within`.
fn is_responsive(status: &ReplicaStatus, id: u64, within: Duration) -> bool {
    let follower = status.followers.iter().find(|follower| follower.id == id);
    follower.and_then(|follower| follower.acknowledged).is_some_and(|silence| silence < within)
}

/// Picks the next leader among the voters that have responded to this one. Prefers a zone whose voters all respond, then the
/// least lag.
pub(crate) fn successor(members: &[MemberState], status: &ReplicaStatus) -> Option<u64> {
    let voters = || members.iter().filter(|member| member.voter);
    let unhealthy: BTreeSet<String> =
        voters().filter(|member| member.id != status.id && !is_responsive(status, member.id, SILENCE_MAX)).map(zone_of).collect();
    let rank = |member: &MemberState| {
        let follower = status.followers.iter().find(|follower| follower.id == member.id)?;
        follower.acknowledged?;
        Some((unhealthy.contains(&zone_of(member)), follower.lag, follower.acknowledged))
    };
    let ranked = voters().filter(|member| member.id != status.id).filter_map(|member| Some((rank(member)?, member.id)));
    ranked.min().map(|(_, id)| id)
}

/// Returns a voter in a fully responsive zone that should take over, if a voter in this node's zone does not respond.
pub(crate) fn healthier_leader(members: &[MemberState], status: &ReplicaStatus) -> Option<u64> {
    let own = members.iter().find(|member| member.id == status.id)?;
    let voters = |zone: String| members.iter().filter(move |member| member.voter && zone_of(member) == zone);
    let silent = |member: &MemberState| member.id != status.id && !is_responsive(status, member.id, SILENCE_MAX);
    if !voters(zone_of(own)).any(silent) {
        return None;
    }
    let better = successor(members, status)?;
    let zone = members.iter().find(|member| member.id == better).map(zone_of)?;
    (zone != zone_of(own) && !voters(zone).any(silent)).then_some(better)
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft::{FollowerStatus, Member};

    fn member(id: u64, zone: &str, voter: bool) -> MemberState {
        let member = Member { peer_address: String::new(), client_address: String::new(), zone: zone.into() };
        MemberState { id, member, voter }
    }

    /// Node 1 leads; each other with its lag, and whether it answers.
    fn led_by_1(followers: &[(u64, u64, bool)]) -> ReplicaStatus {
        let follower = |(id, lag, answers): &(u64, u64, bool)| FollowerStatus {
            id: *id,
            matched: Some(0),
            lag: *lag,
            acknowledged: Some(if *answers { Duration::from_millis(30) } else { Duration::from_secs(60) }),
        };
        ReplicaStatus { id: 1, leader: Some(1), followers: followers.iter().map(follower).collect(), ..Default::default() }
    }

    #[test]
    fn a_zone_that_holds_the_majority_is_named_where_that_can_be_helped() {
        let [a1, a2, b, c] = [member(1, "a", true), member(2, "a", true), member(3, "b", true), member(4, "c", true)];
        assert_eq!(overloaded_zone(&[a1.clone(), a2.clone(), b.clone()]), Some(("a".into(), 2, 3)));
        assert_eq!(overloaded_zone(&[a1.clone(), b.clone(), c.clone()]), None);
        assert_eq!(overloaded_zone(&[a1.clone(), a2.clone(), b, c]), Some(("a".into(), 2, 4)), "two of four are no majority");
        assert_eq!(overloaded_zone(&[a1.clone(), a2.clone(), member(3, "a", true)]), None, "there is one zone");
        assert_eq!(
            overloaded_zone(&[member(1, "", true), member(2, "", true), member(3, "", true)]),
            None,
            "nobody says where they stand"
        );
        assert_eq!(overloaded_zone(&[a1, a2, member(3, "a", true), member(4, "b", false)]), Some(("a".into(), 3, 3)));
    }

    #[test]
    fn a_learner_of_another_zone_is_named_where_it_should_vote_instead() {
        let mut members = vec![member(1, "a", true), member(2, "b", true), member(3, "a", false)];
        assert_eq!(better_candidate(&members, 3), None, "nobody else could");
        members.push(member(4, "c", false));
        let (why, instead) = better_candidate(&members, 3).unwrap();
        assert_eq!(instead, 4);
        assert_eq!(why, "zone a would hold 2 of 3 votes, and losing it would stop the cluster");
        assert_eq!(better_candidate(&members, 4), None);
    }

    #[test]
    fn a_vote_goes_to_who_answers_and_only_where_a_majority_does_then() {
        let mut members: Vec<_> = (1..=3).map(|id| member(id, "", true)).collect();
        members.push(member(4, "", false));
        let take_over = |old, answering: [bool; 3]| {
            let [two, three, four] = answering;
            check_replacement(&members, &led_by_1(&[(2, 0, two), (3, 0, three), (4, 0, four)]), old, 4, SILENCE_MAX)
        };
        assert_eq!(take_over(3, [true, false, true]), Ok(()), "the dead one is replaced");
        assert_eq!(take_over(2, [true, false, true]), Ok(()));
        let learner = [member(1, "", true), member(4, "", false)];
        let refused = check_promotion(&learner, &led_by_1(&[(4, 0, false)]), 4, SILENCE_MAX).unwrap_err();
        assert!(refused.starts_with("node 4 is not reachable: start it"), "{refused}");
        assert_eq!(check_promotion(&learner, &led_by_1(&[(4, 0, true)]), 4, SILENCE_MAX), Ok(()));
        assert_eq!(
            check_promotion(&learner, &led_by_1(&[]), 9, SILENCE_MAX),
            Ok(()),
            "whether there is such a node is for others to say"
        );
        let refused = take_over(2, [true, true, false]).unwrap_err();
        assert_eq!(refused, "node 4 is not reachable, so it cannot become a voter");
        assert_eq!(take_over(9, [true, true, false]), Ok(()), "whether there is such a node is for others to say");
        let voters: Vec<_> = (1..=4).map(|id| member(id, "", true)).collect();
        let refused =
            check_replacement(&voters, &led_by_1(&[(2, 0, true), (3, 0, false), (4, 0, false)]), 2, 4, SILENCE_MAX).unwrap_err();
        assert!(refused.starts_with("only 1 of the 3 remaining voters are reachable, so"), "{refused}");
    }

    #[test]
    fn a_voter_is_spared_when_those_left_answer() {
        let members: Vec<_> = (1..=3).map(|id| member(id, "", true)).collect();
        assert_eq!(check_removal(&members, &led_by_1(&[(2, 0, true), (3, 0, false)]), 3, SILENCE_MAX), Ok(()));
        let refused = check_removal(&members, &led_by_1(&[(2, 0, true), (3, 0, false)]), 2, SILENCE_MAX).unwrap_err();
        assert!(refused.starts_with("only 1 of the 2 remaining voters are reachable, so"), "{refused}");
        let with_learner: Vec<_> = members.into_iter().chain([member(4, "", false)]).collect();
        assert_eq!(check_removal(&with_learner, &led_by_1(&[]), 4, SILENCE_MAX), Ok(()), "it has no vote");
        let last = [member(1, "", true), member(4, "", false)];
        let refused = check_removal(&last, &led_by_1(&[(4, 0, true)]), 1, SILENCE_MAX).unwrap_err();
        assert!(refused.starts_with("only 0 of the 0 remaining voters are reachable, so"), "{refused}");
    }

    #[test]
    fn a_leader_prefers_a_zone_in_which_all_voters_respond() {
        let members: Vec<_> =
            [(1, "a"), (2, "a"), (3, "b"), (4, "b"), (5, "c")].into_iter().map(|(id, zone)| member(id, zone, true)).collect();
        let all_well = led_by_1(&[(2, 3, true), (3, 2, true), (4, 1, true), (5, 4, true)]);
        assert_eq!(successor(&members, &all_well), Some(4));
        assert_eq!(healthier_leader(&members, &all_well), None);
        let b_sick = led_by_1(&[(2, 3, true), (3, 2, false), (4, 0, true), (5, 4, true)]);
        assert_eq!(successor(&members, &b_sick), Some(2));
        assert_eq!(healthier_leader(&members, &b_sick), None);
        let a_sick = led_by_1(&[(2, 0, false), (3, 2, true), (4, 1, true), (5, 0, true)]);
        assert_eq!(healthier_leader(&members, &a_sick), Some(5));
        let all_sick = led_by_1(&[(2, 0, false), (3, 0, false), (4, 1, true)]);
        assert_eq!(healthier_leader(&members, &all_sick), None);
    }
}
