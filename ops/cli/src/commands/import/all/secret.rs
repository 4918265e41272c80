//! Imports one secret of an archive: the versions that have a value, oldest first.

use jiff::Timestamp;
use proto_client::v1;

use super::{Importer, Outcome, optional, version_map::VersionMap};
use crate::{
    commands::{
        archive::{Metadata, Secret, Version},
        bulk, expectation,
        import::preflight,
        secret::AllowEmpty,
    },
    exit::{ErrorContext, Exit, Failure},
    value::Plain,
};

impl Importer<'_> {
    /// Imports a secret. Also describes changed version numbers, even if only some versions were written.
    pub(super) async fn import_secret(&self, environment: &str, secret: &Secret) -> (Result<Outcome, Failure>, Option<String>) {
        let mut mapping = VersionMap::default();
        let outcome = self.reconcile(environment, secret, &mut mapping).await;
        (outcome, mapping.describe())
    }

    async fn reconcile(&self, environment: &str, secret: &Secret, mapping: &mut VersionMap) -> Result<Outcome, Failure> {
        if let Some(why) = preflight::path_error(&secret.path) {
            return Err(Failure::new(Exit::Usage, "cannot import it", why));
        }
        let now = Timestamp::now();
        let is_usable = |version: &&Version| version.value.is_some() && version.expires.is_none_or(|end| end > now);
        // Skip the secret if its newest version is unusable, because importing the rest would make an older value current.
        let Some(newest) = secret.versions.last().filter(is_usable) else {
            return Ok(Outcome::Skipped("its newest version is deleted, has expired, or was not exported"));
        };
        let versions: Vec<&Version> = secret.versions.iter().filter(is_usable).collect();
        let request = v1::HistoryRequest { environment: environment.to_owned(), path: secret.path.clone() };
        let history = optional(self.client.secrets().history(request).await).context(|| format!("find {}", secret.path))?;
        let Some(current) = history.and_then(|history| history.secret) else {
            return self.write(environment, secret, &versions, None, mapping).await;
        };
        let value = self.current_value(environment, &current).await?;
        let is_current = |version: &Version| value.as_ref().zip(version.value.as_ref()).is_some_and(|(a, b)| a.is_equivalent(b));
        let has_same_metadata = Metadata::from(current.clone()) == secret.metadata;
        let imported_earlier = versions.iter().map(|version| version.version).zip(1..=current.newest_version);
        if let Some(([.., last_written], rest @ [_, ..])) = versions.split_at_checked(current.newest_version as usize)
            && is_current(last_written)
            && has_same_metadata
        {
            if self.options.skip_existing {
                let why = "it has only the older versions of the file; an import without --skip-existing adds the others";
                return Err(Failure::new(Exit::Conflict, "cannot import it", why));
            }
            mapping.pairs.extend(imported_earlier);
            return self.write(environment, secret, rest, Some(&current), mapping).await;
        }
        // An interrupted run printed no report, so include the versions that it wrote.
        if is_current(newest) && current.newest_version == versions.len() as u64 {
            mapping.pairs.extend(imported_earlier);
        } else if is_current(newest) {
            mapping.pairs.push((newest.version, current.newest_version));
        }
        let (why, missing) = match (is_current(newest), has_same_metadata) {
            (true, true) => return Ok(Outcome::Unchanged),
            (true, false) => ("it exists with other metadata", None),
            _ if current.deleted => ("it exists, and is deleted", Some(newest)),
            _ => ("it exists with another value", Some(newest)),
        };
        if let Some(result) = self.resolve_conflict(why) {
            return result;
        }
        let emptied = newest.value.as_ref().and_then(|new| new.emptied(&secret.path, value.as_ref()));
        AllowEmpty { allow_empty: self.options.allow_empty }.confirm(self.session, emptied)?;
        let outcome = self.write(environment, secret, missing.as_slice(), Some(&current), mapping).await?;
        mapping.has_other_history = missing.is_some() && newest.version > 1;
        Ok(outcome)
    }

    /// Reads the secret's current value. Returns `None` if it is deleted or has expired.
    async fn current_value(&self, environment: &str, current: &v1::SecretSummary) -> Result<Option<Plain>, Failure> {
        let request =
            v1::GetRequest { environment: environment.to_owned(), path: current.path.clone(), version: current.newest_version };
        match self.client.secrets().get(request).await.context(|| format!("read {}", current.path)) {
            Err(failure) if failure.exit == Exit::Conflict => Ok(None),
            response => Ok(Some(Plain::from(response?.value))),
        }
    }

    async fn write(
        &self,
        environment: &str,
        secret: &Secret,
        versions: &[&Version],
        current: Option<&v1::SecretSummary>,
        mapping: &mut VersionMap,
    ) -> Result<Outcome, Failure> {
        let path = &secret.path;
        let (mut newest, mut expires_at_ms) = current.map_or((0, 0), |current| (current.newest_version, current.expires_at_ms));
        if self.options.dry_run {
            versions
                .iter()
                .filter_map(|version| version.value.as_ref())
                .try_for_each(|value| preflight::check_size(path, value))?;
            mapping.pairs.extend(versions.iter().map(|version| version.version).zip(newest + 1..));
            return Ok(Outcome::Written);
        }
        // Sending unchanged metadata could need the metadata permission.
        let has_same_metadata = current.is_some_and(|current| Metadata::from(current.clone()) == secret.metadata);
        let mut metadata = if has_same_metadata { v1::Metadata::default() } else { secret.metadata.clone().into() };
        let mut refused = None;
        for version in versions {
            let ttl_ms = lifetime_ms(version, Timestamp::now()).or((expires_at_ms > 0).then_some(0));
            let request = v1::PutRequest {
                environment: environment.to_owned(),
                path: path.clone(),
                value: version.value.as_ref().map(v1::Value::from),
                expect: expectation(Some(newest)),
                metadata: Some(v1::Metadata { ttl_ms, ..metadata.clone() }),
                // An export is an exact copy.
                allow_empty: true,
                ..Default::default()
            };
            match self.client.secrets().put(request).await.context(|| format!("write {path}")) {
                Ok(response) => {
                    mapping.pairs.push((version.version, response.version));
                    response.warning_text(path).iter().for_each(|warning| self.session.out.warn(warning));
                    newest = response.version;
                    expires_at_ms = response.expires_at_ms;
                    metadata = v1::Metadata::default();
                }
                Err(failure) if bulk::is_fatal(&failure) || failure.exit == Exit::Denied => return Err(failure),
                // A value rule may refuse an old value and accept the current one.
                Err(failure) => {
                    let why = format!("version {} was refused: {}", version.version, failure.why());
                    refused = Some(Failure::new(failure.exit, "cannot import it", why));
                }
            }
        }
        refused.map_or(Ok(()), Err)?;
        // Future versions get the full TTL, not the remainder of the imported one.
        metadata.ttl_ms = versions.last().and_then(|version| lifetime_ms(version, version.created));
        if metadata != v1::Metadata::default() {
            let request =
                v1::SetMetadataRequest { environment: environment.to_owned(), path: path.clone(), metadata: Some(metadata) };
            self.client.secrets().set_metadata(request).await.context(|| format!("set the metadata of {path}"))?;
        }
        Ok(Outcome::Written)
    }
}

/// Returns the time from `from` until the version expires. It is at least 1, because 0 would mean no expiry.
fn lifetime_ms(version: &Version, from: Timestamp) -> Option<u64> {
    version.expires.map(|end| (end.as_millisecond() - from.as_millisecond()).max(1).unsigned_abs())
}
