//! Elections on networks that are slow, or that have just come back.

use std::{sync::Arc, time::Duration};

use openraft::{
    RaftNetworkFactory, RaftNetworkV2, Vote,
    network::RPCOption,
    raft::{AppendEntriesRequest, VoteRequest},
};
use raft::{
    Epoch, ReadError, ReplicaConfig, TypeConfig,
    transport::grpc::{GrpcTransport, PeerChannels, PeerTls},
};

use crate::support::{
    cluster::{Net, TestCluster, relaxed_config},
    proxy::Links,
    trust::trust_certificates,
    wait_for,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_are_far_apart_elect_a_leader_and_the_next_one() {
    // A vote request times out after 300 ms. On a new connection, it takes three round trips of 120 ms.
    let config = ReplicaConfig {
        heartbeat: Duration::from_millis(250),
        election_min: Duration::from_millis(400),
        election_max: Duration::from_millis(1_200),
        ..relaxed_config()
    };
    let links = Links::with_delay(Duration::from_millis(60));
    let mut cluster = TestCluster::with_nodes(Net::grpc_over(links), config, 3).await;
    cluster.write("before").await;
    let leader = cluster.leader().await;
    cluster.stop(leader).await;
    let last = cluster.write("after").await;
    cluster.assert_all_applied(last, &["before", "after"]).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_that_follows_the_leadership_is_applied_once() {
    let cluster = TestCluster::with_nodes(Net::channel(), relaxed_config(), 3).await;
    let follower = cluster.others(cluster.leader().await)[0];
    cluster.write_starting_at(follower, "refused at first").await;

    let old = cluster.leader().await;
    cluster.net.isolate(old, &cluster.others(old));
    let replace_leader = async {
        cluster.leader_among(&cluster.others(old)).await;
        cluster.net.heal();
    };
    let (last, ()) = tokio::join!(cluster.write_starting_at(old, "overwritten at first"), replace_leader);
    cluster.assert_all_applied(last, &["refused at first", "overwritten at first"]).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_network_that_has_healed_has_a_leader_again_though_all_its_connections_are_dead() {
    let config = ReplicaConfig { barrier_timeout: Duration::from_millis(500), ..relaxed_config() };
    let cluster = TestCluster::with_nodes(Net::grpc(), config, 3).await;
    cluster.write("before").await;
    let leader = cluster.leader().await;
    for id in cluster.ids() {
        cluster.net.isolate(id, &cluster.others(id));
    }
    let refused = cluster.replica(leader).read_barrier().await;
    assert!(matches!(refused, Err(ReadError::NoQuorum(_))), "{refused:?}");

    let Net::Grpc { links, .. } = &cluster.net else { unreachable!() };
    links.lose_connections();
    links.heal();
    let last = cluster.write("after").await;
    cluster.assert_all_applied(last, &["before", "after"]).await;
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn votes_share_a_connection_until_it_is_dead() {
    let mut cluster = TestCluster::empty(Net::grpc(), relaxed_config());
    cluster.start(1).await;
    let Net::Grpc { links, .. } = &cluster.net else { unreachable!() };
    let mut transport = transport_of(2, &cluster);
    // openraft makes a link for each vote.
    let mut is_granted = async |term: u64, time: Duration| {
        let mut link = transport.new_client(1, &cluster.member(1)).await;
        let request: VoteRequest<TypeConfig> = VoteRequest::new(Vote::new(term, 2), None);
        wait_for("an answer", link.vote(request, RPCOption::new(time))).await.unwrap().vote_granted
    };
    let long = Duration::from_secs(20);
    assert!(is_granted(1, long).await && is_granted(2, long).await);
    assert_eq!(links.dials(), 1);

    links.lose_connections();
    // Too short for the dead connection to be noticed first.
    assert!(is_granted(3, Duration::from_secs(2)).await);
    assert!(is_granted(4, long).await);
    assert_eq!(links.dials(), 2);
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_leadership_transfer_gets_a_vote_during_the_lease_of_the_leader() {
    let mut cluster =
        TestCluster::empty(Net::grpc(), ReplicaConfig { election_max: Duration::from_secs(90), ..relaxed_config() });
    cluster.start(1).await;
    let option = || RPCOption::new(Duration::from_secs(20));
    let vote = Vote::new_committed(1, 3);
    let mut leader = transport_of(3, &cluster).new_client(1, &cluster.member(1)).await;
    let heartbeat = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
    assert_eq!(leader.append_entries(heartbeat, option()).await.unwrap(), Ok(None));

    let mut candidate = transport_of(2, &cluster).new_client(1, &cluster.member(1)).await;
    let request: VoteRequest<TypeConfig> = VoteRequest::new(Vote::new(2, 2), None);
    assert!(!candidate.vote(request.clone(), option()).await.unwrap().vote_granted);
    let transfer = VoteRequest { leadership_transfer_from: Some(vote), ..request };
    assert!(candidate.vote(transfer, option()).await.unwrap().vote_granted);
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_new_campaign_of_the_former_leader_ends_the_lease_that_a_restarted_node_assumes() {
    let mut cluster = TestCluster::empty(Net::grpc(), config_without_timeouts());
    cluster.start(1).await;
    let option = || RPCOption::new(Duration::from_secs(20));
    let is_granted = async |cluster: &TestCluster, term: u64, candidate: u64| {
        let mut link = transport_of(candidate, cluster).new_client(1, &cluster.member(1)).await;
        let request: VoteRequest<TypeConfig> = VoteRequest::new(Vote::new(term, candidate), None);
        link.pre_vote(request, option()).await.unwrap().vote_granted
    };
    let vote = Vote::new_committed(1, 3);
    let heartbeat = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
    let mut leader = transport_of(3, &cluster).new_client(1, &cluster.member(1)).await;
    assert_eq!(leader.append_entries(heartbeat, option()).await.unwrap(), Ok(None));
    drop(leader);
    assert!(!is_granted(&cluster, 2, 3).await, "the leader has renewed this lease");

    cluster.stop(1).await;
    cluster.start(1).await;
    assert!(!is_granted(&cluster, 1, 3).await, "this request is older than the leadership");
    assert!(!is_granted(&cluster, 2, 2).await, "the leader may be alive");
    assert!(is_granted(&cluster, 2, 3).await);
    assert!(is_granted(&cluster, 2, 2).await, "another node can win if the former leader's log is behind");
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restarted_cluster_elects_at_once_but_a_restarted_leader_does_not_depose_its_successor() {
    let mut cluster = TestCluster::with_nodes(Net::channel(), config_without_timeouts(), 3).await;
    let last = cluster.write("before").await;
    cluster.assert_all_applied(last, &["before"]).await;
    for id in 1..=3 {
        cluster.stop(id).await;
    }
    for id in 1..=3 {
        cluster.start(id).await;
    }
    cluster.replica(1).start_election().await;
    let last = cluster.write("after").await;
    cluster.assert_all_applied(last, &["before", "after"]).await;

    // Node 1 does not learn that its transfer succeeded, so it restarts as the former leader.
    cluster.net.cut_one_way(2, 1);
    cluster.net.cut_one_way(3, 1);
    let first = cluster.replica(1).clone();
    tokio::select! {
        result = first.transfer_leader(2) => panic!("node 1 heard of its successor: {result:?}"),
        _ = cluster.leader_among(&[2]) => {}
    }
    drop(first);
    cluster.stop(1).await;
    cluster.net.heal();
    cluster.net.cut_one_way(2, 1);
    cluster.start(1).await;
    let term = cluster.replica(2).status().term;
    cluster.replica(1).start_election().await;
    cluster.wait_status(1, "the refusal of its pre-vote", |status| status.term >= term).await;
    cluster.net.heal();
    let last = cluster.write_at(2, "last").await;
    cluster.assert_all_applied(last, &["before", "after", "last"]).await;
    assert_eq!(cluster.replica(2).status().term, term);
    cluster.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_can_change_the_membership_as_soon_as_it_is_elected() {
    // The delay keeps the new leader's first entry uncommitted for a moment.
    let config = ReplicaConfig { heartbeat: Duration::from_millis(250), ..relaxed_config() };
    let cluster = TestCluster::with_nodes(Net::grpc_over(Links::with_delay(Duration::from_millis(20))), config, 3).await;
    let last = cluster.write("before").await;
    cluster.assert_all_applied(last, &["before"]).await;
    let old = cluster.leader().await;
    let new = cluster.replica(cluster.others(old)[0]);
    let demote = async {
        wait_for("the new leader", new.watch_role().wait_for(raft::Role::is_leader)).await.unwrap();
        new.demote(old).await
    };
    assert_eq!(tokio::join!(cluster.replica(old).transfer_leader(new.id()), demote), (Ok(()), Ok(())));
    cluster.finish().await;
}

/// No lease expires and no election starts by itself while a test runs.
fn config_without_timeouts() -> ReplicaConfig {
    ReplicaConfig { election_min: Duration::from_secs(600), election_max: Duration::from_secs(1_200), ..relaxed_config() }
}

fn transport_of(id: u64, cluster: &TestCluster) -> GrpcTransport {
    let Net::Grpc { authority, links, .. } = &cluster.net else { unreachable!() };
    let trust = trust_certificates(Arc::new(PeerTls::new(id, &authority.credentials(id)).unwrap()));
    GrpcTransport::new(PeerChannels::new(trust, Arc::new(links.dial_from(id))), Epoch::default())
}
