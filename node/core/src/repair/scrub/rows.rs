//! Scrubs the database row of every value against its digest in the state.

use super::{Scrub, Stopped};
use crate::engine::values::{Row, ValueKey};
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::repair::RepairPart;
use node_domain::sealed::{Payload, SealRef};
use node_domain::secret::VersionState;
use std::time::Duration;
use storage::materialized::MaterializedError;

/// Secrets checked per view, since an old view keeps old state in memory.
const SECRETS_AT_ONCE: usize = 128;
/// How many times a mismatching row is checked, each against a newer view: it may have been rewrapped.
const CHECKS_MAX: u32 = 4;
const RECHECK_DELAY: Duration = Duration::from_millis(100);

/// Identifies one value of the state.
struct ValueRef {
    environment: EnvironmentName,
    path: SecretPath,
    key: ValueKey,
}

impl Scrub {
    /// Checks every value's row, and returns whether all are intact now.
    pub(super) fn check_values(&self) -> Result<bool, Stopped> {
        let view = self.targets.repair.engine.view();
        let names: Vec<EnvironmentName> = view.state.environments().map(|env| env.metadata.name.clone()).collect();
        drop(view);
        let mut is_intact = true;
        for name in names {
            let intact = self.intact_rows(&name)?;
            let mut cursor = String::new();
            loop {
                self.check_running()?;
                let (mut unchecked, next) = self.next_page(&name, &cursor);
                unchecked.retain(|unchecked| intact.binary_search(&unchecked.key).is_err());
                is_intact &= self.check_rows(&unchecked)?;
                let Some(next) = next else { break };
                cursor = next.to_string();
            }
        }
        Ok(is_intact)
    }

    /// The sorted keys of the rows that match the state. A scan reads each page once, where a lookup per row would read it a dozen times.
    fn intact_rows(&self, name: &EnvironmentName) -> Result<Vec<ValueKey>, Stopped> {
        let engine = &self.targets.repair.engine;
        let mut intact = Vec::new();
        if matches!(self.next_page(name, ""), (first, None) if first.is_empty()) {
            return Ok(intact);
        }
        let scanned = engine.values.each_on_disk(name, |key, payload| {
            let is_valid = |seal: &SealRef| payload.digest(seal.key_version, &seal.value_id) == seal.digest;
            if engine.view().state.stored_version(name, key.0, key.1).is_some_and(|version| is_valid(&version.seal)) {
                intact.push(key);
            }
            let bytes = payload.ciphertext.len() + payload.wrapped_key.len();
            self.charge(bytes as u64).map_err(|Stopped| std::io::ErrorKind::Interrupted.into())
        });
        match scanned {
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => return Err(Stopped),
            Err(error) => tracing::debug!(%error, "the scan of a database failed: its remaining rows are looked up one by one"),
            Ok(()) => {}
        }
        intact.sort_unstable();
        Ok(intact)
    }

    /// Returns the values of the next page of secrets, and the cursor for the following page.
    fn next_page(&self, name: &EnvironmentName, cursor: &str) -> (Vec<ValueRef>, Option<SecretPath>) {
        let view = self.targets.repair.engine.view();
        let Ok(env) = view.state.environment(name) else { return (Vec::new(), None) };
        // A fetched row must decrypt before it is restored, which is impossible in a sealed environment.
        if view.state.keys().sealed(name).is_some() {
            return (Vec::new(), None);
        }
        let secrets: Vec<_> = env.under(&Folder::default(), cursor).take(SECRETS_AT_ONCE).collect();
        let next = secrets.last().filter(|_| secrets.len() == SECRETS_AT_ONCE).map(|secret| secret.path.clone());
        let mut page = Vec::new();
        for secret in secrets {
            let live = secret.versions.iter().filter(|version| version.state != VersionState::Destroyed);
            page.extend(live.map(|version| ValueRef {
                environment: name.clone(),
                path: secret.path.clone(),
                key: (secret.id, version.number),
            }));
        }
        (page, next)
    }

    fn check_rows(&self, unchecked: &[ValueRef]) -> Result<bool, Stopped> {
        let mut lost = None;
        let mut damaged = false;
        for unchecked in unchecked {
            let Err(why) = self.check_row(unchecked)? else { continue };
            let Some(seal) = self.current_seal(unchecked) else { continue };
            let ValueRef { environment, key: (secret, version), .. } = unchecked;
            damaged = true;
            self.report_damage(RepairPart::Value, format!("secret {} v{version} of {environment}: {why}", secret.0));
            let repair = &self.targets.repair;
            if let Err(error) = self.wait(repair.fetch_quietly(environment, unchecked.key, &seal))? {
                lost = Some(error.to_string());
            }
        }
        Ok(!damaged || self.report_result(RepairPart::Value, lost.map_or(Ok(()), Err)))
    }

    /// Checks a row against the state, with retries. The inner error describes the mismatch.
    fn check_row(&self, value: &ValueRef) -> Result<Result<(), String>, Stopped> {
        let mut result = self.check_once(value)?;
        for _ in 1..CHECKS_MAX {
            if result.is_ok() {
                break;
            }
            self.sleep(RECHECK_DELAY)?;
            result = self.check_once(value)?;
        }
        Ok(result)
    }

    fn check_once(&self, value: &ValueRef) -> Result<Result<(), String>, Stopped> {
        let row = self.targets.repair.engine.values.find_on_disk(&value.environment, value.key);
        // Read the state after the row, so that a concurrent destroy or rewrap is taken into account.
        let Some(seal) = self.current_seal(value) else { return Ok(Ok(())) };
        let payload = match row {
            Ok(Row::Pending) => return Ok(Ok(())),
            Ok(Row::Missing) => return Ok(Err("its database row is missing".to_owned())),
            Ok(Row::Present(payload)) => payload,
            // A closed database does not reopen on a full disk. Its rows are not lost, and a later pass checks them.
            Err(error @ MaterializedError::Io { .. }) => {
                self.skip("a value", &error);
                return Ok(Ok(()));
            }
            Err(error) => return Ok(Err(error.to_string())),
        };
        self.charge((payload.ciphertext.len() + payload.wrapped_key.len()) as u64)?;
        let is_valid = payload.digest(seal.key_version, &seal.value_id) == seal.digest || self.is_ahead(value, &seal, &payload);
        Ok(if is_valid { Ok(()) } else { Err("its database row does not match its checksum".to_owned()) })
    }

    /// Whether a row is intact, but wrapped by a newer key than the state records.
    fn is_ahead(&self, value: &ValueRef, seal: &SealRef, payload: &Payload) -> bool {
        let engine = &self.targets.repair.engine;
        let view = engine.view();
        view.state.environment(&value.environment).is_ok_and(|env| engine.barrier.is_ahead(&env.metadata, seal, payload))
    }

    /// Returns the value's seal reference in the newest state, if the value still exists.
    fn current_seal(&self, value: &ValueRef) -> Option<SealRef> {
        let view = self.targets.repair.engine.view();
        let secret = view
            .state
            .environment(&value.environment)
            .ok()?
            .secret(&value.path)
            .ok()
            .filter(|secret| secret.id == value.key.0)?;
        let version = secret.version(value.key.1).filter(|version| version.state != VersionState::Destroyed)?;
        Some(version.seal.clone())
    }
}
