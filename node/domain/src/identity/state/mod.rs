//! The replicated state of identities, wrapping tokens and cubbyholes.

mod snapshot;

pub use snapshot::IdentityRow;

use super::cubbyhole::{CubbyholeEntry, Cubbyholes};
use super::rows::{certificate_principals, jwt_principals};
use super::{
    CertRole, Grants, GroupsClaim, IdentityEvent, Issuer, Machine, SecretId, SecretIdOptions, TokenAttributes, Totp, User,
    WrapSource, Wrapped,
};
use crate::ids::{Accessor, IdentityName, PrincipalName, SecretPath, Stamp, TokenHash};
use crate::mount_names::{APPROLE, USERPASS, name_in_mount};
use crate::record::{Digest, RecordContext, Table};
use crate::schemas;
use bytes::Bytes;
use imbl::{OrdMap, OrdSet};
use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

/// The identity tables and their indexes. They are persistent collections, so cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct IdentityState {
    users: Table<UserRows>,
    machines: Table<MachineRows>,
    secret_ids: Table<SecretIdRows>,
    wrapped: Table<WrappedRows>,
    /// Invariant: every key is in `wrapped`.
    wrap_sources: Table<WrapSourceRows>,
    cert_roles: Table<CertRoleRows>,
    issuers: Table<IssuerRows>,
    /// Invariant: every key is in `issuers`.
    groups_claims: Table<GroupsClaimRows>,
    /// Invariant: every key is in `secret_ids`.
    secret_id_options: Table<SecretIdOptionsRows>,
    cubbyholes: Cubbyholes,
    /// Invariant: every key is the accessor of an existing token.
    token_attributes: Table<TokenAttributesRows>,
    /// Derived from `machines`.
    role_ids: OrdMap<[u8; 16], IdentityName>,
    /// Derived from `secret_ids`.
    secret_id_index: OrdMap<(IdentityName, Accessor), TokenHash>,
    /// Derived from `secret_ids`.
    secret_id_expiries: OrdSet<(Stamp, TokenHash)>,
    /// Derived from `wrapped`.
    wrap_accessors: OrdMap<Accessor, TokenHash>,
    /// Derived from `wrapped`.
    wrap_expiries: OrdSet<(Stamp, TokenHash)>,
    /// Invariant: the sum of all payloads in `wrapped`.
    wrapped_bytes: usize,
}

schemas! {
    UserRows(32) = |_: &IdentityName, row: &Arc<User>| row;
    MachineRows(33) = |_: &IdentityName, row: &Arc<Machine>| row;
    SecretIdRows(34) = |_: &TokenHash, row: &Arc<SecretId>| row;
    WrappedRows(35) = |_: &TokenHash, row: &Arc<Wrapped>| row;
    CertRoleRows(36) = |_: &IdentityName, row: &Arc<CertRole>| row;
    IssuerRows(37) = |_: &IdentityName, row: &Arc<Issuer>| row;
    WrapSourceRows(38) = |_: &TokenHash, row: &Arc<WrapSource>| row;
    SecretIdOptionsRows(39) = |_: &TokenHash, row: &Arc<SecretIdOptions>| row;
    TokenAttributesRows(41) = |_: &Accessor, row: &Arc<TokenAttributes>| row;
    GroupsClaimRows(45) = |_: &IdentityName, row: &Arc<GroupsClaim>| row;
}

impl IdentityState {
    /// The user with this name.
    #[must_use]
    pub fn user(&self, name: &IdentityName) -> Option<&User> {
        self.users.get(name).map(|user| &**user)
    }

    /// The users whose names come after `after`.
    pub(crate) fn users_after<'a>(&'a self, after: &'a str) -> impl Iterator<Item = &'a User> {
        self.users.range::<_, str>((Excluded(after), Unbounded)).map(|(_, user)| &**user)
    }

    /// All users, by name.
    pub fn users(&self) -> impl Iterator<Item = &User> {
        self.users.values().map(|user| &**user)
    }

    /// The machine with this name.
    #[must_use]
    pub fn machine(&self, name: &IdentityName) -> Option<&Machine> {
        self.machines.get(name).map(|machine| &**machine)
    }

    /// The machine with this role id.
    #[must_use]
    pub fn machine_by_role_id(&self, role_id: &[u8; 16]) -> Option<&Machine> {
        self.machine(self.role_ids.get(role_id)?)
    }

    /// All machines, by name.
    pub fn machines(&self) -> impl Iterator<Item = &Machine> {
        self.machines.values().map(|machine| &**machine)
    }

    /// The machines whose names come after `after`.
    pub(crate) fn machines_after<'a>(&'a self, after: &'a str) -> impl Iterator<Item = &'a Machine> {
        self.machines.range::<_, str>((Excluded(after), Unbounded)).map(|(_, machine)| &**machine)
    }

    /// The secret id with this hash.
    #[must_use]
    pub fn secret_id(&self, hash: &TokenHash) -> Option<&SecretId> {
        self.secret_ids.get(hash).map(|secret| &**secret)
    }

    /// The networks and metadata of the secret id with this hash, if it has any.
    #[must_use]
    pub fn secret_id_options(&self, hash: &TokenHash) -> Option<&SecretIdOptions> {
        self.secret_id_options.get(hash).map(|options| &**options)
    }

    /// The entry at this path in a token's cubbyhole.
    #[must_use]
    pub fn cubbyhole_entry(&self, token: Accessor, path: &SecretPath) -> Option<&CubbyholeEntry> {
        self.cubbyholes.find(token, path)
    }

    /// The entries in a token's cubbyhole, ordered by path.
    pub fn cubbyhole(&self, token: Accessor) -> impl Iterator<Item = &CubbyholeEntry> {
        self.cubbyholes.list(token)
    }

    /// The entries of all cubbyholes.
    pub(crate) fn cubbyhole_entries(&self) -> impl Iterator<Item = &CubbyholeEntry> {
        self.cubbyholes.all().map(|entry| &**entry)
    }

    /// The number of entries in all cubbyholes, and their total size in bytes.
    #[must_use]
    pub fn cubbyhole_usage(&self) -> (usize, usize) {
        self.cubbyholes.counts()
    }

    /// The extra attributes of a token, if it has any.
    #[must_use]
    pub fn token_attributes(&self, token: &Accessor) -> Option<&TokenAttributes> {
        self.token_attributes.get(token).map(|attributes| &**attributes)
    }

    pub(crate) fn add_attributes(&mut self, attributes: TokenAttributes, digest: &mut Digest) -> Result<(), &'static str> {
        self.token_attributes.add(attributes.token, Arc::new(attributes), digest)
    }

    /// Records the creators of a token that has lost its parent.
    pub(crate) fn record_creators(&mut self, token: Accessor, creators: &BTreeSet<PrincipalName>, digest: &mut Digest) {
        let mut attributes = self.token_attributes(&token).cloned().unwrap_or_else(|| TokenAttributes::new(token));
        attributes.makers = creators.iter().chain(&attributes.makers).cloned().collect::<BTreeSet<_>>().into_iter().collect();
        self.token_attributes.put(token, Arc::new(attributes), digest);
    }

    /// Removes a token's cubbyhole and extra attributes.
    pub(crate) fn remove_token_data(&mut self, token: Accessor, digest: &mut Digest) -> Result<(), &'static str> {
        self.token_attributes.remove(&token, digest);
        self.cubbyholes.clear(token, digest)
    }

    /// The secret ids of a machine, by accessor.
    pub fn secret_ids_of<'a>(&'a self, machine: &'a IdentityName) -> impl Iterator<Item = &'a SecretId> {
        let from = (machine.clone(), Accessor([0; 12]));
        let entries = self.secret_id_index.range(from..).take_while(move |((owner, _), _)| owner == machine);
        entries.filter_map(|(_, hash)| self.secret_id(hash))
    }

    /// The secret id of a machine with this accessor.
    #[must_use]
    pub fn secret_id_by_accessor(&self, machine: &IdentityName, accessor: Accessor) -> Option<&SecretId> {
        self.secret_id(self.secret_id_index.get(&(machine.clone(), accessor))?)
    }

    /// The wrapping token with this accessor, if it can still be unwrapped at `now`.
    #[must_use]
    pub fn wrapped_by_accessor(&self, accessor: &Accessor, now: Stamp) -> Option<&Wrapped> {
        self.wrapped(self.wrap_accessors.get(accessor)?).filter(|wrapped| wrapped.unwrapped.is_none() && now < wrapped.expires)
    }

    /// All wrapping tokens, including those already unwrapped.
    pub(crate) fn all_wrapped(&self) -> impl Iterator<Item = &Wrapped> {
        self.wrapped.values().map(|wrapped| &**wrapped)
    }

    /// The origin of the payload of the wrapping token with this hash, if it came from an environment.
    #[must_use]
    pub fn wrap_source(&self, hash: &TokenHash) -> Option<&WrapSource> {
        self.wrap_sources.get(hash).map(|source| &**source)
    }

    /// The wrapping token with this hash.
    #[must_use]
    pub fn wrapped(&self, hash: &TokenHash) -> Option<&Wrapped> {
        self.wrapped.get(hash).map(|wrapped| &**wrapped)
    }

    /// The certificate role with this name.
    #[must_use]
    pub fn cert_role(&self, name: &IdentityName) -> Option<&CertRole> {
        self.cert_roles.get(name).map(|role| &**role)
    }

    /// All certificate roles, by name.
    pub fn cert_roles(&self) -> impl Iterator<Item = &CertRole> {
        self.cert_roles.values().map(|role| &**role)
    }

    /// The certificate roles that a login tries: the one that it names, or else all.
    pub fn cert_roles_for<'a>(&'a self, named: Option<&IdentityName>) -> impl Iterator<Item = &'a CertRole> + use<'a> {
        let all = named.is_none().then(|| self.cert_roles());
        named.and_then(|name| self.cert_role(name)).into_iter().chain(all.into_iter().flatten())
    }

    /// The issuers with this name prefix, ordered by name.
    pub fn issuers_with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a Issuer> {
        let issuers = self.issuers.range::<_, str>((Included(prefix), Unbounded)).map(|(_, issuer)| &**issuer);
        issuers.take_while(move |issuer| issuer.name.as_str().starts_with(prefix))
    }

    /// The issuer with this name.
    #[must_use]
    pub fn issuer(&self, name: &IdentityName) -> Option<&Issuer> {
        self.issuers.get(name).map(|issuer| &**issuer)
    }

    /// The claim that lists the groups of this issuer's users, if it has one.
    #[must_use]
    pub fn groups_claim(&self, issuer: &IdentityName) -> Option<&str> {
        self.groups_claims.get(issuer).map(|row| row.claim.as_str())
    }

    /// All issuers, by name.
    pub fn issuers(&self) -> impl Iterator<Item = &Issuer> {
        self.issuers.values().map(|issuer| &**issuer)
    }

    /// The prefix of the principals that lose their login tokens because the event changes their certificate role or issuer. Call
    /// it before applying the event.
    pub(crate) fn revoked_prefix(&self, event: &IdentityEvent) -> Option<PrincipalName> {
        match event {
            IdentityEvent::CertRolePut { role } => {
                let old = self.cert_role(&role.name)?;
                let same = (&old.names, &old.common_names, &old.grants) == (&role.names, &role.common_names, &role.grants);
                certificate_principals(&role.name).filter(|_| !same)
            }
            IdentityEvent::IssuerPut { issuer } => {
                let settings = |issuer: &Issuer| Issuer { version: 0, updated: Stamp(0), ..issuer.clone() };
                let old = self.issuer(&issuer.name)?;
                jwt_principals(&issuer.name).filter(|_| settings(old) != settings(issuer))
            }
            _ => None,
        }
    }

    /// The totals that have limits: users, machines, secret ids, wrapping tokens, wrapped bytes, certificate roles and issuers.
    #[must_use]
    pub fn counts(&self) -> [usize; 7] {
        let Self { users, machines, secret_ids, wrapped, cert_roles, issuers, .. } = self;
        [users.len(), machines.len(), secret_ids.len(), wrapped.len(), self.wrapped_bytes, cert_roles.len(), issuers.len()]
    }

    /// The secret ids that have expired at `now`, earliest expiry first.
    pub(crate) fn expired_secret_ids(&self, now: Stamp) -> impl Iterator<Item = &SecretId> {
        let expired = self.secret_id_expiries.iter().take_while(move |(end, _)| *end <= now);
        expired.filter_map(|(_, hash)| self.secret_id(hash))
    }

    /// The wrapping tokens that have expired at `now`, earliest expiry first.
    pub(crate) fn expired_wrappings(&self, now: Stamp) -> impl Iterator<Item = &Wrapped> {
        let expired = self.wrap_expiries.iter().take_while(move |(end, _)| *end <= now);
        expired.filter_map(|(_, hash)| self.wrapped(hash))
    }

    /// Whether users or machines exist that would belong to a mount of this type at this path.
    #[must_use]
    pub fn has_identities_in_mount(&self, kind: &str, path: &str) -> bool {
        match kind {
            USERPASS => self.users().any(|user| name_in_mount(path, user.name.as_str()).is_some()),
            APPROLE => self.machines().any(|machine| name_in_mount(path, machine.name.as_str()).is_some()),
            _ => false,
        }
    }

    /// Applies an event. Token events are rejected, because tokens are not stored here.
    pub(crate) fn fold(
        &mut self,
        event: &IdentityEvent,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        use IdentityEvent as E;
        match event {
            E::TokenRenewed { .. } | E::TokenUsed { .. } | E::TokenCreatedWith { .. } | E::TokenRevokedAlone { .. } => {
                Err("it is about a token")
            }
            E::MachineCreated { machine } => {
                let machine = Machine { created: ctx.stamp, ..Machine::clone(machine) };
                self.role_ids.insert(machine.role_id, machine.name.clone());
                self.machines.add(machine.name.clone(), Arc::new(machine), digest)
            }
            E::MachineDeleted { name } => self.fold_machine_deleted(name, digest),
            E::SecretIdIssued { secret } => {
                let secret = SecretId { created: ctx.stamp, ..SecretId::clone(secret) };
                self.index_secret_id(&secret);
                self.secret_ids.add(secret.hash, Arc::new(secret), digest)
            }
            E::SecretIdIssuedWith { secret, terms: options } => {
                self.secret_id_options.add(options.hash, Arc::new(options.clone()), digest)?;
                self.fold(&E::SecretIdIssued { secret: secret.clone() }, ctx, digest)
            }
            E::CubbyholeWritten { kept: entry } => {
                self.cubbyholes.write(CubbyholeEntry { written: ctx.stamp, ..CubbyholeEntry::clone(entry) }, digest);
                Ok(())
            }
            E::CubbyholeDeleted { token, path } => self.cubbyholes.delete(*token, path, digest),
            E::SecretIdRevoked { machine, accessor } => self.remove_secret_id(machine, *accessor, digest),
            E::SecretIdUsed { machine, accessor, left } => match left {
                Some(0) => self.remove_secret_id(machine, *accessor, digest),
                left => {
                    let hash = self.secret_id_index.get(&(machine.clone(), *accessor)).ok_or("its secret id does not exist")?;
                    // Most secret ids have unlimited uses. Nothing changes then, so skip rehashing the row.
                    if self.secret_ids.get(hash).is_some_and(|secret| secret.uses_left == *left) {
                        return Ok(());
                    }
                    self.secret_ids.change(hash, digest, |secret| secret.uses_left = *left)
                }
            },
            E::Wrapped { .. } | E::SecretWrapped { .. } | E::Unwrapped { .. } | E::WrappedEnded { .. } => {
                self.fold_wrapped(event, ctx, digest)
            }
            E::CertRolePut { role } | E::CertRoleUpdated { role } => {
                let role = CertRole { updated: ctx.stamp, ..CertRole::clone(role) };
                self.cert_roles.put(role.name.clone(), Arc::new(role), digest);
                Ok(())
            }
            E::CertRoleDeleted { name } => self.cert_roles.remove_existing(name, digest).map(drop),
            E::IssuerPut { issuer } | E::IssuerUpdated { issuer } => {
                self.issuers.put(issuer.name.clone(), Arc::new(Issuer { updated: ctx.stamp, ..Issuer::clone(issuer) }), digest);
                self.groups_claims.remove(&issuer.name, digest);
                Ok(())
            }
            E::GroupsClaimSet { claim } => self.groups_claims.add(claim.issuer.clone(), Arc::new(claim.clone()), digest),
            E::IssuerDeleted { name } => {
                self.groups_claims.remove(name, digest);
                self.issuers.remove_existing(name, digest).map(drop)
            }
            E::CertificateLoggedIn { .. } | E::JwtLoggedIn { .. } => Ok(()),
            E::MachineGrantsSet { name, after, .. } | E::MachineGrantsUpdated { name, after, .. } => {
                self.machines.change(name, digest, |machine| machine.grants = Grants::clone(after))
            }
            event => self.fold_user(event, ctx, digest),
        }
    }

    /// Counts a wrong password or code, which may lock the user out.
    pub(crate) fn count_failure(
        &mut self,
        name: &IdentityName,
        now: Stamp,
        lockout_ms: u64,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        self.users.change(name, digest, |user| user.failures.add(now, lockout_ms))
    }

    fn fold_user(&mut self, event: &IdentityEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        use IdentityEvent as E;
        match event {
            E::UserCreated { user } => {
                self.users.add(user.name.clone(), Arc::new(User { created: ctx.stamp, ..User::clone(user) }), digest)
            }
            E::UserDeleted { name } => self.users.remove_existing(name, digest).map(drop),
            E::UserGrantsSet { name, after, .. } | E::UserGrantsUpdated { name, after, .. } => {
                self.users.change(name, digest, |user| user.grants = Grants::clone(after))
            }
            E::UserDisabled { name } => self.users.change(name, digest, |user| user.disabled = true),
            E::UserEnabled { name } => self.users.change(name, digest, |user| user.disabled = false),
            E::UserUnlocked { name } => self.users.change(name, digest, |user| user.failures = super::Failures::default()),
            E::UserPasswordSet { name, password, .. } => self.users.change(name, digest, |user| {
                user.password.clone_from(password);
                user.credential += 1;
                user.failures = super::Failures::default();
            }),
            E::TotpEnrolled { name, sealed, recovery, .. } => self.users.change(name, digest, |user| {
                user.totp_pending = Some(Totp::new(sealed.clone(), recovery.clone()));
            }),
            E::TotpConfirmed { name, step } => self.users.change(name, digest, |user| {
                user.totp = user.totp_pending.take().map(|totp| Totp { last_step: *step, ..totp });
                user.credential += 1;
            }),
            E::TotpRemoved { name } => self.users.change(name, digest, |user| {
                user.totp = None;
                user.totp_pending = None;
                user.credential += 1;
            }),
            E::TotpRequirementSet { name, required } => self.users.change(name, digest, |user| user.requires_totp = *required),
            E::UserLoggedIn { name, step, recovery } => self.users.change(name, digest, |user| {
                user.failures = super::Failures::default();
                if let Some(totp) = &mut user.totp {
                    totp.last_step = step.unwrap_or(totp.last_step);
                    totp.recovery.retain(|code| Some(code) != recovery.as_ref());
                }
            }),
            E::LoginFailed { .. } => Ok(()),
            _ => Err("it is not about a user"),
        }
    }

    fn fold_wrapped(&mut self, event: &IdentityEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            IdentityEvent::Wrapped { wrapped } => {
                let wrapped = Wrapped { created: ctx.stamp, ..Wrapped::clone(wrapped) };
                self.index_wrapped(&wrapped);
                self.wrapped.add(wrapped.hash, Arc::new(wrapped), digest)
            }
            IdentityEvent::SecretWrapped { wrapped, of: source } => {
                self.wrap_sources.add(source.hash, Arc::new(source.clone()), digest)?;
                self.fold_wrapped(&IdentityEvent::Wrapped { wrapped: wrapped.clone() }, ctx, digest)
            }
            IdentityEvent::Unwrapped { accessor, .. } => {
                let hash = self.wrap_accessors.get(accessor).ok_or("its wrapping does not exist")?;
                let bytes = &mut self.wrapped_bytes;
                self.wrapped.change(hash, digest, |wrapped| {
                    *bytes -= wrapped.payload.len();
                    wrapped.payload = Bytes::new();
                    wrapped.unwrapped = Some(ctx.stamp);
                })
            }
            IdentityEvent::WrappedEnded { accessor, .. } => {
                let hash = self.wrap_accessors.remove(accessor).ok_or("its wrapping does not exist")?;
                let removed = self.wrapped.remove_existing(&hash, digest)?;
                self.wrap_sources.remove(&hash, digest);
                self.wrapped_bytes -= removed.payload.len();
                self.wrap_expiries.remove(&(removed.expires, hash));
                Ok(())
            }
            _ => Err("it is not about a wrapping"),
        }
    }

    fn fold_machine_deleted(&mut self, name: &IdentityName, digest: &mut Digest) -> Result<(), &'static str> {
        let machine = self.machines.remove_existing(name, digest)?;
        self.role_ids.remove(&machine.role_id);
        let accessors: Vec<_> = self.secret_ids_of(name).map(|secret| secret.accessor).collect();
        accessors.into_iter().try_for_each(|accessor| self.remove_secret_id(name, accessor, digest))
    }

    fn remove_secret_id(&mut self, machine: &IdentityName, accessor: Accessor, digest: &mut Digest) -> Result<(), &'static str> {
        let hash = self.secret_id_index.remove(&(machine.clone(), accessor)).ok_or("its secret id does not exist")?;
        let removed = self.secret_ids.remove_existing(&hash, digest)?;
        self.secret_id_options.remove(&hash, digest);
        if let Some(end) = removed.expires {
            self.secret_id_expiries.remove(&(end, hash));
        }
        Ok(())
    }

    fn index_secret_id(&mut self, secret: &SecretId) {
        self.secret_id_index.insert((secret.machine.clone(), secret.accessor), secret.hash);
        self.secret_id_expiries.extend(secret.expires.map(|end| (end, secret.hash)));
    }

    /// Removes all wrapping tokens and their payloads.
    pub(crate) fn clear_wrappings(&mut self, digest: &mut Digest) -> Result<(), &'static str> {
        for (_, hash) in std::mem::take(&mut self.wrap_accessors) {
            self.wrapped.remove_existing(&hash, digest)?;
            self.wrap_sources.remove(&hash, digest);
        }
        self.wrap_expiries = OrdSet::new();
        self.wrapped_bytes = 0;
        Ok(())
    }

    fn index_wrapped(&mut self, wrapped: &Wrapped) {
        self.wrap_accessors.insert(wrapped.accessor, wrapped.hash);
        self.wrap_expiries.insert((wrapped.expires, wrapped.hash));
        self.wrapped_bytes += wrapped.payload.len();
    }
}
