//! Folds the events of emergency rotations and their approvals.

use super::{RotationRow, RotationState};
use crate::ids::EnvironmentName;
use crate::record::{Digest, RecordContext};
use crate::rotation::emergency::Emergency;
use crate::rotation::event::RotationEvent;
use std::sync::Arc;

impl RotationState {
    pub(super) fn fold_emergency(
        &mut self,
        event: &RotationEvent,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        match event {
            RotationEvent::ApprovalsSet { environment, approvals }
            | RotationEvent::AllApprovalsSet { environment, emergencies: approvals, .. } => {
                self.upsert(environment, digest, RotationRow::Approvals(environment.clone(), *approvals));
                Ok(())
            }
            RotationEvent::EmergencyAsked { environment, emergency } => {
                let waiting = self.environment(environment).emergencies.values();
                let expired: Vec<u64> = waiting.filter(|old| ctx.stamp >= old.expires()).map(|old| old.id).collect();
                expired.into_iter().try_for_each(|old| self.remove_emergency(environment, old, digest))?;
                let emergency = Emergency { asked: ctx.stamp, ..Emergency::clone(emergency) };
                self.upsert(environment, digest, RotationRow::Emergency(environment.clone(), Arc::new(emergency)));
                Ok(())
            }
            RotationEvent::EmergencyApproved { environment, emergency, is_enough: false } => {
                let previous = self.environment(environment).emergencies.get(emergency).ok_or("its emergency does not exist")?;
                let mut emergency = Emergency::clone(previous);
                emergency.approved_by.push(ctx.actor.cloned().ok_or("it approves an emergency but has no actor")?);
                self.upsert(environment, digest, RotationRow::Emergency(environment.clone(), Arc::new(emergency)));
                Ok(())
            }
            RotationEvent::EmergencyApproved { environment, emergency, is_enough: true }
            | RotationEvent::EmergencyRejected { environment, emergency, .. } => {
                self.remove_emergency(environment, *emergency, digest)
            }
            _ => Err("it is nothing that happens to an emergency"),
        }
    }

    /// Replaces a pending request. One without secrets is removed.
    pub(crate) fn revise_emergency(&mut self, environment: &EnvironmentName, emergency: Emergency, digest: &mut Digest) {
        if emergency.paths.is_empty() {
            let removed = self.remove_emergency(environment, emergency.id, digest);
            debug_assert!(removed.is_ok(), "only pending requests are revised");
        } else {
            self.upsert(environment, digest, RotationRow::Emergency(environment.clone(), Arc::new(emergency)));
        }
    }

    fn remove_emergency(&mut self, environment: &EnvironmentName, id: u64, digest: &mut Digest) -> Result<(), &'static str> {
        let emergencies = &mut self.environment_mut(environment).emergencies;
        emergencies.remove_in(environment, &id, digest).map(drop).ok_or("its emergency does not exist")
    }
}
