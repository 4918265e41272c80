//! Decides which later records a restore applies again: those that revoke or destroy something.
//!
//! The restore may be undoing an intrusion, so the result never allows more than the restored state does. Of a change that both grants and
//! revokes, at most the revoking part is applied.

use super::records::Record;
use node_domain::areas::AreaEvent;
use node_domain::areas::break_glass::BreakGlassEvent;
use node_domain::areas::offboarding::OffboardingEvent;
use node_domain::areas::pipelines::PipelinesEvent;
use node_domain::areas::pki::{Issuer, PkiEvent, PkiGone, PkiItem, PkiTarget, PkiTerms};
use node_domain::areas::scan::ScanEvent;
use node_domain::areas::ssh::SshEvent;
use node_domain::areas::transit::{Terms, TransitEvent};
use node_domain::identity::IdentityEvent;
use node_domain::keys::KeysEvent;
use node_domain::{Event, State};
use std::sync::Arc;

/// The states that a record is compared with.
pub(super) struct Revocations<'a> {
    pub(super) restored: &'a State,
    /// With the earlier revocations applied.
    pub(super) current: &'a State,
}

/// What to apply for a record.
pub(super) struct Revocation<E = Event> {
    pub(super) event: E,
    /// Whether that is all that the record did to the restored objects.
    pub(super) is_whole: bool,
}

impl<E> Revocation<E> {
    pub(super) fn whole(event: E) -> Revocation<E> {
        Revocation { event, is_whole: true }
    }

    pub(super) fn map<T>(self, wrap: impl FnOnce(E) -> T) -> Revocation<T> {
        Revocation { event: wrap(self.event), is_whole: self.is_whole }
    }
}

impl Revocations<'_> {
    pub(super) fn of(&self, record: &Record) -> Option<Revocation> {
        let unchanged = || Revocation::whole(record.event.clone());
        match &record.event {
            Event::SecretVersionsDestroyed { .. } => self.destruction(record).map(Revocation::whole),
            Event::Keys(KeysEvent::EnvironmentSealed { .. }) => Some(unchanged()),
            Event::Keys(KeysEvent::EnvironmentUnsealed { environment }) => {
                self.restored.keys().sealed(environment).is_none().then(unchanged)
            }
            Event::Identity(event) => Some(self.of_identity(event)?.map(Event::Identity)),
            Event::Area(event) => Some(self.of_area(event)?.map(Event::Area)),
            event => self.of_policy(event),
        }
    }

    /// The revocation of a token that still exists.
    pub(super) fn of_token(&self, record: &Record) -> Option<Revocation> {
        let (Event::TokenRevoked { accessor, .. } | Event::Identity(IdentityEvent::TokenRevokedAlone { accessor, .. })) =
            &record.event
        else {
            return None;
        };
        self.current.token_by_accessor(accessor).map(|_| Revocation::whole(record.event.clone()))
    }

    /// The secret is found by its id, because it may have been moved in between.
    fn destruction(&self, record: &Record) -> Option<Event> {
        let Event::SecretVersionsDestroyed { environment, path, secret, versions } = &record.event else { return None };
        let found = self.current.environment(environment).ok()?.secret_by_id(*secret)?;
        // A later timeline that branched off earlier may have given the id to another secret.
        let is_same = record.epoch == self.restored.epoch() || found.path == *path;
        let held = versions.iter().copied().filter(|version| is_same && self.current.holds_value(environment, *secret, *version));
        let (environment, path, versions) = (environment.clone(), found.path.clone(), held.collect::<Vec<_>>());
        (!versions.is_empty()).then_some(Event::SecretVersionsDestroyed { environment, path, secret: *secret, versions })
    }

    fn of_area(&self, event: &AreaEvent) -> Option<Revocation<AreaEvent>> {
        match event {
            AreaEvent::Pki(PkiEvent::Deleted { .. })
            | AreaEvent::Transit(TransitEvent::Deleted { .. })
            | AreaEvent::Ssh(SshEvent::AuthorityDeleted { .. } | SshEvent::RoleDeleted { .. })
            | AreaEvent::BreakGlass(BreakGlassEvent::ProfileDeleted { .. })
            | AreaEvent::Pipelines(PipelinesEvent::Deleted { .. })
            | AreaEvent::Offboarding(OffboardingEvent::Paused { .. })
            | AreaEvent::Scan(ScanEvent::ConsentWithdrawn(_)) => Some(Revocation::whole(event.clone())),
            AreaEvent::Pki(PkiEvent::Changed { on, put, gone }) => {
                Some(Revocation::whole(AreaEvent::Pki(self.of_pki(on, put, gone)?)))
            }
            AreaEvent::Transit(event) => Some(self.of_transit(event)?.map(AreaEvent::Transit)),
            AreaEvent::Entities(event) => Some(self.of_entities(event)?.map(AreaEvent::Entities)),
            _ => None,
        }
    }

    /// A certificate that was issued after the restore point goes on the CRL too: its record contains it.
    fn of_pki(&self, on: &PkiTarget, put: &[PkiItem], gone: &[PkiGone]) -> Option<PkiEvent> {
        let authority = self.current.areas().pki.authority(&on.environment, &on.authority)?;
        let revoked = put.iter().filter_map(|item| match item {
            PkiItem::Certificate(certificate) if certificate.revoked.is_some() => {
                authority.issuers.contains_key(&certificate.issuer).then(|| item.clone())
            }
            PkiItem::Issuer(issuer) if issuer.revoked.is_some() => {
                let known = authority.issuers.get(&issuer.id).filter(|known| known.revoked.is_none())?;
                Some(PkiItem::Issuer(Arc::new(Issuer { revoked: issuer.revoked, ..Issuer::clone(known) })))
            }
            _ => None,
        });
        let deleted = gone.iter().filter(|gone| match gone {
            PkiGone::Key(id) => authority.keys.contains_key(id),
            PkiGone::Issuer(id) => authority.issuers.contains_key(id),
            PkiGone::Role(name) => authority.roles.contains_key(name),
            PkiGone::Certificate(_) => false,
        });
        let (mut put, gone, terms): (Vec<_>, Vec<_>, _) = (revoked.collect(), deleted.cloned().collect(), authority.terms());
        if gone.iter().any(|gone| matches!(gone, PkiGone::Issuer(id) if id.as_str() == terms.issuer)) {
            put.push(PkiItem::Terms(Arc::new(PkiTerms { issuer: String::new(), ..terms })));
        }
        (!put.is_empty() || !gone.is_empty()).then(|| PkiEvent::Changed { on: on.clone(), put, gone })
    }

    /// A key keeps its newest restored version, even if that was retired for one that is lost.
    fn of_transit(&self, event: &TransitEvent) -> Option<Revocation<TransitEvent>> {
        let (TransitEvent::Configured { on, .. } | TransitEvent::Trimmed { on, .. }) = event else { return None };
        let key = self.current.areas().transit.key(&on.environment, &on.key)?;
        let restored = &self.restored.areas().transit.key(&on.environment, &on.key)?.terms;
        let narrowed = match event {
            TransitEvent::Configured { terms, .. } => {
                let min_decryption = terms.min_decryption.max(restored.min_decryption).min(key.newest());
                let min_encryption = terms.min_encryption.max(restored.min_encryption).min(key.newest());
                let terms = Terms { min_decryption, min_encryption, ..key.terms.clone() };
                (terms != key.terms).then(|| TransitEvent::Configured { on: on.clone(), terms })?
            }
            TransitEvent::Trimmed { oldest, .. } => TransitEvent::Trimmed { on: on.clone(), oldest: key.newest().min(*oldest) },
            _ => return None,
        };
        Some(Revocation { is_whole: narrowed == *event, event: narrowed })
    }
}
