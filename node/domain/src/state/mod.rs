//! The replicated state, folded from all records. It is a persistent data structure, so a head, a view and a snapshot are O(1)
//! clones.
//!
//! # Indexes
//!
//! A read, write, list, login or token lookup must not scan things that it does not use. These indexes are in no snapshot or
//! digest, and clones of a state share them. Each is built at its first use after its source has changed.
//!
//! - A token's native and Vault rules for a path: `policy/tree.rs` and `policy/acl/index.rs`, kept in `policy/cache.rs`.
//!   Reset by a change of any policy or role. Templates and namespace paths are filled in per request.
//! - The policies that a token inherits: `policy/cache.rs`. Also reset by a change of any entity, alias or group.
//! - The mount of a stored path, identity or accessor; the role of an issuer: `state/mount_index.rs`. Reset by a change of an entry of
//!   that kind in the environment `vault`.
//! - The environment of `secret/`: `state/mount_index.rs`. Reset by a new environment.
//! - The routes that cover a secret: `areas/stores/environment.rs`. Reset by a changed route of its environment.
//!
//! Some scans remain: a write checks each of up to 256 value rules, a certificate login without a role name tries every role, a
//! denial looks through up to 256 environments for its hint, and creating a token under another name with Vault's `sudo` looks at
//! every token.

pub mod acl;
mod activity;
mod alias_mounts;
mod apply;
mod authorization;
mod break_glass;
mod child_names;
mod child_tokens;
mod credential_rows;
mod emergencies;
mod entities;
mod environment_contents;
mod environments;
mod exposures;
mod final_answers;
mod held_items;
mod holdings;
mod inventory;
mod key_access;
mod keys;
mod lifecycle;
mod listing;
mod loader;
mod members;
mod mount_index;
pub mod namespaces;
mod offboarding;
mod owners;
mod people;
mod policies;
mod protection;
mod receipts;
mod recovery;
mod replay;
mod requesters;
mod round_trip;
mod rows;
mod scim;
mod secrets;
mod tokens;
mod vault_mounts;
mod vault_settings;
mod verdict;

use activity::Activity;
use final_answers::FinalAnswers;
use mount_index::MountIndex;

pub use activity::ActivityRow;
pub use alias_mounts::{AliasMount, has_groups};
pub use apply::ApplyError;
pub use credential_rows::credential_in;
pub use environment_contents::{Environment, EnvironmentMetadata, PathTombstone, ReservedRows, VacatedRows};
pub use exposures::{CredentialStatus, ExposedCredential, ExposureView, ValueLocation};
pub use final_answers::FinalAnswer;
pub use held_items::UsedMachine;
pub(crate) use lifecycle::person_keys;
pub use listing::ListFilter;
pub use loader::StateLoader;
pub(crate) use people::Likeness;
pub use people::{Duplicate, FoundPerson, ListedPerson, NameMatch, PersonStatus, UnownedLogin};
pub use receipts::{Receipt, ReceiptVersions, Receipts};
pub use rows::{LoadStateError, StateRow};
pub(crate) use scim::ScimMatch;
pub(crate) use vault_mounts::AuthMountLimits;
pub use vault_mounts::{AuthMount, MountTtls};
pub use verdict::{AuditSearch, OffboardingVerdict};

use crate::areas::{Area, Areas};
use crate::copy_on_write::CopyOnWrite;
use crate::guard::{GuardState, ReuseIndex};
use crate::identity::IdentityState;
use crate::ids::{
    Accessor, ClusterId, EnvironmentName, PolicyName, PrincipalName, Revision, RoleName, SecretId, SecretPath, Stamp, TokenHash,
};
use crate::keys::KeysState;
use crate::members::MembersState;
use crate::policy::acl::AclPolicy;
use crate::policy::{GrantsCache, Policy, Role};
use crate::record::{Digest, Rehashed, Table};
use crate::recovery::RecoveryState;
use crate::rejection::{ObjectKind, Rejection};
use crate::rotation::RotationState;
use crate::schemas;
use crate::secret::{Version, VersionState};
use crate::token::Token;
use imbl::{HashMap, OrdMap, OrdSet};
use std::sync::Arc;

/// The result of applying all records so far. It does not contain the encrypted values.
#[derive(Clone, Debug)]
pub struct State {
    pub(crate) cluster: ClusterId,
    pub(crate) epoch: u32,
    pub(crate) revision: Revision,
    pub(crate) stamp: Stamp,
    pub(crate) environments: OrdMap<EnvironmentName, Environment>,
    pub(crate) tokens: HashMap<TokenHash, Arc<Token>>,
    pub(crate) accessors: OrdMap<Accessor, TokenHash>,
    /// Invariant: all tokens that expire, by expiry. Derived from `tokens`.
    pub(crate) token_expiries: OrdSet<(Stamp, Accessor)>,
    /// Invariant: the children of each token, which are revoked with it. Derived from `tokens`.
    pub(crate) token_children: HashMap<Accessor, OrdSet<Accessor>>,
    /// Invariant: login tokens by principal, without empty sets. Derived from `tokens`.
    pub(crate) logins: OrdMap<PrincipalName, OrdSet<Accessor>>,
    /// Invariant: as `logins`, for all other tokens.
    pub(crate) issued: OrdMap<PrincipalName, OrdSet<Accessor>>,
    pub(crate) policies: Table<PolicyRows>,
    pub(crate) roles: Table<RoleRows>,
    /// The revision of the last change to a policy or role, which identifies the rules in force.
    pub(crate) policies_changed: Revision,
    /// Cache of compiled rules. It must be reset whenever `policies` or `roles` change.
    pub(crate) grants_cache: GrantsCache,
    /// Derived from `environments`.
    pub(crate) mount_index: MountIndex,
    pub(crate) keys: KeysState,
    pub(crate) identity: CopyOnWrite<IdentityState>,
    pub(crate) guard: CopyOnWrite<GuardState>,
    pub(crate) recovery: Rehashed<RecoveryState>,
    pub(crate) members: Rehashed<MembersState>,
    pub(crate) areas: CopyOnWrite<Areas>,
    pub(crate) rotation: RotationState,
    /// Derived from the secrets.
    pub(crate) reuse: ReuseIndex,
    pub(crate) receipts: Receipts,
    pub(crate) final_answers: FinalAnswers,
    pub(crate) activity: Activity,
    pub(crate) digest: Digest,
}

schemas! {
    pub(crate) PolicyRows(4) = |_: &PolicyName, policy: &Arc<Policy>| policy;
    pub(crate) RoleRows(5) = |_: &RoleName, role: &Arc<Role>| role;
}

/// Proof of a successful authorization. The code that acts takes its subject from here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permit<T> {
    /// The authorized principal.
    pub principal: PrincipalName,
    /// The authorized subject, such as a path.
    pub subject: T,
}

impl State {
    /// The state of a cluster before its first record.
    #[must_use]
    pub fn empty(cluster: ClusterId) -> State {
        State {
            cluster,
            epoch: 1,
            revision: Revision(0),
            stamp: Stamp(0),
            environments: OrdMap::new(),
            tokens: HashMap::new(),
            accessors: OrdMap::new(),
            token_expiries: OrdSet::new(),
            token_children: HashMap::new(),
            logins: OrdMap::new(),
            issued: OrdMap::new(),
            policies: Table::default(),
            roles: Table::default(),
            policies_changed: Revision(0),
            grants_cache: GrantsCache::default(),
            mount_index: MountIndex::default(),
            keys: KeysState::default(),
            identity: CopyOnWrite::default(),
            guard: CopyOnWrite::default(),
            recovery: Rehashed::default(),
            members: Rehashed::default(),
            areas: CopyOnWrite::default(),
            rotation: RotationState::default(),
            reuse: ReuseIndex::default(),
            receipts: Receipts::default(),
            final_answers: FinalAnswers::default(),
            activity: Activity::default(),
            digest: Digest::default(),
        }
    }

    /// The cluster.
    #[must_use]
    pub fn cluster(&self) -> &ClusterId {
        &self.cluster
    }

    /// The states of the areas in `crate::areas`.
    #[must_use]
    pub fn areas(&self) -> &Areas {
        &self.areas
    }

    /// Whether the cluster is initialized, which creates its first policy.
    #[must_use]
    pub fn is_initialized(&self) -> bool {
        !self.policies.is_empty()
    }

    /// Counts restores, from 1.
    #[must_use]
    pub fn epoch(&self) -> u32 {
        self.epoch
    }

    /// Number of the newest record folded in.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Stamp of the newest record folded in.
    #[must_use]
    pub fn stamp(&self) -> Stamp {
        self.stamp
    }

    /// A digest of all rows: equal states at equal revisions have equal digests.
    #[must_use]
    pub fn digest(&self) -> [u8; 32] {
        self.digest.bytes()
    }

    /// All environments, by name.
    pub fn environments(&self) -> impl Iterator<Item = &Environment> {
        self.environments.values()
    }

    /// All environments that are not sealed.
    pub fn unsealed_environments(&self) -> impl Iterator<Item = &Environment> {
        self.environments.values().filter(|env| self.keys.sealed(&env.metadata.name).is_none())
    }

    /// The number of secrets in all environments, including deleted ones.
    #[must_use]
    pub fn secret_count(&self) -> u64 {
        self.environments.values().map(|environment| environment.secrets.len() as u64).sum()
    }

    /// The number of stored tokens, valid or not.
    #[must_use]
    pub fn token_count(&self) -> usize {
        self.tokens.len()
    }

    /// The environment with this name.
    ///
    /// # Errors
    /// When there is none.
    pub fn environment(&self, name: &EnvironmentName) -> Result<&Environment, Rejection> {
        self.environments.get(name).ok_or_else(|| Rejection::missing(ObjectKind::Environment, name))
    }

    /// Returns the version if it is retained and not destroyed, in which case its payload must be stored.
    #[must_use]
    pub fn stored_version(&self, environment: &EnvironmentName, secret: SecretId, version: u64) -> Option<&Version> {
        let found = self.environments.get(environment)?.secret_by_id(secret)?.version(version)?;
        (found.state != VersionState::Destroyed).then_some(found)
    }

    /// Whether the payload of this version must be stored.
    #[must_use]
    pub fn holds_value(&self, environment: &EnvironmentName, secret: SecretId, version: u64) -> bool {
        self.stored_version(environment, secret, version).is_some()
    }

    /// All roles, by name.
    pub fn roles(&self) -> impl Iterator<Item = &Role> {
        self.roles.values().map(|role| &**role)
    }

    /// The role with this name.
    #[must_use]
    pub fn role(&self, name: &RoleName) -> Option<&Role> {
        self.roles.get(name).map(|role| &**role)
    }

    /// The revision of the last change to a policy or role, which identifies the rules in force.
    #[must_use]
    pub fn policies_changed(&self) -> Revision {
        self.policies_changed
    }

    /// Keys and their rotation.
    #[must_use]
    pub fn keys(&self) -> &KeysState {
        &self.keys
    }

    /// Who may log in, and how.
    #[must_use]
    pub fn identity(&self) -> &IdentityState {
        &self.identity
    }

    /// Alerts, promotions and value rules.
    #[must_use]
    pub fn guard(&self) -> &GuardState {
        &self.guard
    }

    /// Snapshots, restores and drills.
    #[must_use]
    pub fn recovery(&self) -> &RecoveryState {
        &self.recovery
    }

    /// Cluster membership and the feature level.
    #[must_use]
    pub fn members(&self) -> &MembersState {
        &self.members
    }

    /// Secret rotation.
    #[must_use]
    pub fn rotation(&self) -> &RotationState {
        &self.rotation
    }

    /// Another environment whose newest versions have this value too, as far as fingerprints tell. An answer to a caller
    /// must use [`State::visible_reuse`] instead.
    #[must_use]
    pub fn reused_in(&self, environment: &EnvironmentName, version: &Version) -> Option<&EnvironmentName> {
        self.other_environment_with(version.reuse.whole()?, environment)
    }

    /// Another environment in which the newest version of a secret has this fingerprint.
    pub(crate) fn other_environment_with(&self, fingerprint: [u8; 16], own: &EnvironmentName) -> Option<&EnvironmentName> {
        let mut candidates = self.reuse.candidates(fingerprint);
        candidates.find(|(id, env)| *env != own && self.has_fingerprint(env, *id, fingerprint)).map(|(_, env)| env)
    }

    /// The secrets of all environments whose newest version has this fingerprint, by id.
    pub(crate) fn secrets_with(&self, fingerprint: [u8; 16]) -> impl Iterator<Item = (SecretId, &EnvironmentName)> {
        self.reuse.candidates(fingerprint).filter(move |(id, env)| self.has_fingerprint(env, *id, fingerprint))
    }

    /// Like `secrets_with`, within one environment.
    pub(crate) fn secrets_within(&self, fingerprint: [u8; 16], own: &EnvironmentName) -> impl Iterator<Item = SecretId> {
        let candidates = self.reuse.candidates(fingerprint);
        candidates.filter(move |(id, env)| *env == own && self.has_fingerprint(env, *id, fingerprint)).map(|(id, _)| id)
    }

    fn has_fingerprint(&self, environment: &EnvironmentName, id: SecretId, fingerprint: [u8; 16]) -> bool {
        let secret = self.environments.get(environment).and_then(|env| env.secret_by_id(id));
        secret.is_some_and(|secret| secret.fingerprint() == Some(fingerprint))
    }

    /// The state as it would be with this policy.
    #[must_use]
    pub fn with_policy(&self, policy: Policy) -> State {
        let mut state = self.clone();
        state.fold_policy(policy);
        state
    }

    /// The state as it would be if these policies were evaluated by their text.
    pub(crate) fn with_acl_policies(&self, policies: &[AclPolicy]) -> State {
        let mut state = State { grants_cache: GrantsCache::default(), ..self.clone() };
        policies.iter().for_each(|policy| state.areas.acl.load_row(Arc::new(policy.clone())));
        state
    }
}

impl AsRef<str> for SecretPath {
    fn as_ref(&self) -> &str {
        self.as_str()
    }
}
