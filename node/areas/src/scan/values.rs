//! Decrypts the values that a caller may scan, to index them and to verify proofs. No plaintext leaves this module.

use super::candidates::{Candidate, Origin, candidates};
use super::export_keys::{Cursor, ExportKeys};
use node_core::engine::View;
use node_domain::Rejection;
use node_domain::decide::{Clearance, SYSTEM_PRINCIPAL};
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretId};
use node_domain::policy::AccessContext;
use node_domain::rotation::Schedule;
use node_domain::secret::{Secret, Version};
use node_services::request::ServiceContext;
use proto::v1;
use std::collections::HashSet;
use std::sync::Arc;
use storage_crypto::secret_bytes::SecretBytes;

/// Soft limits of one page. The secret that reaches a limit is still included.
const PAGE_VERSIONS_MAX: usize = 5_000;
const PAGE_ENTRIES_MAX: usize = 20_000;
const PAGE_PLAINTEXT_BYTES_MAX: usize = 32 << 20;

/// The values in one folder, as one caller may scan them.
pub(super) struct Values<'a> {
    pub(super) services: &'a ServiceContext,
    pub(super) view: &'a View,
    pub(super) access: AccessContext<'a>,
    pub(super) environment: EnvironmentName,
    pub(super) folder: Folder,
    pub(super) keys: ExportKeys,
}

/// A version with a value that a scanner has proved to know.
pub(super) struct Leak<'a> {
    pub(super) secret: &'a Secret,
    pub(super) version: u64,
    /// Whether the newest version contains the same value.
    pub(super) is_current: bool,
}

impl<'a> Values<'a> {
    /// The page of the index that follows the secret `after`.
    pub(super) async fn page(&self, after: SecretId) -> Result<v1::ScanIndex, Rejection> {
        let below = self.view.state.environment(&self.environment)?.under(&self.folder, "");
        let mut secrets: Vec<&Secret> = below.map(|secret| &**secret).filter(|secret| secret.id > after).collect();
        secrets.retain(|secret| self.may_scan(secret));
        secrets.sort_by_key(|secret| secret.id);
        let export_id = self.keys.id.to_vec().into();
        let key = self.keys.tags.0.to_vec().into();
        let mut page = v1::ScanIndex { export_id, key, ..Default::default() };
        let mut versions = 0;
        let mut bytes = 0;
        for secret in secrets {
            self.add(&mut page, secret).await?;
            versions += secret.versions.len();
            bytes += secret.versions.iter().map(|version| version.seal.size_bytes as usize).sum::<usize>();
            if versions >= PAGE_VERSIONS_MAX || bytes >= PAGE_PLAINTEXT_BYTES_MAX || page.entries.len() >= PAGE_ENTRIES_MAX {
                page.next_cursor = Cursor { export: self.keys.id, after: secret.id }.encode();
                break;
            }
        }
        page.entries.sort_by(|left, right| left.tag.cmp(&right.tag));
        Ok(page)
    }

    /// Verifies a reported match, and returns the leaked version. Only parts that an export would index are compared, so this
    /// cannot be used to test guesses of other values.
    pub(super) async fn verify(&self, reported: &v1::ScanMatch) -> Result<Option<Leak<'a>>, Rejection> {
        let view: &'a View = self.view;
        let Some((id, number)) = self.keys.open_handle(&reported.handle) else { return Ok(None) };
        let secret = view.state.environment(&self.environment)?.secret_by_id(id).filter(|secret| self.may_scan(secret));
        let Some((secret, version)) = secret.and_then(|secret| Some((&**secret, secret.version(number)?))) else {
            return Ok(None);
        };
        let Some(plaintext) = self.decrypt(secret, version).await? else { return Ok(None) };
        let is_proved = |candidate: &Candidate| self.keys.tags.verifies(candidate.text.as_bytes(), &reported.proof);
        if !candidates(&plaintext, version.seal.structured, self.origin(secret, version)).iter().any(is_proved) {
            return Ok(None);
        }
        // The scanner has proved that it knows the value, so comparing it with the newest version needs no consent. A rollback
        // may have copied the value there.
        let mut is_current = number == secret.newest;
        if let Some(newest) = secret.live().filter(|_| !is_current)
            && let Some(plaintext) = self.decrypt(secret, newest).await?
        {
            let origin = Origin { generated_prefix: None, has_consent: true };
            is_current = candidates(&plaintext, newest.seal.structured, origin).iter().any(is_proved);
        }
        Ok(Some(Leak { secret, version: number, is_current }))
    }

    /// Adds one entry for each distinct value of a secret. Old and deleted versions are included, because they may still work.
    async fn add(&self, page: &mut v1::ScanIndex, secret: &Secret) -> Result<(), Rejection> {
        let mut seen = HashSet::new();
        let mut is_counted = false;
        for version in secret.versions.iter().rev() {
            let Some(plaintext) = self.decrypt(secret, version).await? else { continue };
            let origin = self.origin(secret, version);
            let found = candidates(&plaintext, version.seal.structured, origin);
            if !std::mem::replace(&mut is_counted, true) {
                let with_consent = || candidates(&plaintext, version.seal.structured, Origin { has_consent: true, ..origin });
                match found.is_empty() {
                    false => page.indexed += 1,
                    true if with_consent().is_empty() => page.unsuitable += 1,
                    true => page.without_consent += 1,
                }
            }
            for candidate in found.iter().filter(|candidate| seen.insert(self.keys.tags.proof(candidate.text.as_bytes()))) {
                page.entries.push(v1::ScanIndexEntry {
                    tag: self.keys.tags.window_tag(candidate.window()).to_vec().into(),
                    // Candidates are far shorter than 4 GiB.
                    offset: candidate.offset as u32,
                    length: candidate.text.len() as u32,
                    handle: self.keys.handle(secret.id, version.number, self.services.barrier.entropy()).into(),
                });
            }
        }
        Ok(())
    }

    fn may_scan(&self, secret: &Secret) -> bool {
        self.folder.contains(secret.path.as_str())
            && secret.versions.iter().any(|version| self.clearance(secret, version).is_some())
    }

    fn clearance<'v>(&self, secret: &Secret, version: &'v Version) -> Option<Clearance<'v>> {
        self.view.state.scan_clearance(&self.access, &self.environment, secret, version)
    }

    fn origin(&self, secret: &Secret, version: &Version) -> Origin<'a> {
        let view: &'a View = self.view;
        let rotation = view.state.rotation().environment(&self.environment);
        let prefix = |schedule: &'a Arc<Schedule>| schedule.generator.prefix.as_str();
        let generated = rotation.generated.get(&secret.id);
        let by_client = generated.filter(|(number, _)| *number == version.number).map(|(_, schedule)| prefix(schedule));
        let by_rotation = (version.created_by.as_str() == SYSTEM_PRINCIPAL)
            .then(|| rotation.schedule(secret).or(generated.map(|(_, schedule)| schedule)).map_or("", prefix));
        let has_consent = view.state.areas().scan.covers(&self.environment, &secret.path);
        Origin { generated_prefix: by_client.or(by_rotation), has_consent }
    }

    /// Decrypts a version. Returns `None` if the caller may not scan it, or if it is destroyed, which may have happened after the
    /// request was recorded.
    async fn decrypt(&self, secret: &Secret, version: &Version) -> Result<Option<SecretBytes>, Rejection> {
        let Some(clearance) = self.clearance(secret, version) else { return Ok(None) };
        match self.services.decrypt_version(self.view, &self.environment, secret.id, version, clearance).await {
            Ok((_, plaintext)) => Ok(Some(plaintext)),
            Err(Rejection::NotFound { .. }) => Ok(None),
            Err(rejection) => Err(rejection),
        }
    }
}
