//! Decides backup and recovery commands: snapshots, restores, drills and failback branches.

use super::observe::READ_NODES;
use super::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::EnvironmentName;
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::recovery::{BRANCHES, Drill, Failback, RecoveryCommand, RecoveryEvent, RecoverySystemCommand};
use crate::rejection::Rejection;
use crate::state::State;

impl RequestContext<'_> {
    pub(crate) fn decide_recovery(&self, command: RecoveryCommand) -> DecideResult {
        let (_, _, subject) = command.describe();
        // The subject is a backup location that the caller chooses. A directory named `read-nodes` must not be authorized by the
        // permission meant for read nodes.
        if subject == READ_NODES {
            self.permit_system(Capability::Cluster, "")?;
        }
        match command {
            RecoveryCommand::Ask { operation, subject } => self.permit_snapshots(operation, subject),
            RecoveryCommand::Restore { environment, subject } => self.restore_in_place(environment, subject),
            RecoveryCommand::ReportDrill(drill) => self.report_drill(drill),
            RecoveryCommand::UploadBranch => self.observe_system(Capability::Cluster, Operation::BranchUpload, subject),
            RecoveryCommand::CloseBranch { epoch } => self.close_branch(epoch),
        }
    }

    fn permit_snapshots(&self, operation: Operation, subject: String) -> DecideResult {
        if !operation.is_snapshot_request() {
            return Err(Rejection::invalid(format!("{} is not a snapshot operation", operation.word())));
        }
        check_text(&subject)?;
        self.observe_system(Capability::Cluster, operation, subject)
    }

    /// Authorizes a restore. The caller sees the differences for secrets that they may list or write, and also needs permission
    /// to write each restored value.
    fn restore_in_place(&self, environment: EnvironmentName, subject: String) -> DecideResult {
        check_text(&subject)?;
        let permit = self.permit_system(Capability::Cluster, &subject)?;
        let may = |capability| self.state.authorize_under(&self.access(), capability, &environment, subject.clone());
        let visible = may(Capability::List)
            .or_else(|denied| may(Capability::Create).or_else(|_| may(Capability::Update)).map_err(|_| denied));
        visible.map_err(|rejection| self.classify_denial(&environment, &subject, rejection))?;
        self.state.environment(&environment)?;
        self.state.keys.check_unsealed(&environment)?;
        let operation = Operation::SnapshotRestore;
        let environment = Some(environment);
        Ok((vec![Event::Observed { operation, environment, subject: permit.subject }], CommandReply::Done))
    }

    fn close_branch(&self, epoch: u32) -> DecideResult {
        self.permit_system(Capability::Cluster, BRANCHES)?;
        failback(self.state, epoch)?;
        Ok((vec![Event::Recovery(RecoveryEvent::BranchClosed { epoch })], CommandReply::Done))
    }

    fn report_drill(&self, drill: Drill) -> DecideResult {
        self.permit_system(Capability::Cluster, &drill.from)?;
        check_text(&drill.from)?;
        Ok((vec![Event::Recovery(RecoveryEvent::DrillReported(Box::new(drill)))], CommandReply::Done))
    }
}

fn failback(state: &State, epoch: u32) -> Result<&Failback, Rejection> {
    state.recovery().failback_from(epoch).ok_or_else(|| Rejection::invalid(format!("no promotion has replaced epoch {epoch}")))
}

fn check_text(text: &str) -> Result<(), Rejection> {
    if text.len() > limits::TEXT_BYTES_MAX {
        return Err(Rejection::invalid(format!("a snapshot location can be at most {} bytes", limits::TEXT_BYTES_MAX)));
    }
    Ok(())
}

/// Records what nodes report about snapshots and retained branches.
pub(crate) fn system_command(state: &State, _context: &Context, command: &RecoverySystemCommand) -> DecideResult {
    let cut = |text: &str| limits::truncate(text.to_owned(), limits::TEXT_BYTES_MAX);
    let event = match command {
        RecoverySystemCommand::Saved(saved) => {
            let mut saved = saved.clone();
            saved.file = cut(&saved.file);
            saved.to = cut(&saved.to);
            saved.note = cut(&saved.note);
            RecoveryEvent::SnapshotSaved(Box::new(saved))
        }
        RecoverySystemCommand::KeepBranch(branch) => {
            let others = failback(state, branch.epoch)?.nodes.iter().filter(|node| **node != branch.node).count();
            if others >= limits::MEMBERS_MAX || branch.voters.len() > limits::MEMBERS_MAX {
                return Err(Rejection::invalid(format!("a branch comes from at most {} nodes", limits::MEMBERS_MAX)));
            }
            RecoveryEvent::BranchKept(Box::new(branch.clone()))
        }
        RecoverySystemCommand::Failed { to, why } => RecoveryEvent::SnapshotFailed { to: cut(to), why: cut(why) },
        RecoverySystemCommand::Pruned { from, count, bytes } => {
            RecoveryEvent::SnapshotsPruned { from: cut(from), count: *count, bytes: *bytes }
        }
    };
    Ok((vec![Event::Recovery(event)], CommandReply::Done))
}
