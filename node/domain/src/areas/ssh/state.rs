//! All authorities, roles and passwords, as the records have made them.

use super::authority::Authority;
use super::command::{SshCommand, SshUpkeep};
use super::event::SshEvent;
use super::otp::LoginOnce;
use super::paths::Place;
use super::role::SshRole;
use crate::areas::Area;
use crate::areas::transit::KeyVersion;
use crate::ids::{Accessor, EnvironmentName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::record::{At, Digest};
use crate::sealed::Sealed;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Things with names, in all environments.
type Named<T> = OrdMap<EnvironmentName, OrdMap<SecretPath, Arc<T>>>;

/// Makes the row of a snapshot from one thing, its environment and its name.
type RowOf<T> = fn(EnvironmentName, SecretPath, Arc<T>) -> SshRow;

/// The part of the state that is about SSH. A persistent structure: a clone costs nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ssh {
    authorities: Named<Authority>,
    roles: Named<SshRole>,
    passwords: OrdMap<Accessor, Arc<LoginOnce>>,
}

/// One row of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SshRow {
    Authority(EnvironmentName, SecretPath, Arc<Authority>),
    Role(EnvironmentName, SecretPath, Arc<SshRole>),
    Password(Arc<LoginOnce>),
}

impl Ssh {
    /// The authority with this name.
    #[must_use]
    pub fn authority(&self, environment: &EnvironmentName, name: &SecretPath) -> Option<&Arc<Authority>> {
        self.authorities.get(environment)?.get(name)
    }

    /// The authorities of an environment, by name.
    pub fn authorities(&self, environment: &EnvironmentName) -> impl Iterator<Item = (&SecretPath, &Arc<Authority>)> {
        self.authorities.get(environment).into_iter().flatten()
    }

    /// The role with this name.
    #[must_use]
    pub fn role(&self, environment: &EnvironmentName, name: &SecretPath) -> Option<&Arc<SshRole>> {
        self.roles.get(environment)?.get(name)
    }

    /// The roles of an environment, by name.
    pub fn roles(&self, environment: &EnvironmentName) -> impl Iterator<Item = (&SecretPath, &Arc<SshRole>)> {
        self.roles.get(environment).into_iter().flatten()
    }

    /// The password that records name so.
    #[must_use]
    pub fn password(&self, accessor: &Accessor) -> Option<&Arc<LoginOnce>> {
        self.passwords.get(accessor)
    }

    /// Passwords of an environment by which somebody may still log in, as far as time says.
    pub fn passwords(&self, environment: &EnvironmentName, now: Stamp) -> impl Iterator<Item = &Arc<LoginOnce>> {
        self.passwords.values().filter(move |password| password.environment == *environment && password.counts_at(now))
    }

    /// How many passwords are remembered, and how many of them this principal may still use.
    #[must_use]
    pub fn count_passwords(&self, principal: &PrincipalName, now: Stamp) -> (usize, usize) {
        let own = self.passwords.values().filter(|password| password.created_by == *principal && password.counts_at(now));
        (self.passwords.len(), own.count())
    }

    fn replace_password(&mut self, password: LoginOnce, digest: &mut Digest) {
        let password = Arc::new(password);
        digest.add(Ssh::ROWS, &SshRow::Password(password.clone()));
        self.passwords
            .insert(password.accessor, password)
            .into_iter()
            .for_each(|old| digest.subtract(Ssh::ROWS, &SshRow::Password(old)));
    }

    fn drop_password(&mut self, accessor: &Accessor, digest: &mut Digest) -> Result<(), &'static str> {
        let gone = self.passwords.remove(accessor).ok_or("its password does not exist")?;
        digest.subtract(Ssh::ROWS, &SshRow::Password(gone));
        Ok(())
    }
}

/// A key that is new was made when its record was.
fn stamped(authority: &Authority, at: &At<'_>) -> Arc<Authority> {
    let key = KeyVersion { created: at.stamp, ..KeyVersion::clone(&authority.key) };
    Arc::new(Authority { kind: authority.kind, key: Arc::new(key) })
}

fn put<T>(named: &mut Named<T>, place: &Place, new: Arc<T>, row: RowOf<T>, digest: &mut Digest) {
    let row_of = |thing: &Arc<T>| row(place.environment.clone(), place.name.clone(), thing.clone());
    digest.add(Ssh::ROWS, &row_of(&new));
    let old = named.entry(place.environment.clone()).or_default().insert(place.name.clone(), new);
    old.iter().for_each(|old| digest.subtract(Ssh::ROWS, &row_of(old)));
}

fn remove<T>(named: &mut Named<T>, place: &Place, row: RowOf<T>, digest: &mut Digest) -> Result<(), &'static str> {
    let home = named.get_mut(&place.environment).ok_or("its environment has none")?;
    let gone = home.remove(&place.name).ok_or("it does not exist")?;
    digest.subtract(Ssh::ROWS, &row(place.environment.clone(), place.name.clone(), gone));
    Ok(())
}

fn rows_of<T>(named: &Named<T>, row: RowOf<T>) -> impl Iterator<Item = SshRow> {
    named.iter().flat_map(move |(environment, home)| {
        home.iter().map(move |(name, thing)| row(environment.clone(), name.clone(), thing.clone()))
    })
}

impl Area for Ssh {
    type Command = SshCommand;
    type Upkeep = SshUpkeep;
    type Event = SshEvent;
    type Row = SshRow;

    const ROWS: u8 = 232;

    fn fold(&mut self, event: &SshEvent, at: &At<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            SshEvent::Signed { .. } => {}
            SshEvent::AuthorityPut { place, authority } => {
                put(&mut self.authorities, place, stamped(authority, at), SshRow::Authority, digest);
            }
            SshEvent::AuthorityDeleted { place } => remove(&mut self.authorities, place, SshRow::Authority, digest)?,
            SshEvent::AuthorityKept { place, sealed } => {
                let known = self.authority(&place.environment, &place.name).ok_or("its authority does not exist")?;
                if known.key.sealed.seal.value_id != sealed.seal.value_id {
                    return Err("it is not the key that it seals anew");
                }
                let key = KeyVersion { sealed: Sealed::clone(sealed), ..KeyVersion::clone(&known.key) };
                let authority = Authority { kind: known.kind, key: Arc::new(key) };
                put(&mut self.authorities, place, Arc::new(authority), SshRow::Authority, digest);
            }
            SshEvent::RolePut { place, role } => put(&mut self.roles, place, role.clone(), SshRow::Role, digest),
            SshEvent::RoleDeleted { place } => remove(&mut self.roles, place, SshRow::Role, digest)?,
            SshEvent::PasswordCreated { password, .. } => {
                // A few at a time: those that are over never outnumber those that come.
                let over = self.passwords.values().filter(|known| known.is_over(at.stamp)).take(limits::ENDED_SWEPT_MAX);
                let over: Vec<Accessor> = over.map(|known| known.accessor).collect();
                over.iter().try_for_each(|accessor| self.drop_password(accessor, digest))?;
                self.replace_password(LoginOnce::clone(password), digest);
            }
            SshEvent::PasswordUsed { accessor, .. } => {
                let known = self.passwords.get(accessor).ok_or("its password does not exist")?;
                self.replace_password(LoginOnce { used: Some(at.stamp), ..LoginOnce::clone(known) }, digest);
            }
            SshEvent::PasswordsRevoked { accessors, .. } => {
                accessors.iter().try_for_each(|accessor| self.drop_password(accessor, digest))?;
            }
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = SshRow> + '_ {
        let authorities = rows_of(&self.authorities, SshRow::Authority);
        authorities.chain(rows_of(&self.roles, SshRow::Role)).chain(self.passwords.values().cloned().map(SshRow::Password))
    }

    fn take(&mut self, row: SshRow) {
        match row {
            SshRow::Authority(environment, name, authority) => {
                self.authorities.entry(environment).or_default().insert(name, authority);
            }
            SshRow::Role(environment, name, role) => drop(self.roles.entry(environment).or_default().insert(name, role)),
            SshRow::Password(password) => drop(self.passwords.insert(password.accessor, password)),
        }
    }

    fn new_names<'a>(&self, event: &'a SshEvent) -> Vec<&'a str> {
        let (place, is_known) = match event {
            SshEvent::AuthorityPut { place, .. } => (place, self.authority(&place.environment, &place.name).is_some()),
            SshEvent::RolePut { place, .. } => (place, self.role(&place.environment, &place.name).is_some()),
            _ => return Vec::new(),
        };
        if is_known { Vec::new() } else { vec![place.name.as_str()] }
    }

    fn sealed_by(&self, environment: &EnvironmentName, version: u32) -> Option<&'static str> {
        let mut authorities = self.authorities(environment);
        authorities.any(|(_, known)| known.key.sealed.seal.key_version == version).then_some("the key of an SSH authority")
    }
}
