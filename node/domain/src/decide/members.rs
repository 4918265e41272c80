//! What a report about members leads to.

use super::areas::posture;
use super::{Answer, Context, Decided};
use crate::event::Event;
use crate::limits;
use crate::members::{Build, MembersEvent, MembersUpkeep, NodeName, Seat};
use crate::operation::Operation;
use crate::record::At;
use crate::rejection::Rejection;
use crate::state::State;

/// What the leader sees and what a node says of itself is taken as it is; the state keeps what is new in it.
pub(crate) fn upkeep(state: &State, context: &Context, command: &MembersUpkeep) -> Decided {
    let mut supposed = state.members.clone();
    let at = At { seq: state.revision(), stamp: context.stamp, actor: None, level: state.members.level };
    let mut events = match command {
        MembersUpkeep::See { members } => seen(state, members)?,
        MembersUpkeep::MarkStandbys { nodes, is_marked } => standby_marks(state, nodes, *is_marked)?,
        MembersUpkeep::AutoPromote { node } => {
            state.check_level(Operation::MemberAutoPromote)?;
            vec![MembersEvent::AutoPromotionRequested { node: NodeName::of(*node) }]
        }
        MembersUpkeep::Announce { node, build } => {
            let version = limits::cut(build.version.clone(), limits::NAME_BYTES_MAX);
            let build = Build { level: build.level, version };
            if build.level < state.members.level {
                let (level, needed) = (build.level, state.members.level);
                return Err(Rejection::invalid(format!(
                    "node {node} understands features up to level {level}, the cluster uses {needed}"
                )));
            }
            vec![MembersEvent::MemberAnnounced { node: NodeName::of(*node), build }]
        }
    };
    events.iter().try_for_each(|event| supposed.fold(event, &at)).map_err(Rejection::invalid)?;
    let common = supposed.common_level().filter(|level| *level > state.members.level);
    let raised = common.map(|common| posture::next_level(state, common));
    events.extend(raised.map(|level| MembersEvent::LevelRaised { level }));
    if events.is_empty() {
        let event = Event::Observed { operation: Operation::MemberSeen, environment: None, subject: "members".to_owned() };
        return Ok((vec![event], Answer::Done));
    }
    let reached = raised.filter(|_| raised == common);
    let upgraded = posture::pending_upgrade(state).or_else(|| posture::on_level_raised(state, context.stamp, reached?));
    Ok((events.into_iter().map(Event::Members).chain(upgraded).collect(), Answer::Done))
}

/// What is different from what the state has.
fn seen(state: &State, members: &[(u64, Seat)]) -> Result<Vec<MembersEvent>, Rejection> {
    if members.is_empty() || members.len() > limits::MEMBERS_MAX {
        return Err(Rejection::invalid(format!("a cluster has 1 to {} members", limits::MEMBERS_MAX)));
    }
    let known = &state.members.members;
    let new = members.iter().filter(|(node, seat)| known.get(node).is_none_or(|member| member.seat != *seat));
    let new = new.map(|(node, seat)| {
        let zone = limits::cut(seat.zone.clone(), limits::NAME_BYTES_MAX);
        MembersEvent::MemberSeen { node: NodeName::of(*node), seat: Seat { zone, voter: seat.voter } }
    });
    let gone = known.keys().filter(|node| !members.iter().any(|(seen, _)| seen == *node));
    Ok(new.chain(gone.map(|node| MembersEvent::MemberLeft { node: NodeName::of(*node) })).collect())
}

fn standby_marks(state: &State, nodes: &[u64], is_marked: bool) -> Result<Vec<MembersEvent>, Rejection> {
    state.check_level(Operation::StandbyMarked)?;
    let changed = nodes.iter().copied().filter(|node| state.members.is_marked_standby(*node) != is_marked);
    let event = |node| if is_marked { MembersEvent::StandbyMarked { node } } else { MembersEvent::StandbyUnmarked { node } };
    Ok(changed.map(NodeName::of).map(event).collect())
}
