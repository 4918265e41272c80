//! Converts the state to and from a stream of bounded rows, for snapshots.

use super::{ActivityRow, Environment, EnvironmentMetadata, FinalAnswer, PathTombstone, Receipt, State};
use crate::areas::AreaRow;
use crate::areas::proxies::UsageRow;
use crate::guard::GuardRow;
use crate::identity::IdentityRow;
use crate::ids::{ClusterId, EnvironmentName, Revision, SecretPath, Stamp};
use crate::keys::{KeysRow, tally};
use crate::members::MembersRow;
use crate::policy::{GrantsCache, Policy, Role};
use crate::record::{Digest, Rows};
use crate::recovery::RecoveryRow;
use crate::rotation::RotationRow;
use crate::secret::Secret;
use crate::token::Token;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One row of a state snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum StateRow {
    /// The header, which is always the first row.
    Head {
        cluster: ClusterId,
        epoch: u32,
        revision: Revision,
        stamp: Stamp,
        digest: Digest,
        policies_changed: Revision,
    },
    /// Comes before its secrets.
    Environment(Arc<EnvironmentMetadata>),
    Secret(EnvironmentName, Arc<Secret>),
    Token(Arc<Token>),
    Policy(Arc<Policy>),
    /// Oldest first.
    Receipt(Receipt),
    Role(Arc<Role>),
    Keys(KeysRow),
    Identity(IdentityRow),
    Guard(GuardRow),
    /// A path that a secret was moved away from. Comes after its environment.
    Left(EnvironmentName, SecretPath, PathTombstone),
    Recovery(RecoveryRow),
    Members(MembersRow),
    Rotation(RotationRow),
    /// A row of one of the feature areas in `crate::areas`.
    Area(Box<AreaRow>),
    /// A path whose newest version numbers were lost in a restore. Comes after its environment.
    Reserved(EnvironmentName, SecretPath, PathTombstone),
    /// Oldest first.
    FinalAnswer(Box<FinalAnswer>),
    Activity(ActivityRow),
    ProxyUsage(Box<UsageRow>),
}

/// Why rows could not be loaded as a state.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoadStateError {
    /// The first row is not the header.
    #[error("the stored state has no header")]
    NoHeader,
    /// A row is out of order.
    #[error("the rows of the stored state are out of order")]
    OutOfOrder,
    /// Two tokens have the same hash or accessor.
    #[error("the stored state has a token twice")]
    DuplicateToken,
    /// A row does not decode from its own bytes.
    #[error("a row of the stored state cannot be decoded")]
    Encoding,
    /// The rows do not match the digest in the header.
    #[error("the stored state does not match its checksum")]
    Digest,
}

impl State {
    /// Iterates lazily over all rows, starting with the header.
    pub fn rows(&self) -> impl Iterator<Item = StateRow> + '_ {
        let head = StateRow::Head {
            cluster: self.cluster,
            epoch: self.epoch,
            revision: self.revision,
            stamp: self.stamp,
            digest: self.digest,
            policies_changed: self.policies_changed,
        };
        let environments = self.environments.values().flat_map(|environment| {
            let name = environment.metadata.name.clone();
            let vacated = environment.vacated.iter();
            let reserved = environment.reserved.iter();
            std::iter::once(StateRow::Environment(environment.metadata.clone()))
                .chain(environment.secrets.values().map(move |secret| StateRow::Secret(name.clone(), secret.clone())))
                .chain(
                    vacated.map(move |(path, vacated)| StateRow::Left(environment.metadata.name.clone(), path.clone(), *vacated)),
                )
                .chain(
                    reserved.map(move |(path, lost)| StateRow::Reserved(environment.metadata.name.clone(), path.clone(), *lost)),
                )
        });
        std::iter::once(head)
            .chain(environments)
            .chain(self.accessors.values().filter_map(|hash| self.tokens.get(hash)).map(|token| StateRow::Token(token.clone())))
            .chain(self.policies.values().map(|policy| StateRow::Policy(policy.clone())))
            .chain(self.roles.values().map(|role| StateRow::Role(role.clone())))
            .chain(self.keys.rows().map(StateRow::Keys))
            .chain(self.identity.rows().map(StateRow::Identity))
            .chain(self.guard.rows().map(StateRow::Guard))
            .chain(self.recovery.rows().map(StateRow::Recovery))
            .chain(self.members.rows().map(StateRow::Members))
            .chain(self.areas.rows().map(|row| StateRow::Area(Box::new(row))))
            .chain(self.rotation.rows().map(StateRow::Rotation))
            .chain(self.receipts.iter().map(|receipt| StateRow::Receipt(receipt.clone())))
            .chain(self.final_answers.iter().map(|answer| StateRow::FinalAnswer(Box::new(answer.clone()))))
            .chain(self.activity.rows().map(StateRow::Activity))
            .chain(self.areas.proxies.usage_rows().map(|row| StateRow::ProxyUsage(Box::new(row))))
    }

    /// Creates a state from its header row.
    ///
    /// # Errors
    /// If the row is not the header.
    pub fn from_header(row: StateRow) -> Result<State, LoadStateError> {
        let StateRow::Head { cluster, epoch, revision, stamp, digest, policies_changed } = row else {
            return Err(LoadStateError::NoHeader);
        };
        Ok(State { epoch, revision, stamp, digest, policies_changed, ..State::empty(cluster) })
    }

    /// Loads the next row.
    ///
    /// # Errors
    /// If the row is out of order, or repeats a token.
    pub fn load_row(&mut self, row: StateRow) -> Result<(), LoadStateError> {
        match row {
            StateRow::Head { .. } => return Err(LoadStateError::OutOfOrder),
            StateRow::Environment(metadata) => {
                self.mount_index.default_environment.invalidate();
                self.environments.insert(metadata.name.clone(), Environment::new(metadata));
            }
            StateRow::Secret(name, secret) => {
                self.mount_index.note_change(&name, &secret.path);
                let environment = self.environments.get_mut(&name).ok_or(LoadStateError::OutOfOrder)?;
                self.keys.uses.update(&name, &Vec::new(), &tally(&secret));
                self.reuse.add(&name, &secret);
                environment.insert(secret);
            }
            StateRow::Token(token) if self.has_hash_or_accessor_of(&token) => return Err(LoadStateError::DuplicateToken),
            StateRow::Token(token) => self.load_token(token),
            StateRow::Policy(policy) => {
                self.grants_cache = GrantsCache::default();
                self.policies.load(policy.name.clone(), policy);
            }
            StateRow::Role(role) => {
                self.grants_cache = GrantsCache::default();
                self.roles.load(role.name.clone(), role);
            }
            StateRow::Keys(row) => self.keys.load_row(row),
            StateRow::Identity(row) => self.identity.load_row(row),
            StateRow::Guard(row) => self.guard.load_row(row),
            StateRow::Recovery(row) => self.recovery.load_row(row),
            StateRow::Members(row) => self.members.load_row(row),
            StateRow::Area(area_row) => self.areas.load_row(*area_row),
            StateRow::Rotation(row) => self.rotation.load_row(row),
            StateRow::Receipt(receipt) => self.receipts.remember(receipt),
            StateRow::FinalAnswer(answer) => self.final_answers.remember(*answer),
            StateRow::Activity(row) => self.activity.load_row(row),
            StateRow::ProxyUsage(row) => self.areas.proxies.load_usage(*row),
            StateRow::Reserved(name, path, lost) => {
                self.environments.get_mut(&name).ok_or(LoadStateError::OutOfOrder)?.reserved.load(path, lost);
            }
            StateRow::Left(name, path, tombstone) => {
                self.environments.get_mut(&name).ok_or(LoadStateError::OutOfOrder)?.vacated.load(path, tombstone);
            }
        }
        Ok(())
    }

    /// Recomputes the digest of all rows and compares it with the incrementally maintained one.
    ///
    /// # Errors
    /// If they differ.
    pub fn check_digest(&self) -> Result<(), LoadStateError> {
        if self.recomputed_digest() == self.digest { Ok(()) } else { Err(LoadStateError::Digest) }
    }
}
