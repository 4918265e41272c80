//! Conformance tests that run over both transports.

use std::{collections::BTreeSet, time::Duration};

use bytes::Bytes;
use futures::future::join_all;
use raft::{MembershipError, ProposeError, ReadError, ReplicaConfig, Reply, Role};

use crate::support::{
    cluster::{Net, TestCluster, relaxed_config},
    wait_for,
};

/// Runs each scenario over both transports.
macro_rules! over_both_transports {
    ($($scenario:ident),* $(,)?) => {
        mod over_channels {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $scenario() {
                super::$scenario(super::Net::channel()).await;
            })*
        }
        mod over_grpc {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $scenario() {
                super::$scenario(super::Net::grpc()).await;
            })*
        }
    };
}

over_both_transports! {
    a_new_cluster_has_a_leader_long_before_an_election_is_due,
    accepted_proposals_reach_every_node_in_the_same_order,
    proposals_made_in_order_enter_the_log_in_order,
    a_follower_refuses_a_proposal_and_names_the_leader,
    leadership_is_transferred_to_the_chosen_node,
    another_node_leads_when_the_leader_is_gone,
    an_empty_learner_catches_up_from_a_snapshot_and_then_votes,
    a_damaged_snapshot_is_discarded_and_sent_again,
    a_removed_node_is_no_longer_a_member,
    a_demoted_node_replicates_but_is_not_part_of_the_quorum,
    an_idle_follower_receives_new_entries_after_a_restart,
    the_last_voter_cannot_be_demoted,
    a_follower_that_receives_nothing_does_not_raise_the_term,
    a_proposal_to_an_isolated_leader_has_an_unknown_outcome_and_is_never_applied,
    an_uncommitted_membership_change_is_not_reported_as_committed,
    a_commit_notice_is_accepted_only_from_the_leader,
    a_read_barrier_needs_the_leader_and_its_quorum,
    the_largest_payload_is_replicated_and_a_larger_one_is_refused,
}

async fn a_new_cluster_has_a_leader_long_before_an_election_is_due(net: Net) {
    let election_min = Duration::from_secs(60);
    let election_max = Duration::from_secs(90);
    let cluster = TestCluster::with_nodes(net, ReplicaConfig { election_min, election_max, ..relaxed_config() }, 3).await;
    cluster.write("a").await;
    cluster.finish().await;
}

async fn accepted_proposals_reach_every_node_in_the_same_order(net: Net) {
    let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    cluster.write("a").await;
    cluster.write("b").await;
    let last = cluster.write("c").await;
    cluster.assert_all_applied(last, &["a", "b", "c"]).await;
    cluster.finish().await;
}

async fn proposals_made_in_order_enter_the_log_in_order(net: Net) {
    let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    let leader = cluster.leader().await;
    let payloads: Vec<Bytes> = (0..2_000u32).map(|number| number.to_string().into()).collect();
    let proposals: Vec<_> = payloads.iter().map(|payload| cluster.replica(leader).propose(payload.clone())).collect();

    let answers = wait_for("every proposal to commit", join_all(proposals)).await;
    let mut answers = answers.into_iter().map(Result::unwrap);
    let (first, _) = answers.next().unwrap();
    let mut last = first;
    for (number, (index, reply)) in answers.enumerate() {
        last = index;
        assert_eq!(index, first + 1 + number as u64);
        assert_eq!(reply, Reply::Accepted { revision: 2 + number as u64 });
    }
    for id in cluster.ids() {
        cluster.wait_applied(id, last).await;
        assert_eq!(cluster.memory(id).payloads(), payloads, "node {id}");
    }
    cluster.finish().await;
}

async fn a_follower_refuses_a_proposal_and_names_the_leader(net: Net) {
    let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    let leader = cluster.leader().await;
    let last = cluster.write("known").await;
    for follower in cluster.others(leader) {
        cluster.wait_applied(follower, last).await;
        let refused = cluster.replica(follower).propose(Bytes::from_static(b"x")).await.unwrap_err();
        assert_eq!(refused, ProposeError::NotLeader { leader: Some(leader) });
        let named = cluster.replica(follower).leader().unwrap();
        assert_eq!((named.id, named.member), (leader, Some(cluster.member(leader))));
    }
    cluster.finish().await;
}

async fn leadership_is_transferred_to_the_chosen_node(net: Net) {
    let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    cluster.write("before").await;
    let old = cluster.leader().await;
    let new = cluster.others(old)[0];
    cluster.replica(old).transfer_leader(new).await.unwrap();
    assert_eq!(cluster.leader_among(&[new]).await, new);
    cluster.write_at(new, "after").await;
    let term = cluster.replica(new).status().term;
    let late = cluster.replica(new).propose_in_term(term - 1, Bytes::from_static(b"late")).await;
    assert!(matches!(late, Err(ProposeError::NotLeader { .. })), "{late:?}");
    let (last, _) = cluster.replica(new).propose_in_term(term, Bytes::from_static(b"current")).await.unwrap();
    cluster.assert_all_applied(last, &["before", "after", "current"]).await;
    cluster.finish().await;
}

async fn another_node_leads_when_the_leader_is_gone(net: Net) {
    let mut cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    cluster.write("before").await;
    let old = cluster.leader().await;
    cluster.stop(old).await;
    let last = cluster.write("after").await;
    cluster.assert_all_applied(last, &["before", "after"]).await;

    cluster.start(old).await;
    cluster.assert_all_applied(last, &["before", "after"]).await;
    cluster.finish().await;
}

async fn an_empty_learner_catches_up_from_a_snapshot_and_then_votes(net: Net) {
    let mut cluster = TestCluster::with_nodes(net, ReplicaConfig { entries_kept: 0, ..relaxed_config() }, 3).await;
    cluster.write("a").await;
    let snapshot = cluster.write("b").await;
    let leader = cluster.leader().await;
    assert_eq!(cluster.replica(leader).trigger_snapshot().await.unwrap(), Some(snapshot));
    cluster.wait_status(leader, "the log to be purged", |status| status.purged == Some(snapshot)).await;

    cluster.start(4).await;
    cluster.replica(leader).add_learner(4, cluster.member(4)).await.unwrap();
    let last = cluster.write("c").await;
    cluster.assert_all_applied(last, &["a", "b", "c"]).await;
    assert_eq!(cluster.memory(4).installed.load(std::sync::atomic::Ordering::SeqCst), 1);

    cluster.replica(leader).promote(4).await.unwrap();
    assert!(cluster.replica(leader).members()[&4].voter);
    cluster.replica(leader).transfer_leader(4).await.unwrap();
    let last = cluster.write_at(4, "d").await;
    cluster.assert_all_applied(last, &["a", "b", "c", "d"]).await;
    cluster.finish().await;
}

async fn a_damaged_snapshot_is_discarded_and_sent_again(net: Net) {
    let mut cluster = TestCluster::with_nodes(net, ReplicaConfig { entries_kept: 0, ..relaxed_config() }, 1).await;
    let snapshot = cluster.write("a").await;
    cluster.replica(1).trigger_snapshot().await.unwrap();
    cluster.wait_status(1, "the log to be purged", |status| status.purged == Some(snapshot)).await;

    cluster.start(2).await;
    cluster.memory(2).damaged.store(2, std::sync::atomic::Ordering::SeqCst);
    cluster.replica(1).add_learner(2, cluster.member(2)).await.unwrap();
    let last = cluster.write("b").await;
    cluster.assert_all_applied(last, &["a", "b"]).await;
    assert_eq!(cluster.memory(2).damaged.load(std::sync::atomic::Ordering::SeqCst), 0);
    assert!(!cluster.memory(2).has_incoming_files());
    cluster.finish().await;
}

async fn a_removed_node_is_no_longer_a_member(net: Net) {
    let mut cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    let leader = cluster.leader().await;
    let [gone, stays] = cluster.others(leader)[..] else { panic!("three nodes") };
    cluster.stop(gone).await;
    cluster.replica(leader).remove(gone).await.unwrap();
    let voters: BTreeSet<u64> = cluster.replica(leader).members().into_keys().collect();
    assert_eq!(voters, BTreeSet::from([leader, stays]));
    assert_eq!(cluster.replica(leader).remove(gone).await, Err(MembershipError::NotMember(gone)));
    assert_eq!(
        cluster.replica(leader).add_learner(stays, cluster.member(stays)).await,
        Err(MembershipError::AlreadyMember(stays))
    );
    let last = cluster.write("without it").await;
    cluster.assert_all_applied(last, &["without it"]).await;
    cluster.finish().await;
}

async fn a_demoted_node_replicates_but_is_not_part_of_the_quorum(net: Net) {
    let config = ReplicaConfig { barrier_timeout: Duration::from_millis(500), ..relaxed_config() };
    let cluster = TestCluster::with_nodes(net, config, 3).await;
    let leader = cluster.leader().await;
    let [demoted, other] = cluster.others(leader)[..] else { panic!("three nodes") };
    cluster.replica(leader).demote(demoted).await.unwrap();
    assert_eq!(cluster.replica(leader).demote(demoted).await, Ok(()), "demoting a learner succeeds");
    assert!(!cluster.replica(leader).members()[&demoted].voter);
    assert_eq!(cluster.replica(leader).transfer_leader(demoted).await, Err(MembershipError::NotMember(demoted)));
    let mut role = cluster.replica(demoted).watch_role();
    wait_for("it to be a learner", role.wait_for(|role| matches!(role, Role::Learner { .. }))).await.unwrap();
    let last = cluster.write_at(leader, "to a learner").await;
    cluster.assert_all_applied(last, &["to a learner"]).await;

    // Two of the three nodes are connected, but only one of the two voters is among them.
    cluster.net.isolate(other, &[leader, demoted]);
    let refused = cluster.replica(leader).read_barrier().await;
    assert!(matches!(refused, Err(ReadError::NoQuorum(_))), "{refused:?}");
    cluster.net.heal();
    let leader = cluster.leader().await;
    cluster.replica(leader).promote(demoted).await.unwrap();
    assert!(cluster.replica(leader).members()[&demoted].voter);
    let last = cluster.write_at(leader, "to a voter").await;
    cluster.assert_all_applied(last, &["to a learner", "to a voter"]).await;
    cluster.finish().await;
}

async fn an_idle_follower_receives_new_entries_after_a_restart(net: Net) {
    let mut cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    let leader = cluster.leader().await;
    let [first, second] = cluster.others(leader)[..] else { panic!("three nodes") };
    let last = cluster.write_at(leader, "before").await;
    cluster.assert_all_applied(last, &["before"]).await;
    for follower in [first, second] {
        cluster.stop(follower).await;
        cluster.start(follower).await;
    }
    wait_for("the demotion", cluster.replica(leader).demote(second)).await.unwrap();
    let last = cluster.write_at(leader, "after").await;
    cluster.assert_all_applied(last, &["before", "after"]).await;
    cluster.finish().await;
}

async fn the_last_voter_cannot_be_demoted(net: Net) {
    let mut cluster = TestCluster::with_nodes(net, relaxed_config(), 1).await;
    cluster.start(2).await;
    cluster.replica(1).add_learner(2, cluster.member(2)).await.unwrap();
    let refused = cluster.replica(1).demote(1).await;
    assert!(matches!(refused, Err(MembershipError::Refused(_))), "{refused:?}");
    assert_eq!(cluster.replica(1).demote(9).await, Err(MembershipError::NotMember(9)));
    let last = cluster.write_at(1, "still").await;
    cluster.assert_all_applied(last, &["still"]).await;
    cluster.finish().await;
}

async fn a_follower_that_receives_nothing_does_not_raise_the_term(net: Net) {
    let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    let leader = cluster.leader().await;
    let term = cluster.replica(leader).status().term;
    let [deaf, hears] = cluster.others(leader)[..] else { panic!("three nodes") };
    cluster.net.cut_one_way(leader, deaf);

    // Many election timeouts. After each, the node that receives nothing requests votes, which no other node may grant.
    let duration = relaxed_config().election_max * 5;
    let until = tokio::time::Instant::now() + duration;
    let mut last = 0;
    while tokio::time::Instant::now() < until {
        last = cluster.write_at(leader, "meanwhile").await;
        cluster.wait_applied(hears, last).await;
    }
    assert_eq!(cluster.replica(leader).status().term, term);
    assert_eq!(cluster.leader_among(&[leader]).await, leader);

    cluster.net.heal();
    cluster.wait_applied(deaf, last).await;
    assert_eq!(cluster.replica(deaf).status().term, term);
    cluster.finish().await;
}

async fn a_proposal_to_an_isolated_leader_has_an_unknown_outcome_and_is_never_applied(net: Net) {
    let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    cluster.write("before").await;
    let old = cluster.leader().await;
    let others = cluster.others(old);
    cluster.net.isolate(old, &others);
    let lost = cluster.replica(old).propose(Bytes::from_static(b"lost"));

    let new = cluster.leader_among(&others).await;
    let last = cluster.write_at(new, "after").await;
    cluster.net.heal();
    let outcome = wait_for("the old leader to give up", lost).await;
    assert!(matches!(outcome, Err(ProposeError::Unknown(_))), "{outcome:?}");
    cluster.assert_all_applied(last, &["before", "after"]).await;
    cluster.finish().await;
}

async fn an_uncommitted_membership_change_is_not_reported_as_committed(net: Net) {
    let mut cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    cluster.write("before").await;
    let old = cluster.leader().await;
    let others = cluster.others(old);
    cluster.start(4).await;
    cluster.net.isolate(old, &others);
    let replica = cluster.replica(old).clone();
    let member = cluster.member(4);
    let adding = tokio::spawn(async move { replica.add_learner(4, member).await });
    wait_for("the leader to have it in its log", async {
        while !cluster.replica(old).members().contains_key(&4) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
    assert_eq!(cluster.replica(old).committed_members(), None, "another leader may roll the change back");

    let new = cluster.leader_among(&others).await;
    let last = cluster.write_at(new, "after").await;
    cluster.net.heal();
    for id in cluster.ids().into_iter().filter(|id| *id != 4) {
        cluster.wait_applied(id, last).await;
        wait_for("the change to be rolled back", async {
            while cluster.replica(id).committed_members().is_none_or(|agreed| agreed.contains_key(&4)) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        })
        .await;
    }
    assert!(wait_for("the old leader to give up", adding).await.unwrap().is_err());
    cluster.finish().await;
}

async fn a_commit_notice_is_accepted_only_from_the_leader(net: Net) {
    let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    let leader = cluster.leader().await;
    let others = cluster.others(leader);
    let first = cluster.write_at(leader, "a").await;
    cluster.wait_applied(others[0], first).await;
    cluster.net.isolate(others[0], &[leader, others[1]]);
    let last = cluster.write_at(leader, "b").await;

    let isolated = cluster.replica(others[0]);
    let notice = cluster.replica(leader).commit_notice();
    isolated.apply_commit_notice(others[1], &notice);
    isolated.apply_commit_notice(leader, b"no news");
    assert!(isolated.status().cluster_committed < Some(last));
    isolated.apply_commit_notice(leader, &notice);
    cluster.wait_status(others[0], "the node to hear of it", |status| status.cluster_committed == Some(last)).await;
    assert_eq!(isolated.applied_index(), Some(first), "it does not have the entry yet");
    cluster.net.heal();
    cluster.assert_all_applied(last, &["a", "b"]).await;
    cluster.finish().await;
}

async fn a_read_barrier_needs_the_leader_and_its_quorum(net: Net) {
    let config = ReplicaConfig { barrier_timeout: Duration::from_millis(500), ..relaxed_config() };
    let cluster = TestCluster::with_nodes(net, config, 3).await;
    let leader = cluster.leader().await;
    let written = cluster.write("a").await;
    let read = cluster.replica(leader).read_barrier().await.unwrap();
    assert!(read >= written && cluster.replica(leader).applied_index() >= Some(read));

    let others = cluster.others(leader);
    cluster.wait_applied(others[0], written).await;
    let refused = cluster.replica(others[0]).read_barrier().await;
    assert_eq!(refused, Err(ReadError::NotLeader { leader: Some(leader) }));

    cluster.net.isolate(leader, &others);
    let refused = cluster.replica(leader).read_barrier().await;
    assert!(matches!(refused, Err(ReadError::NoQuorum(_))), "{refused:?}");
    cluster.finish().await;
}

async fn the_largest_payload_is_replicated_and_a_larger_one_is_refused(net: Net) {
    let cluster = TestCluster::with_nodes(net, relaxed_config(), 3).await;
    let leader = cluster.leader().await;
    let largest = Bytes::from(vec![7; raft::PAYLOAD_BYTES_MAX]);
    let (last, _) = wait_for("it to commit", cluster.replica(leader).propose(largest.clone())).await.unwrap();
    for id in cluster.ids() {
        cluster.wait_applied(id, last).await;
        assert!(cluster.memory(id).payloads() == [largest.clone()], "node {id}");
    }
    let too_large = Bytes::from(vec![7; raft::PAYLOAD_BYTES_MAX + 1]);
    let refused = cluster.replica(leader).propose(too_large).await.unwrap_err();
    assert_eq!(refused, ProposeError::TooLarge { bytes: raft::PAYLOAD_BYTES_MAX + 1 });
    cluster.write("after").await;
    cluster.finish().await;
}
