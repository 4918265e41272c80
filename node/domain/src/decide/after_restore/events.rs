//! How a restore treats each event outside the [areas](super::areas).

use super::AfterRestore::{self, Ignore, Lost, Reapply, Review};
use super::{Restore, reapply, reapply_if};
use crate::event::Event;
use crate::guard::GuardEvent;
use crate::identity::IdentityEvent;
use crate::ids::Accessor;
use crate::keys::KeysEvent;
use crate::members::MembersEvent;
use crate::recovery::RecoveryEvent;
use crate::repair::RepairEvent;
use crate::rotation::RotationEvent;

impl Restore<'_> {
    pub(super) fn assess_event(&self, event: &Event) -> AfterRestore<Event> {
        match event {
            Event::SecretVersionsDestroyed { .. } => {
                self.secret_revocation(event).map_or(self.review_after_promotion(Lost), Reapply)
            }
            Event::PolicyPut { .. } | Event::PolicyDeleted { .. } | Event::RolePut { .. } | Event::RoleDeleted { .. } => {
                self.policy_revocation(event).map_or(Review, Reapply)
            }
            Event::TokenRevoked { accessor, .. } => reapply_if(self.keeps_token(accessor), event, Ignore),
            Event::EnvironmentCreated { .. }
            | Event::SecretVersionAdded { .. }
            | Event::SecretMetadataChanged { .. }
            | Event::SecretVersionsDeleted { .. }
            | Event::SecretVersionsUndeleted { .. }
            | Event::SecretMoved { .. }
            | Event::SecretRenamed { .. } => Lost,
            Event::ClusterFounded { .. }
            | Event::TokenCreated { .. }
            | Event::SecretRead { .. }
            | Event::SecretForwarded { .. }
            | Event::SecretCompared { .. }
            | Event::Observed { .. }
            | Event::AnsweredAgain { .. }
            | Event::Refused { .. } => Ignore,
            Event::Keys(event) => self.assess_keys(event).map(Event::Keys),
            Event::Identity(event) => self.assess_identity(event).map(Event::Identity),
            Event::Guard(event) => assess_guard(event).map(Event::Guard),
            Event::Rotation(event) => self.assess_rotation(event).map(Event::Rotation),
            Event::Area(event) => self.assess_area(event).map(Event::Area),
            // The restored cluster has its own members and backups.
            Event::Members(
                MembersEvent::MemberSeen { .. }
                | MembersEvent::MemberLeft { .. }
                | MembersEvent::MemberAnnounced { .. }
                | MembersEvent::LevelRaised { .. }
                | MembersEvent::AutoPromotionRequested { .. }
                | MembersEvent::StandbyMarked { .. }
                | MembersEvent::StandbyUnmarked { .. },
            )
            | Event::Recovery(
                RecoveryEvent::SnapshotSaved(_)
                | RecoveryEvent::SnapshotFailed { .. }
                | RecoveryEvent::Restored(_)
                | RecoveryEvent::Recovered(_)
                | RecoveryEvent::DrillReported(_)
                | RecoveryEvent::SnapshotsPruned { .. }
                | RecoveryEvent::Forked(_)
                | RecoveryEvent::VersionsReserved(_)
                | RecoveryEvent::StandbyPromoted(_)
                | RecoveryEvent::BranchKept(_)
                | RecoveryEvent::BranchClosed { .. },
            )
            | Event::Repair(RepairEvent::Repair { .. } | RepairEvent::StateChecked { .. }) => Ignore,
        }
    }

    fn assess_keys(&self, event: &KeysEvent) -> AfterRestore<KeysEvent> {
        use KeysEvent as E;
        match event {
            E::EnvironmentSealed { .. } => reapply(event),
            // Unseal only if the restored environment was not sealed, which merely undoes a reapplied seal.
            E::EnvironmentUnsealed { environment } => {
                reapply_if(self.restored.keys().sealed(environment).is_none(), event, Review)
            }
            // The destruction of its secret versions is reapplied separately, but restored objects may still need the
            // environment.
            E::EnvironmentDeleted { .. } => Review,
            E::EnvironmentKeyAdded { .. }
            | E::Rewrapped { .. }
            | E::EnvironmentKeyRetired { .. }
            | E::SystemKeyAdded { .. }
            | E::RootRotated { .. }
            | E::SealChanged { .. }
            | E::SealInitialized { .. } => Lost,
            E::NodeUnsealed { .. } | E::NodeSealed { .. } | E::NodeSealedAlone { .. } | E::RootMinted { .. } => Ignore,
        }
    }

    fn assess_identity(&self, event: &IdentityEvent) -> AfterRestore<IdentityEvent> {
        use IdentityEvent as E;
        match event {
            E::UserDisabled { .. }
            | E::UserDeleted { .. }
            | E::MachineDeleted { .. }
            | E::CertRoleDeleted { .. }
            | E::IssuerDeleted { .. } => reapply(event),
            E::TotpRequirementSet { .. }
            | E::UserEnabled { .. }
            | E::SecretIdRevoked { .. }
            | E::UserGrantsSet { .. }
            | E::UserGrantsUpdated { .. }
            | E::MachineGrantsSet { .. }
            | E::MachineGrantsUpdated { .. } => self.login_revocation(event).map_or(Review, Reapply),
            // A spent recovery code or secret id stays spent.
            E::UserLoggedIn { recovery, .. } => reapply_if(recovery.is_some(), event, Ignore),
            E::SecretIdUsed { .. } => self.login_revocation(event).map_or(Ignore, Reapply),
            E::TokenRevokedAlone { accessor, .. } => reapply_if(self.keeps_token(accessor), event, Ignore),
            E::Unwrapped { .. } => self.review_after_promotion(Ignore),
            E::UserPasswordSet { name, .. } => self.password_revocation(name).map_or(Review, Reapply),
            // Removing a replaced second factor would weaken the login, so the password that goes with it is revoked.
            E::TotpConfirmed { name, .. } | E::TotpRemoved { name } => {
                let had_factor = self.restored.identity().user(name).is_some_and(|user| user.totp.is_some());
                self.password_revocation(name).filter(|_| had_factor).map_or(Review, Reapply)
            }
            E::UserCreated { .. }
            | E::TotpEnrolled { .. }
            | E::UserUnlocked { .. }
            | E::MachineCreated { .. }
            | E::SecretIdIssued { .. }
            | E::SecretIdIssuedWith { .. }
            | E::CertRolePut { .. }
            | E::CertRoleUpdated { .. }
            | E::IssuerPut { .. }
            | E::IssuerUpdated { .. }
            | E::GroupsClaimSet { .. } => Review,
            E::TokenCreatedWith { .. }
            | E::TokenRenewed { .. }
            | E::TokenUsed { .. }
            | E::LoginFailed { .. }
            | E::CertificateLoggedIn { .. }
            | E::JwtLoggedIn { .. }
            | E::Wrapped { .. }
            | E::SecretWrapped { .. }
            | E::WrappedEnded { .. }
            | E::CubbyholeWritten { .. }
            | E::CubbyholeDeleted { .. } => Ignore,
        }
    }

    fn assess_rotation(&self, event: &RotationEvent) -> AfterRestore<RotationEvent> {
        use RotationEvent as E;
        match event {
            E::ConnectionDeleted { environment, name } => {
                reapply_if(self.current.user_of_connection(environment, name).is_none(), event, Review)
            }
            // Without its schedule, a secret would no longer be rotated, or a broader schedule would apply to it.
            E::ScheduleDeleted { .. }
            | E::SchedulePut { .. }
            | E::ConnectionPut { .. }
            | E::ApprovalsSet { .. }
            | E::AllApprovalsSet { .. } => Review,
            E::ConnectionResumed { .. }
            | E::Wanted { .. }
            | E::Unwanted { .. }
            | E::RunBegun { .. }
            | E::RunStepped { .. }
            | E::EmergencyAsked { .. }
            | E::EmergencyApproved { .. }
            | E::EmergencyRejected { .. }
            | E::GeneratorSet { .. } => Lost,
            E::FirstRead { .. } => Ignore,
        }
    }

    fn keeps_token(&self, accessor: &Accessor) -> bool {
        self.is_promotion && self.current.token_by_accessor(accessor).is_some()
    }
}

fn assess_guard(event: &GuardEvent) -> AfterRestore<GuardEvent> {
    use GuardEvent as E;
    match event {
        // An intruder may have deleted a sink to go unnoticed.
        E::SinkDeleted { .. } | E::SinkPut { .. } | E::EnvironmentSet { .. } | E::RulePut { .. } | E::RuleDeleted { .. } => {
            Review
        }
        E::PromotionPlanned { .. }
        | E::PromotionApproved { .. }
        | E::PromotionRejected { .. }
        | E::PromotionCancelled { .. }
        | E::PromotionApplied { .. } => Lost,
        E::AlertRaised { .. }
        | E::AlertRaisedWithFacts { .. }
        | E::AlertAcknowledged { .. }
        | E::AlertDelivered { .. }
        | E::AlertAttempted { .. }
        | E::AddressSeen { .. }
        | E::PromotionMakersNoted { .. }
        | E::SinkRouted { .. } => Ignore,
    }
}
