//! The row of every value, against the digest that the state has of it.

use super::{Ended, Scrub};
use crate::engine::values::{Row, ValueKey};
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::repair::RepairPart;
use node_domain::sealed::{Payload, SealRef};
use node_domain::secret::VersionState;
use std::time::Duration;
use storage::materialized::MaterializedError;

/// Secrets looked at on one view: an old view keeps old state in memory.
const SECRETS_AT_ONCE: usize = 128;
/// How often a row that does not fit is held against a newer view, and how long to wait for that: it may have been rewrapped.
const LOOKS: u32 = 4;
const NEXT_LOOK: Duration = Duration::from_millis(100);

/// One value of the state.
struct Named {
    environment: EnvironmentName,
    path: SecretPath,
    key: ValueKey,
}

impl Scrub {
    /// Every row of a value; whether all of them fit now.
    pub(super) fn check_values(&self) -> Result<bool, Ended> {
        let view = self.holdings.mending.engine.view();
        let names: Vec<EnvironmentName> = view.state.environments().map(|home| home.about.name.clone()).collect();
        drop(view);
        let mut is_whole = true;
        for name in names {
            let intact = self.intact_rows(&name)?;
            let mut cursor = String::new();
            loop {
                self.unless_stopping()?;
                let (mut named, next) = self.named(&name, &cursor);
                named.retain(|named| intact.binary_search(&named.key).is_err());
                is_whole &= self.check_rows(&named)?;
                let Some(next) = next else { break };
                cursor = next.to_string();
            }
        }
        Ok(is_whole)
    }

    /// The sorted keys of the rows that match the state. A scan reads each page once, where a lookup per row would read it a dozen times.
    fn intact_rows(&self, name: &EnvironmentName) -> Result<Vec<ValueKey>, Ended> {
        let engine = &self.holdings.mending.engine;
        let mut intact = Vec::new();
        if matches!(self.named(name, ""), (first, None) if first.is_empty()) {
            return Ok(intact);
        }
        let scanned = engine.values.each_on_disk(name, |key, payload| {
            let fits = |seal: &SealRef| payload.digest(seal.key_version, &seal.value_id) == seal.digest;
            if engine.view().state.held_version(name, key.0, key.1).is_some_and(|version| fits(&version.seal)) {
                intact.push(key);
            }
            let bytes = payload.ciphertext.len() + payload.wrapped_key.len();
            self.keep_pace(bytes as u64).map_err(|Ended| std::io::ErrorKind::Interrupted.into())
        });
        match scanned {
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => return Err(Ended),
            Err(error) => tracing::debug!(%error, "the scan of a database failed: its remaining rows are looked up one by one"),
            Ok(()) => {}
        }
        intact.sort_unstable();
        Ok(intact)
    }

    /// Values of the next secrets, and where to go on.
    fn named(&self, name: &EnvironmentName, cursor: &str) -> (Vec<Named>, Option<SecretPath>) {
        let view = self.holdings.mending.engine.view();
        let Ok(home) = view.state.environment(name) else { return (Vec::new(), None) };
        // A row from elsewhere must open before it is put back, and nothing opens here.
        if view.state.keys().sealed(name).is_some() {
            return (Vec::new(), None);
        }
        let secrets: Vec<_> = home.under(&Folder::default(), cursor).take(SECRETS_AT_ONCE).collect();
        let next = secrets.last().filter(|_| secrets.len() == SECRETS_AT_ONCE).map(|secret| secret.path.clone());
        let mut named = Vec::new();
        for secret in secrets {
            let kept = secret.versions.iter().filter(|version| version.state != VersionState::Destroyed);
            named.extend(kept.map(|version| Named {
                environment: name.clone(),
                path: secret.path.clone(),
                key: (secret.id, version.number),
            }));
        }
        (named, next)
    }

    fn check_rows(&self, named: &[Named]) -> Result<bool, Ended> {
        let mut lost = None;
        let mut damaged = false;
        for named in named {
            let Err(why) = self.check_row(named)? else { continue };
            let Some(seal) = self.newest(named) else { continue };
            let Named { environment, key: (secret, version), .. } = named;
            damaged = true;
            self.found(RepairPart::Value, format!("secret {} v{version} of {environment}: {why}", secret.0));
            let mending = &self.holdings.mending;
            if let Err(error) = self.wait(mending.fetch_quietly(environment, named.key, &seal))? {
                lost = Some(error.to_string());
            }
        }
        Ok(!damaged || self.settled(RepairPart::Value, lost.map_or(Ok(()), Err)))
    }

    /// Whether a row holds what the state names: the inner error says why not.
    fn check_row(&self, named: &Named) -> Result<Result<(), String>, Ended> {
        let mut misfit = self.look(named)?;
        for _ in 1..LOOKS {
            if misfit.is_ok() {
                break;
            }
            self.rest(NEXT_LOOK)?;
            misfit = self.look(named)?;
        }
        Ok(misfit)
    }

    fn look(&self, named: &Named) -> Result<Result<(), String>, Ended> {
        let row = self.holdings.mending.engine.values.find_on_disk(&named.environment, named.key);
        // Looked up after the row: a value that was destroyed or rewrapped meanwhile is judged by what it is now.
        let Some(seal) = self.newest(named) else { return Ok(Ok(())) };
        let payload = match row {
            Ok(Row::Waiting) => return Ok(Ok(())),
            Ok(Row::Missing) => return Ok(Err("its database row is missing".to_owned())),
            Ok(Row::There(payload)) => payload,
            // A closed database does not reopen on a full disk. Its rows are not lost, and a later pass checks them.
            Err(error @ MaterializedError::Io { .. }) => {
                self.skip("a value", &error);
                return Ok(Ok(()));
            }
            Err(error) => return Ok(Err(error.to_string())),
        };
        self.keep_pace((payload.ciphertext.len() + payload.wrapped_key.len()) as u64)?;
        let fits = payload.digest(seal.key_version, &seal.value_id) == seal.digest || self.is_ahead(named, &seal, &payload);
        Ok(if fits { Ok(()) } else { Err("its database row does not match its checksum".to_owned()) })
    }

    /// Whether a row is whole, and only the state has yet to learn by which key.
    fn is_ahead(&self, named: &Named, seal: &SealRef, payload: &Payload) -> bool {
        let engine = &self.holdings.mending.engine;
        let view = engine.view();
        view.state.environment(&named.environment).is_ok_and(|home| engine.sealing.is_ahead(&home.about, seal, payload))
    }

    /// How the state names the value now, if it does.
    fn newest(&self, named: &Named) -> Option<SealRef> {
        let view = self.holdings.mending.engine.view();
        let secret = view
            .state
            .environment(&named.environment)
            .ok()?
            .secret(&named.path)
            .ok()
            .filter(|secret| secret.id == named.key.0)?;
        let version = secret.version(named.key.1).filter(|version| version.state != VersionState::Destroyed)?;
        Some(version.seal.clone())
    }
}
