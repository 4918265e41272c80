//! Decides reports about cluster members, and raises the feature level.

use super::{CommandReply, Context, DecideResult};
use crate::event::Event;
use crate::limits;
use crate::members::{Build, MembersEvent, MembersSystemCommand, NodeName, Placement};
use crate::migration::start_at_level;
use crate::operation::Operation;
use crate::record::RecordContext;
use crate::rejection::Rejection;
use crate::state::State;

/// Records membership as the leader and nodes report it, and raises the feature level once all members support a higher one.
pub(crate) fn system_command(state: &State, context: &Context, command: &MembersSystemCommand) -> DecideResult {
    let mut projected = state.members().clone();
    let record_ctx = RecordContext { seq: state.revision(), stamp: context.stamp, actor: None, level: state.members.level };
    let events = match command {
        MembersSystemCommand::See { members } => membership_changes(state, members)?,
        MembersSystemCommand::MarkStandbys { nodes, is_marked } => standby_marks(state, nodes, *is_marked),
        MembersSystemCommand::AutoPromote { node } => {
            vec![MembersEvent::AutoPromotionRequested { node: NodeName::from_id(*node) }]
        }
        MembersSystemCommand::Announce { node, build } => {
            let version = limits::truncate(build.version.clone(), limits::NAME_BYTES_MAX);
            let build = Build { level: build.level, version };
            if build.level < state.members.level {
                let level = build.level;
                let needed = state.members.level;
                return Err(Rejection::invalid(format!(
                    "node {node} understands features up to level {level}, the cluster uses {needed}"
                )));
            }
            vec![MembersEvent::MemberAnnounced { node: NodeName::from_id(*node), build }]
        }
    };
    events.iter().try_for_each(|event| projected.fold(event, &record_ctx)).map_err(Rejection::invalid)?;
    let raised = projected.common_level().into_iter().flat_map(|common| start_at_level(state, common));
    let events: Vec<_> = events.into_iter().map(Event::Members).chain(raised).collect();
    if events.is_empty() {
        let event = Event::Observed { operation: Operation::MemberSeen, environment: None, subject: "members".to_owned() };
        return Ok((vec![event], CommandReply::Done));
    }
    Ok((events, CommandReply::Done))
}

/// The events for the differences between `members` and the stored membership.
fn membership_changes(state: &State, members: &[(u64, Placement)]) -> Result<Vec<MembersEvent>, Rejection> {
    if members.is_empty() || members.len() > limits::MEMBERS_MAX {
        return Err(Rejection::invalid(format!("a cluster has 1 to {} members", limits::MEMBERS_MAX)));
    }
    let stored = &state.members.members;
    let new = members.iter().filter(|(node, placement)| stored.get(node).is_none_or(|member| member.placement != *placement));
    let new = new.map(|(node, placement)| {
        let zone = limits::truncate(placement.zone.clone(), limits::NAME_BYTES_MAX);
        MembersEvent::MemberSeen { node: NodeName::from_id(*node), seat: Placement { zone, voter: placement.voter } }
    });
    let removed = stored.keys().filter(|node| !members.iter().any(|(seen, _)| seen == *node));
    Ok(new.chain(removed.map(|node| MembersEvent::MemberLeft { node: NodeName::from_id(*node) })).collect())
}

fn standby_marks(state: &State, nodes: &[u64], is_marked: bool) -> Vec<MembersEvent> {
    let changed = nodes.iter().copied().filter(|node| state.members.is_marked_standby(*node) != is_marked);
    let event = |node| if is_marked { MembersEvent::StandbyMarked { node } } else { MembersEvent::StandbyUnmarked { node } };
    changed.map(NodeName::from_id).map(event).collect()
}
