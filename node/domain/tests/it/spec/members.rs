//! Cluster membership: the leader reports it, and changes are recorded in the journal.
//!
//! A feature *level* is the cluster version: the newest record formats that all members understand.

use super::*;
use crate::golden::assert_golden;
use node_domain::command::SystemCommand;
use node_domain::members::{Build, MembersEvent, MembersSystemCommand, NodeName, Placement, READ_NODE_IDS};
use node_domain::migration::LEVEL_MIN;
use node_domain::operation::{NEWEST_LEVEL, Operation};
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};

fn system_command(command: MembersSystemCommand) -> Request {
    Box::new(move |_| Command::System(Box::new(SystemCommand::Members(command))))
}

fn placement(zone: &str, voter: bool) -> Placement {
    Placement { zone: zone.into(), voter }
}

pub(crate) fn report_members(members: &[(u64, &str, bool)]) -> Request {
    let members = members.iter().map(|(node, zone, voter)| (*node, placement(zone, *voter))).collect();
    system_command(MembersSystemCommand::See { members })
}

pub(crate) fn announce(node: u64, level: u32) -> Request {
    system_command(MembersSystemCommand::Announce { node, build: Build { level, version: "1.2.3".into() } })
}

pub(crate) fn mark_standbys(nodes: &[u64], is_marked: bool) -> Request {
    system_command(MembersSystemCommand::MarkStandbys { nodes: nodes.to_vec(), is_marked })
}

/// `request` in a cluster whose node 2 is a standby.
pub(crate) fn with_standby(request: Request) -> Request {
    Box::new(move |world| {
        world.establish_all([report_members(&[(1, "a", true), (2, "b", false)]), mark_standbys(&[2], true)]);
        request(world)
    })
}

/// Asks for the automatic promotion of `node` in a cluster whose node 2 is a learner.
pub(crate) fn auto_promote(node: u64) -> Request {
    Box::new(move |world| {
        world.establish_all([report_members(&[(1, "a", true), (2, "b", false)])]);
        system_command(MembersSystemCommand::AutoPromote { node })(world)
    })
}

fn add(node: u64) -> Request {
    Box::new(move |_| Command::Cluster { operation: Operation::ClusterAddLearner, node })
}

#[test]
fn membership_changes_are_journalled() {
    let outcome = given([]).when("nobody", report_members(&[(1, "a", true), (2, "b", true)])).by("holdfast");
    let world = outcome.then_records(["member.seen - node-1 done", "member.seen - node-2 done"]).then_is_done();
    let outcome = world.when("nobody", report_members(&[(1, "a", true), (2, "b", false), (3, "c", true)]));
    let world = outcome.then_records(["member.seen - node-2 done", "member.seen - node-3 done"]).then_is_done();
    let outcome = world.when("nobody", report_members(&[(1, "a", true), (3, "c", true)]));
    let world = outcome.then_records(["member.left - node-2 done"]).then_is_done();
    let members = world.state.members();
    assert_eq!(members.members().map(|(node, _)| node).collect::<Vec<_>>(), [1, 3]);
    assert!(members.has_left(2) && !members.has_left(3));
    assert!(
        members.matches(&[(1, placement("a", true)), (3, placement("c", true))])
            && !members.matches(&[(1, placement("a", true))])
    );
    world.when("nobody", report_members(&[])).then_refuses("a cluster has 1 to 64 members");
}

#[test]
fn the_number_of_a_node_that_left_is_never_used_again() {
    let world = given([]).when("nobody", report_members(&[(1, "a", true), (2, "b", true)])).then_is_done();
    let world = world.when("nobody", report_members(&[(1, "a", true)])).then_is_done();
    let outcome = world.when("root", add(2));
    let outcome = outcome.then_refuses("node 2 was removed from the cluster, and node ids cannot be reused; 3 is free");
    outcome.when("root", add(3)).then_is_done();
}

#[test]
fn read_nodes_are_limited_and_leave_nothing_in_the_state() {
    let first = READ_NODE_IDS.start;
    let members: Vec<_> = [(1, "a", true)].into_iter().chain((first..first + 32).map(|node| (node, "", false))).collect();
    let world = given([]).when("root", add(first)).then_is_done();
    let world = world.when("nobody", report_members(&members)).then_is_done();
    assert_eq!(world.state.members().next_id(), 2);
    assert!(!world.state.members().is_excluded(first));
    let world = world.when("root", add(first + 32)).then_refuses("a cluster can have at most 32 read nodes");

    let world = world.when("nobody", report_members(&members[..1])).then_is_done();
    assert!(world.state.members().is_excluded(first) && !world.state.members().has_left(first));
}

#[test]
fn the_feature_level_rises_when_all_members_support_it_and_never_falls() {
    let world = given_at(LEVEL_MIN, []).when("nobody", announce(1, NEWEST_LEVEL)).then_is_done();
    assert_eq!(world.state.members().level(), LEVEL_MIN, "no members are known yet");
    let world = world.when("nobody", report_members(&[(1, "a", true), (2, "b", false)])).then_is_done();
    assert_eq!(world.state.members().level(), LEVEL_MIN, "node 2 has not announced its level");
    let world = world.when("nobody", announce(2, LEVEL_MIN)).then_is_done();
    assert_eq!(world.state.members().level(), LEVEL_MIN, "a learner counts too");
    let raised = format!("level.raised - features v{NEWEST_LEVEL} done");
    world.clone().when("nobody", announce(2, NEWEST_LEVEL)).then_records(["member.announced - node-2 done", &raised]);
    let outcome = world.when("nobody", report_members(&[(1, "a", true)])).then_records(["member.left - node-2 done", &raised]);
    assert_eq!(outcome.world.state.members().level(), NEWEST_LEVEL, "the member with the lower level has left");
    let refusal = format!("node 4 understands features up to level {LEVEL_MIN}, the cluster uses {NEWEST_LEVEL}");
    outcome.when("nobody", announce(4, LEVEL_MIN)).then_refuses(&refusal);
}

#[test]
fn a_marked_member_is_a_standby_while_it_has_no_vote() {
    let world = given([]).when("nobody", report_members(&[(1, "a", true), (2, "b", false)])).then_is_done();
    let outcome = world.when("nobody", mark_standbys(&[1, 2], true));
    let world = outcome.then_records(["standby.marked - node-1 done", "standby.marked - node-2 done"]).then_is_done();
    assert_eq!(world.state.members().standbys().collect::<Vec<_>>(), [2]);
    let world = world.when("nobody", report_members(&[(1, "a", false), (2, "b", true)])).then_is_done();
    assert_eq!(world.state.members().standbys().collect::<Vec<_>>(), [1]);
    let world = world.when("nobody", report_members(&[(2, "b", true)])).then_is_done();
    assert!(!world.state.members().is_marked_standby(1));
    world.when("nobody", mark_standbys(&[1], true)).then_refuses("only a member that is not a read node can be a standby");
}

#[test]
fn a_standby_holds_back_the_next_feature_level() {
    let world = given_at(LEVEL_MIN, []).when("nobody", with_standby(announce(2, LEVEL_MIN))).then_is_done();
    let world = world.when("nobody", announce(1, NEWEST_LEVEL)).then_is_done();
    assert_eq!(world.state.members().level(), LEVEL_MIN);
}

#[test]
fn a_learner_awaits_its_vote_from_its_start_until_it_votes_leaves_or_becomes_a_standby() {
    for end in [report_members(&[(1, "a", true), (2, "b", true)]), report_members(&[(1, "a", true)]), mark_standbys(&[2], true)] {
        let world = given([]).when("nobody", auto_promote(2)).then_is_done();
        assert_eq!(world.state.members().awaiting_vote().count(), 0);
        let world = world.when("nobody", announce(2, NEWEST_LEVEL)).then_is_done();
        assert_eq!(world.state.members().awaiting_vote().collect::<Vec<_>>(), [2]);
        let world = world.when("nobody", end).then_is_done();
        assert_eq!(world.state.members().awaiting_vote().count(), 0);
    }
}

#[test]
fn automatic_promotion_needs_a_learner() {
    for node in [1, 3] {
        assert!(given([]).when("nobody", auto_promote(node)).answer.is_err(), "node {node}");
    }
}

/// Names every variant, so that a new one does not compile until it is added here.
fn name(event: &MembersEvent) -> &'static str {
    match event {
        MembersEvent::MemberSeen { .. } => "MemberSeen",
        MembersEvent::MemberLeft { .. } => "MemberLeft",
        MembersEvent::MemberAnnounced { .. } => "MemberAnnounced",
        MembersEvent::LevelRaised { .. } => "LevelRaised",
        MembersEvent::StandbyMarked { .. } => "StandbyMarked",
        MembersEvent::StandbyUnmarked { .. } => "StandbyUnmarked",
        MembersEvent::AutoPromotionRequested { .. } => "AutoPromotionRequested",
    }
}

#[test]
fn the_bytes_of_every_event_of_members_never_drift() {
    let examples = [
        MembersEvent::MemberSeen { node: NodeName::from_id(3), seat: placement("zone-c", true) },
        MembersEvent::MemberLeft { node: NodeName::from_id(3) },
        MembersEvent::MemberAnnounced { node: NodeName::from_id(3), build: Build { level: 2, version: "1.2.3".into() } },
        MembersEvent::LevelRaised { level: 2 },
        MembersEvent::StandbyMarked { node: NodeName::from_id(3) },
        MembersEvent::StandbyUnmarked { node: NodeName::from_id(3) },
        MembersEvent::AutoPromotionRequested { node: NodeName::from_id(3) },
    ];
    let line = |event: MembersEvent| {
        let named = name(&event).to_owned();
        let event = Event::Members(event);
        let bytes = codec::encode(Kind::Event, &event);
        assert_eq!(codec::decode::<Event>(Kind::Event, &bytes).unwrap(), event, "{named} reads back");
        assert!(bytes.len() <= event.size_hint(), "{named}");
        (named, crate::golden::hex(&bytes))
    };
    assert_golden("members_events", &examples.into_iter().map(line).collect::<Vec<_>>());
}

#[test]
fn the_permission_of_read_nodes_only_joins_and_leaves() {
    use node_domain::operation::Operation as O;
    use node_domain::recovery::RecoveryCommand;
    let world = given([
        granted("new", "cluster", "read-nodes"),
        granted("old", "cluster", "node-*"),
        granted("barred", "cluster", "read-nodes"),
        denied("barred", "cluster", "node-*"),
    ]);
    let is_permitted =
        |who, command: Command| !world.clone().when(who, Box::new(|_| command)).answer.is_err_and(|why| why.is_denial());
    for operation in (0..1000).filter_map(O::from_number).filter(|operation| operation.is_cluster_request()) {
        for node in [7, READ_NODE_IDS.start] {
            let is_needed =
                operation == O::ClusterStatus || (node != 7 && matches!(operation, O::ClusterAddLearner | O::ClusterRemove));
            let answers = ["new", "old", "barred"].map(|who| is_permitted(who, Command::Cluster { operation, node }));
            assert_eq!(answers, [is_needed, true, false], "{operation:?} of node {node}");
        }
    }
    let save = RecoveryCommand::Ask { operation: O::SnapshotSave, subject: "read-nodes".into() };
    assert!(!is_permitted("new", Command::Recovery(Box::new(save))));
}
