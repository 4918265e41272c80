//! What a request about snapshots leads to.

use super::observe::READ_NODES;
use super::{Answer, Context, Decided, Desk};
use crate::event::Event;
use crate::ids::EnvironmentName;
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::recovery::{BRANCHES, Drill, Failback, RecoveryCommand, RecoveryEvent, RecoveryUpkeep};
use crate::rejection::Rejection;
use crate::state::State;

impl Desk<'_> {
    pub(crate) fn decide_recovery(&self, command: RecoveryCommand) -> Decided {
        let (_, _, subject) = command.describe();
        // The caller chooses the subject, and the permission of read nodes must not cover a directory of that name.
        if subject == READ_NODES {
            self.permit_system(Capability::Cluster, "")?;
        }
        match command {
            RecoveryCommand::Ask { operation, subject } => self.ask_for_snapshots(operation, subject),
            RecoveryCommand::Restore { environment, subject } => self.restore_in_place(environment, subject),
            RecoveryCommand::ReportDrill(drill) => self.report_drill(drill),
            RecoveryCommand::UploadBranch => {
                let observed = self.observe_system(Capability::Cluster, Operation::BranchUpload, subject)?;
                self.state.check_level(Operation::BranchUpload).map(|()| observed)
            }
            RecoveryCommand::CloseBranch { epoch } => self.close_branch(epoch),
        }
    }

    fn ask_for_snapshots(&self, operation: Operation, subject: String) -> Decided {
        if !operation.is_of_snapshots() {
            return Err(Rejection::invalid(format!("{} is not a snapshot operation", operation.word())));
        }
        check_text(&subject)?;
        self.observe_system(Capability::Cluster, operation, subject)
    }

    /// Whoever restores is shown what differs, as far as he may list or write it; what comes back he must be able to write besides.
    fn restore_in_place(&self, environment: EnvironmentName, subject: String) -> Decided {
        check_text(&subject)?;
        let permit = self.permit_system(Capability::Cluster, &subject)?;
        let may = |capability| self.state.authorize_under(&self.asking(), capability, &environment, subject.clone());
        let seen = may(Capability::List)
            .or_else(|denied| may(Capability::Create).or_else(|_| may(Capability::Update)).map_err(|_| denied));
        seen.map_err(|rejection| self.sharpened(&environment, &subject, rejection))?;
        self.state.environment(&environment)?;
        self.state.keys.check_open(&environment)?;
        let (operation, environment) = (Operation::SnapshotRestore, Some(environment));
        Ok((vec![Event::Observed { operation, environment, subject: permit.subject }], Answer::Done))
    }

    fn close_branch(&self, epoch: u32) -> Decided {
        self.permit_system(Capability::Cluster, BRANCHES)?;
        self.state.check_level(Operation::BranchClose)?;
        failback(self.state, epoch)?;
        Ok((vec![Event::Recovery(RecoveryEvent::BranchClosed { epoch })], Answer::Done))
    }

    fn report_drill(&self, drill: Drill) -> Decided {
        self.permit_system(Capability::Cluster, &drill.from)?;
        check_text(&drill.from)?;
        Ok((vec![Event::Recovery(RecoveryEvent::DrillReported(Box::new(drill)))], Answer::Done))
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

/// What the cluster asks of itself: what became of a snapshot.
pub(crate) fn upkeep(state: &State, _context: &Context, command: &RecoveryUpkeep) -> Decided {
    let cut = |text: &str| limits::cut(text.to_owned(), limits::TEXT_BYTES_MAX);
    let event = match command {
        RecoveryUpkeep::Saved(saved) => {
            let mut saved = saved.clone();
            (saved.file, saved.to, saved.note) = (cut(&saved.file), cut(&saved.to), cut(&saved.note));
            RecoveryEvent::SnapshotSaved(Box::new(saved))
        }
        RecoveryUpkeep::KeepBranch(branch) => {
            state.check_level(Operation::BranchKept)?;
            let others = failback(state, branch.epoch)?.nodes.iter().filter(|node| **node != branch.node).count();
            if others >= limits::MEMBERS_MAX || branch.voters.len() > limits::MEMBERS_MAX {
                return Err(Rejection::invalid(format!("a branch comes from at most {} nodes", limits::MEMBERS_MAX)));
            }
            RecoveryEvent::BranchKept(Box::new(branch.clone()))
        }
        RecoveryUpkeep::Failed { to, why } => RecoveryEvent::SnapshotFailed { to: cut(to), why: cut(why) },
        RecoveryUpkeep::Pruned { from, count, bytes } => {
            RecoveryEvent::SnapshotsPruned { from: cut(from), count: *count, bytes: *bytes }
        }
    };
    Ok((vec![Event::Recovery(event)], Answer::Done))
}
