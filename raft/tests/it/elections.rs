//! Elections on networks that are slow, or that have just come back.

use std::{sync::Arc, time::Duration};

use openraft::{
    RaftNetworkFactory, RaftNetworkV2, Vote,
    network::RPCOption,
    raft::{AppendEntriesRequest, VoteRequest},
};
use raft::{
    Epoch, ReadError, ReplicaConfig, TypeConfig,
    transport::grpc::{GrpcTransport, PeerChannels, PeerTls, PeerTrust},
};

use crate::support::{
    cluster::{Net, World, patient},
    proxy::Links,
    soon,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_are_far_apart_elect_a_leader_and_the_next_one() {
    // A vote has 300 ms. Over a connection that has to be made first, it takes three round trips of 120 ms.
    let config = ReplicaConfig {
        heartbeat: Duration::from_millis(250),
        election_min: Duration::from_millis(400),
        election_max: Duration::from_millis(1_200),
        ..patient()
    };
    let links = Links::with_delay(Duration::from_millis(60));
    let mut world = World::cluster(Net::grpc_over(links), config, 3).await;
    world.write("before").await;
    let leader = world.leader().await;
    world.stop(leader).await;
    let last = world.write("after").await;
    world.all_hold(last, &["before", "after"]).await;
    world.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_network_that_has_healed_has_a_leader_again_though_all_its_connections_are_dead() {
    let config = ReplicaConfig { barrier_timeout: Duration::from_millis(500), ..patient() };
    let world = World::cluster(Net::grpc(), config, 3).await;
    world.write("before").await;
    let leader = world.leader().await;
    for id in world.ids() {
        world.net.isolate(id, &world.others(id));
    }
    let refused = world.replica(leader).read_barrier().await;
    assert!(matches!(refused, Err(ReadError::NoQuorum(_))), "{refused:?}");

    let Net::Grpc { links, .. } = &world.net else { unreachable!() };
    links.lose_connections();
    links.heal();
    let last = world.write("after").await;
    world.all_hold(last, &["before", "after"]).await;
    world.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn votes_share_a_connection_until_it_is_dead() {
    let mut world = World::empty(Net::grpc(), patient());
    world.start(1).await;
    let Net::Grpc { links, .. } = &world.net else { unreachable!() };
    let mut transport = transport_of(2, &world);
    // openraft makes a link for each vote.
    let mut is_granted = async |term: u64, time: Duration| {
        let mut link = transport.new_client(1, &world.member(1)).await;
        let request: VoteRequest<TypeConfig> = VoteRequest::new(Vote::new(term, 2), None);
        soon("an answer", link.vote(request, RPCOption::new(time))).await.unwrap().vote_granted
    };
    let long = Duration::from_secs(20);
    assert!(is_granted(1, long).await && is_granted(2, long).await);
    assert_eq!(links.dials(), 1);

    links.lose_connections();
    // Too short for the dead connection to be noticed first.
    assert!(is_granted(3, Duration::from_secs(2)).await);
    assert!(is_granted(4, long).await);
    assert_eq!(links.dials(), 2);
    world.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_leadership_transfer_gets_a_vote_during_the_lease_of_the_leader() {
    let mut world = World::empty(Net::grpc(), ReplicaConfig { election_max: Duration::from_secs(90), ..patient() });
    world.start(1).await;
    let option = || RPCOption::new(Duration::from_secs(20));
    let vote = Vote::new_committed(1, 3);
    let mut leader = transport_of(3, &world).new_client(1, &world.member(1)).await;
    let heartbeat = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
    assert_eq!(leader.append_entries(heartbeat, option()).await.unwrap(), Ok(None));

    let mut candidate = transport_of(2, &world).new_client(1, &world.member(1)).await;
    let request: VoteRequest<TypeConfig> = VoteRequest::new(Vote::new(2, 2), None);
    assert!(!candidate.vote(request.clone(), option()).await.unwrap().vote_granted);
    let transfer = VoteRequest { leadership_transfer_from: Some(vote), ..request };
    assert!(candidate.vote(transfer, option()).await.unwrap().vote_granted);
    world.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_can_change_the_membership_as_soon_as_it_is_elected() {
    // The delay keeps the new leader's first entry uncommitted for a moment.
    let config = ReplicaConfig { heartbeat: Duration::from_millis(250), ..patient() };
    let world = World::cluster(Net::grpc_over(Links::with_delay(Duration::from_millis(20))), config, 3).await;
    let last = world.write("before").await;
    world.all_hold(last, &["before"]).await;
    let old = world.leader().await;
    let new = world.replica(world.others(old)[0]);
    let demote = async {
        soon("the new leader", new.watch_role().wait_for(raft::Role::is_leader)).await.unwrap();
        new.demote(old).await
    };
    assert_eq!(tokio::join!(world.replica(old).transfer_leader(new.id()), demote), (Ok(()), Ok(())));
    world.finish().await;
}

fn transport_of(id: u64, world: &World) -> GrpcTransport {
    let Net::Grpc { authority, links, .. } = &world.net else { unreachable!() };
    let trust = PeerTrust::certificates_only(Arc::new(PeerTls::new(id, &authority.credentials(id)).unwrap()));
    GrpcTransport::new(PeerChannels::new(trust, Arc::new(links.dial_from(id))), Epoch::default())
}
