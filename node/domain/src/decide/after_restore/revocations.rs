//! The revocations among changes of secrets, certificate authorities and transit keys.

use super::{Restore, Revocation};
use crate::areas::pki::{Issuer, PkiEvent, PkiGone, PkiItem, PkiTarget, PkiTerms};
use crate::areas::transit::{Terms, TransitEvent};
use crate::event::Event;
use std::sync::Arc;

impl Restore<'_> {
    /// The secret is found by its id, because it may have been moved in between.
    pub(super) fn destruction(&self, event: &Event) -> Option<Revocation> {
        let Event::SecretVersionsDestroyed { environment, path, secret, versions } = event else { return None };
        let found = self.current.environment(environment).ok()?.secret_by_id(*secret)?;
        // A later timeline that branched off earlier may have given the id to another secret.
        let is_same = self.epoch == self.restored.epoch() || found.path == *path;
        let held = versions.iter().copied().filter(|version| is_same && self.current.holds_value(environment, *secret, *version));
        let (environment, path, versions) = (environment.clone(), found.path.clone(), held.collect::<Vec<_>>());
        (!versions.is_empty())
            .then(|| Revocation::whole(Event::SecretVersionsDestroyed { environment, path, secret: *secret, versions }))
    }

    /// A certificate that was issued after the restore point goes on the CRL too: its record contains it.
    pub(super) fn narrowed_authority(&self, on: &PkiTarget, put: &[PkiItem], gone: &[PkiGone]) -> Option<PkiEvent> {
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
    pub(super) fn narrowed_key(&self, event: &TransitEvent) -> Option<Revocation<TransitEvent>> {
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
