//! The revocations among changes of secrets, certificate authorities and transit keys.

use super::{Restore, Revocation};
use crate::areas::pki::{Issuer, PkiEvent, PkiItem, PkiItemId, PkiSettings, PkiTarget};
use crate::areas::transit::{KeySettings, TransitEvent};
use crate::event::Event;
use std::sync::Arc;

impl Restore<'_> {
    /// The secret is found by its id, because it may have been moved in between.
    pub(super) fn secret_revocation(&self, event: &Event) -> Option<Revocation> {
        let Event::SecretVersionsDestroyed { environment, path, secret, versions } = event else { return None };
        let found = self.current.environment(environment).ok()?.secret_by_id(*secret)?;
        // In another epoch, whose history branched off before the restore point, the same id may belong to a different secret.
        let is_same = self.epoch == self.restored.epoch() || found.path == *path;
        let stored =
            versions.iter().copied().filter(|version| is_same && self.current.holds_value(environment, *secret, *version));
        let environment = environment.clone();
        let path = found.path.clone();
        let versions = stored.collect::<Vec<_>>();
        (!versions.is_empty())
            .then(|| Revocation::complete(Event::SecretVersionsDestroyed { environment, path, secret: *secret, versions }))
    }

    /// A certificate that was issued after the restore point goes on the CRL too: its record contains it.
    pub(super) fn pki_revocation(&self, target: &PkiTarget, put: &[PkiItem], removed: &[PkiItemId]) -> Option<PkiEvent> {
        let authority = self.current.areas().pki.authority(&target.environment, &target.authority)?;
        let revoked = put.iter().filter_map(|item| match item {
            PkiItem::Certificate(certificate) if certificate.revoked.is_some() => {
                authority.issuers.contains_key(&certificate.issuer).then(|| item.clone())
            }
            PkiItem::Issuer(issuer) if issuer.revoked.is_some() => {
                let existing = authority.issuers.get(&issuer.id).filter(|existing| existing.revoked.is_none())?;
                Some(PkiItem::Issuer(Arc::new(Issuer { revoked: issuer.revoked, ..Issuer::clone(existing) })))
            }
            _ => None,
        });
        let deleted = removed.iter().filter(|removed| match removed {
            PkiItemId::Key(id) => authority.keys.contains_key(id),
            PkiItemId::Issuer(id) => authority.issuers.contains_key(id),
            PkiItemId::Role(name) => authority.roles.contains_key(name),
            PkiItemId::Certificate(_) => false,
        });
        let mut put: Vec<_> = revoked.collect();
        let removed: Vec<_> = deleted.cloned().collect();
        let settings = authority.settings();
        if removed.iter().any(|removed| matches!(removed, PkiItemId::Issuer(id) if id.as_str() == settings.issuer)) {
            put.push(PkiItem::Terms(Arc::new(PkiSettings { issuer: String::new(), ..settings })));
        }
        (!put.is_empty() || !removed.is_empty()).then(|| PkiEvent::Changed { on: target.clone(), put, gone: removed })
    }

    /// Reapplies raised minimum versions and trims. The newest restored version stays usable, even if it was retired in favour of
    /// a version that the restore has lost.
    pub(super) fn transit_revocation(&self, event: &TransitEvent) -> Option<Revocation<TransitEvent>> {
        let (TransitEvent::Configured { on: target, .. } | TransitEvent::Trimmed { on: target, .. }) = event else { return None };
        let key = self.current.areas().transit.key(&target.environment, &target.key)?;
        let restored = &self.restored.areas().transit.key(&target.environment, &target.key)?.settings;
        let narrowed = match event {
            TransitEvent::Configured { terms: settings, .. } => {
                let min_decryption = settings.min_decryption.max(restored.min_decryption).min(key.newest());
                let min_encryption = settings.min_encryption.max(restored.min_encryption).min(key.newest());
                let settings = KeySettings { min_decryption, min_encryption, ..key.settings.clone() };
                (settings != key.settings).then(|| TransitEvent::Configured { on: target.clone(), terms: settings })?
            }
            TransitEvent::Trimmed { oldest, .. } => {
                TransitEvent::Trimmed { on: target.clone(), oldest: key.newest().min(*oldest) }
            }
            _ => return None,
        };
        Some(Revocation { is_complete: narrowed == *event, event: narrowed })
    }
}
