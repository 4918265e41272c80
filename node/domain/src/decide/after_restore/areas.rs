//! How a restore treats each event of an area.

use super::AfterRestore::{self, Ignore, Lost, Reapply, Review};
use super::{Restore, Revocation, reapply, reapply_if};
use crate::areas::AreaEvent;
use crate::areas::acl::AclEvent;
use crate::areas::administration::AdministrationEvent;
use crate::areas::archive::ArchiveEvent;
use crate::areas::audit_streams::AuditStreamsEvent;
use crate::areas::break_glass::{BreakGlassEvent, Step};
use crate::areas::changes::{ChangesEvent, Outcome};
use crate::areas::credentials::CredentialsEvent;
use crate::areas::entities::EntitiesEvent;
use crate::areas::exposures::{Access, ExposureCause, ExposuresEvent, VersionId};
use crate::areas::leases::LeasesEvent;
use crate::areas::lifecycle::{LifecycleEvent, PersonKey};
use crate::areas::lockout::LockoutEvent;
use crate::areas::offboarding::OffboardingEvent;
use crate::areas::people::PeopleEvent;
use crate::areas::pipelines::PipelinesEvent;
use crate::areas::pki::PkiEvent;
use crate::areas::posture::PostureEvent;
use crate::areas::proofs::ProofsEvent;
use crate::areas::protection::ProtectionEvent;
use crate::areas::scan::ScanEvent;
use crate::areas::scim::ScimEvent;
use crate::areas::ssh::SshEvent;
use crate::areas::transit::TransitEvent;
use crate::operation::{Effect, Operation};

impl Restore<'_> {
    pub(super) fn assess_area(&self, event: &AreaEvent) -> AfterRestore<AreaEvent> {
        use AreaEvent as A;
        match event {
            A::Leases(event) => self.assess_leases(event).map(A::Leases),
            A::Transit(event) => self.assess_transit(event).map(A::Transit),
            A::Ssh(event) => self.assess_ssh(event).map(A::Ssh),
            A::Pki(event) => self.assess_pki(event).map(A::Pki),
            A::Entities(event) => self.assess_entities(event).map(A::Entities),
            A::Offboarding(event) => self.assess_offboarding(event).map(A::Offboarding),
            A::Lifecycle(event) => self.assess_lifecycle(event).map(A::Lifecycle),
            A::Stores(event) => self.assess_stores(event).map(A::Stores),
            A::Proxies(event) => self.assess_proxies(event).map(A::Proxies),
            A::Changes(event) => assess_changes(event).map(A::Changes),
            A::Scan(event) => assess_scan(event).map(A::Scan),
            A::Scim(event) => assess_scim(event).map(A::Scim),
            A::BreakGlass(event) => {
                self.exposed_by_grant(event).map_or_else(|| assess_break_glass(event).map(A::BreakGlass), Reapply)
            }
            A::Exposures(event) => assess_exposures(event).map(A::Exposures),
            A::Pipelines(event) => assess_pipelines(event).map(A::Pipelines),
            A::AuditStreams(event) => assess_audit_streams(event).map(A::AuditStreams),
            A::Posture(event) => assess_posture(event).map(A::Posture),
            A::Protection(event) => assess_protection(event).map(A::Protection),
            A::People(event) => assess_people(event).map(A::People),
            // A removal has its own records, which are reapplied.
            A::Reviews(_) => Lost,
            A::Acl(AclEvent::Enforced(_)) | A::Lockout(LockoutEvent::PeriodSet { .. }) => Review,
            A::Administration(AdministrationEvent::Granted { .. }) => Review,
            A::Administration(
                AdministrationEvent::Confirmed { .. } | AdministrationEvent::AdmissionSet { is_automatic: false, .. },
            ) => Lost,
            // The leader removes an expired grant again.
            A::Administration(
                AdministrationEvent::Ended { .. }
                | AdministrationEvent::AdmissionSet { is_automatic: true, .. }
                | AdministrationEvent::Upgraded,
            )
            | A::Archive(ArchiveEvent::Stored { .. })
            | A::Credentials(CredentialsEvent::Changed(_) | CredentialsEvent::Forgotten(_))
            | A::Proofs(
                ProofsEvent::Requested(_)
                | ProofsEvent::Signed { .. }
                | ProofsEvent::Completed { .. }
                | ProofsEvent::Published { .. }
                | ProofsEvent::Cosigned { .. }
                | ProofsEvent::WitnessRefused { .. },
            ) => Ignore,
        }
    }

    fn assess_leases(&self, event: &LeasesEvent) -> AfterRestore<LeasesEvent> {
        use LeasesEvent as E;
        match event {
            E::RoleDeleted { .. } => reapply(event),
            E::RolePut { .. } => Review,
            E::Revoked { .. } => self.review_after_promotion(Lost),
            E::Begun { .. }
            | E::Made { .. }
            | E::Renewed { .. }
            | E::Expired { .. }
            | E::Failed { .. }
            | E::Ended { .. }
            | E::Forgotten { .. } => Lost,
        }
    }

    fn assess_transit(&self, event: &TransitEvent) -> AfterRestore<TransitEvent> {
        use TransitEvent as E;
        match event {
            E::Deleted { .. } => reapply(event),
            E::Configured { .. } | E::Trimmed { .. } => self.transit_revocation(event).map_or(Review, Reapply),
            E::Created { .. } | E::Rotated { .. } | E::Kept { .. } | E::Imported { .. } => Lost,
            E::Used { .. } => Ignore,
        }
    }

    fn assess_ssh(&self, event: &SshEvent) -> AfterRestore<SshEvent> {
        use SshEvent as E;
        match event {
            E::AuthorityDeleted { .. } | E::RoleDeleted { .. } => reapply(event),
            E::AuthorityPut { .. } | E::RolePut { .. } => Review,
            E::PasswordUsed { .. } | E::PasswordsRevoked { .. } => self.review_after_promotion(Lost),
            E::AuthorityKept { .. } | E::PasswordCreated { .. } => Lost,
            E::Signed { .. } => Ignore,
        }
    }

    fn assess_pki(&self, event: &PkiEvent) -> AfterRestore<PkiEvent> {
        use PkiEvent as E;
        match event {
            E::Deleted { .. } => reapply(event),
            E::Changed { on: target, put, gone: removed } => match self.pki_revocation(target, put, removed) {
                Some(narrowed) => Reapply(Revocation::complete(narrowed)),
                None if target.operation.effect() == Effect::AccessChange => Review,
                None if target.operation == Operation::PkiRevoke => self.review_after_promotion(Lost),
                None if target.operation == Operation::VersionsReserved => Ignore,
                None => Lost,
            },
            E::Issued { .. } => Lost,
            E::Looked { .. } => Ignore,
        }
    }

    fn assess_entities(&self, event: &EntitiesEvent) -> AfterRestore<EntitiesEvent> {
        let EntitiesEvent::Changed { operation, .. } = event;
        let otherwise = if operation.effect() == Effect::Progress { Ignore } else { Review };
        self.entity_revocation(event).map_or(otherwise, Reapply)
    }

    /// Recovers the exposures of a break-glass request from its clean-up record, because the request itself is lost in the
    /// restore.
    fn exposed_by_grant(&self, event: &BreakGlassEvent) -> Option<Revocation<AreaEvent>> {
        let BreakGlassEvent::Stepped { id, step, .. } = event else { return None };
        let Step::CleanedUp { exposures, .. } = &**step else { return None };
        let state = self.current;
        let cause = ExposureCause::BreakGlass(*id);
        let read = exposures.iter().map(|(key, _)| VersionId { secret: key.secret, number: key.version });
        let new = read.filter(|version| state.values_of(*version).iter().any(|value| !state.is_exposed_by(*value, &cause)));
        let versions: Vec<_> = new.map(|version| (version, Access::Read)).collect();
        (!versions.is_empty())
            .then_some(Revocation { event: AreaEvent::Exposures(ExposuresEvent::Opened { cause, versions }), is_complete: false })
    }

    /// An end date is reapplied unless it prolongs access. The leader acts on a restored one again.
    fn assess_lifecycle(&self, event: &LifecycleEvent) -> AfterRestore<LifecycleEvent> {
        use LifecycleEvent as E;
        let state = self.current;
        let exists = |key: &&PersonKey| match key {
            PersonKey::Login(login) => state.identity().login_source(login).is_some(),
            PersonKey::Entity(id) => state.areas().entities.entity(*id).is_some(),
        };
        match event {
            E::EndDateSet { name, keys, ends: Some(ends) } if state.pending_end(keys).is_none_or(|old| *ends <= old) => {
                let keys: Vec<PersonKey> = keys.iter().filter(exists).cloned().collect();
                reapply_if(!keys.is_empty(), &E::EndDateSet { name: name.clone(), keys, ends: Some(*ends) }, Lost)
            }
            E::EndDateSet { .. } => Review,
            E::EndDateReached { .. } => Ignore,
            E::SignedOut { .. } => reapply_if(self.is_promotion, event, self.review_after_promotion(Ignore)),
        }
    }

    fn assess_offboarding(&self, event: &OffboardingEvent) -> AfterRestore<OffboardingEvent> {
        use OffboardingEvent as E;
        match event {
            E::Paused { .. } => reapply(event),
            E::TokensRevoked { .. } | E::LoginsRevoked { .. } => reapply_if(self.is_promotion, event, Ignore),
            E::Transferred { .. } => Review,
            E::SignedOff { .. } => Lost,
            E::AccessEnded { .. } => Ignore,
        }
    }
}

/// Rejections and cancellations are reapplied, so that their pending values do not return. An applied request becomes open again,
/// because its change is lost too.
fn assess_changes(event: &ChangesEvent) -> AfterRestore<ChangesEvent> {
    use ChangesEvent as E;
    match event {
        E::Closed { outcome: Outcome::Rejected { .. } | Outcome::Cancelled, .. } => reapply(event),
        E::RuleSet { .. } => Review,
        E::RuleRemoved { .. } | E::Proposed { .. } | E::Approved { .. } | E::Closed { outcome: Outcome::Applied { .. }, .. } => {
            Lost
        }
        E::Closed { outcome: Outcome::Expired, .. }
        | E::Rewrapped { .. }
        | E::Exempted { .. }
        | E::ViewerAdded { .. }
        | E::AutoApplyRequested { .. }
        | E::Seen { .. } => Ignore,
    }
}

fn assess_scan(event: &ScanEvent) -> AfterRestore<ScanEvent> {
    use ScanEvent as E;
    match event {
        E::ConsentWithdrawn(_) => reapply(event),
        E::ConsentGiven(_) => Lost,
        E::LeakFound { .. } => Review,
    }
}

fn assess_break_glass(event: &BreakGlassEvent) -> AfterRestore<BreakGlassEvent> {
    use BreakGlassEvent as E;
    match event {
        E::ProfileDeleted { .. } => reapply(event),
        E::ProfilePut { .. } | E::Requested { .. } => Review,
        E::Stepped { step, .. } => match **step {
            Step::Approved { .. } | Step::Activated(_) | Step::Closed(_) | Step::CleanedUp { .. } | Step::Reviewed(_) => Review,
            Step::Used { .. } | Step::Reminded => Ignore,
        },
        E::PasswordReset { .. } => Ignore,
    }
}

fn assess_pipelines(event: &PipelinesEvent) -> AfterRestore<PipelinesEvent> {
    use PipelinesEvent as E;
    match event {
        E::Deleted { .. } => reapply(event),
        E::Put { .. } => Review,
        E::Began { .. } | E::Stepped { .. } => Lost,
    }
}

fn assess_audit_streams(event: &AuditStreamsEvent) -> AfterRestore<AuditStreamsEvent> {
    use AuditStreamsEvent as E;
    match event {
        // An intruder may have deleted a stream to go unnoticed.
        E::Deleted { .. } | E::Put { .. } | E::RetentionSet { .. } => Review,
        E::Application(_) => Lost,
        E::Delivered { .. } | E::Failed { .. } => Ignore,
    }
}

fn assess_posture(event: &PostureEvent) -> AfterRestore<PostureEvent> {
    use PostureEvent as E;
    match event {
        E::ExpirySet(_) | E::Notified { .. } | E::PdcaSet(_) | E::PhaseRecorded { .. } | E::MaintenanceSet { .. } => Lost,
    }
}

fn assess_protection(event: &ProtectionEvent) -> AfterRestore<ProtectionEvent> {
    use ProtectionEvent as E;
    match event {
        E::RuleSet { .. }
        | E::Unsilenced { .. }
        | E::CanaryAdded { .. }
        | E::Imposed { .. }
        | E::Lifted { .. }
        | E::Ended { .. }
        | E::RotationsStarted { .. } => Review,
        E::Silenced { .. } | E::CanaryRemoved { .. } | E::Escalated { .. } | E::Settled { .. } => Lost,
        E::Detected { .. } | E::SecretsCounted { .. } | E::ReadsCounted { .. } => Ignore,
    }
}

fn assess_people(event: &PeopleEvent) -> AfterRestore<PeopleEvent> {
    use PeopleEvent as E;
    match event {
        E::MarkedDistinct { .. } | E::OwnerAccepted(_) | E::NoOwnerConfirmed(_) => Lost,
        E::ProfileSet(_)
        | E::ProfileForgotten(_)
        | E::LoginRefused { .. }
        | E::RoleWritten(_)
        | E::RoleDeleted(_)
        | E::FormerLoginsSet { .. }
        | E::OwnersRequired(_)
        | E::ProviderChanged(_)
        | E::ProviderChangeCleared(_) => Ignore,
    }
}

/// Exposures are reapplied, because a restore can bring back an exposed value that had since been replaced.
fn assess_exposures(event: &ExposuresEvent) -> AfterRestore<ExposuresEvent> {
    use ExposuresEvent as E;
    match event {
        E::Opened { .. } => reapply(event),
        E::SignedOff { .. } | E::AccountSignedOff { .. } => Lost,
        E::Searched { .. } | E::Noted { .. } | E::Advanced { .. } | E::Pruned { .. } | E::Parsed { .. } | E::Withdrawn { .. } => {
            Ignore
        }
    }
}

/// A deactivated user is reapplied, so that their first login is still refused. Their entity has a record of its own.
fn assess_scim(event: &ScimEvent) -> AfterRestore<ScimEvent> {
    use ScimEvent as E;
    match event {
        E::Disabled { .. } => reapply(event),
        E::UserPut { user, .. } if user.deactivation.is_some() => reapply(event),
        E::Enabled { .. } => Review,
        E::UserPut { .. } => Lost,
        E::UserForgotten { .. }
        | E::Noticed { .. }
        | E::Ambiguous { .. }
        | E::Refused { .. }
        | E::Unmatched { .. }
        | E::TokenLost { .. } => Ignore,
    }
}
