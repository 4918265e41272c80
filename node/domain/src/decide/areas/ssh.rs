//! What may be signed for SSH, and which passwords log in, by whom.

use crate::areas::AreaEvent;
use crate::areas::ssh::{
    Authority, LoginOnce, Part, PasswordWish, Place, SshCommand, SshEvent, SshRole, SshUpkeep, authority_beside, is_meant,
};
use crate::decide::secrets::check_sealed;
use crate::decide::{Answer, Context, Decided, Desk, quota};
use crate::event::Event;
use crate::ids::{Accessor, EnvironmentName, SecretPath, TokenHash};
use crate::limits;
use crate::operation::Operation;
use crate::policy::vault_settings::SSH;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) fn decide(desk: &Desk<'_>, command: &SshCommand) -> Decided {
    use SshCommand as C;
    let areas = &desk.state.areas.ssh;
    match command {
        C::PutAuthority { environment, name, authority } => {
            let place = permitted(desk, Operation::SshAuthorityPut, (environment, name, Part::Authority))?;
            put_authority(desk.state, place, authority)
        }
        C::ReadAuthority { environment, name } => {
            let place = permitted(desk, Operation::SshAuthorityRead, (environment, name, Part::Authority))?;
            known_authority(desk.state, &place)?;
            seen(Operation::SshAuthorityRead, place)
        }
        C::DeleteAuthority { environment, name } => {
            let place = permitted(desk, Operation::SshAuthorityDelete, (environment, name, Part::Authority))?;
            known_authority(desk.state, &place)?;
            done(SshEvent::AuthorityDeleted { place })
        }
        C::PutRole { environment, name, role } => {
            let place = permitted(desk, Operation::SshRolePut, (environment, name, Part::Role))?;
            // Whoever makes a role lets others in to all hosts that trust its folder: he may change whom they trust, too.
            permitted(desk, Operation::SshAuthorityPut, (environment, &authority_beside(name)?, Part::Authority))?;
            role.check()?;
            let known = areas.role(environment, name);
            if known.is_none() && areas.roles(environment).count() >= limits::SSH_ROLES_MAX {
                return Err(Rejection::Limit(format!(
                    "{environment} has reached the limit of {} SSH roles",
                    limits::SSH_ROLES_MAX
                )));
            }
            let version = known.map_or(1, |known| known.version + 1);
            done(SshEvent::RolePut { place, role: Arc::new(SshRole { version, ..SshRole::clone(role) }) })
        }
        C::ReadRole { environment, name } => {
            let place = permitted(desk, Operation::SshRoleRead, (environment, name, Part::Role))?;
            known_role(desk.state, &place)?;
            seen(Operation::SshRoleRead, place)
        }
        C::DeleteRole { environment, name } => {
            let place = permitted(desk, Operation::SshRoleDelete, (environment, name, Part::Role))?;
            known_role(desk.state, &place)?;
            done(SshEvent::RoleDeleted { place })
        }
        C::ListRoles { environment, prefix } => desk.list_for_ssh(environment, Part::Role, prefix, Operation::SshRoleList),
        C::Sign { environment, role, version, wish, issued } => {
            let part = if *issued { Part::Issue } else { Part::Sign };
            let place = permitted(desk, Operation::SshSign, (environment, role, part))?;
            let known = known_role(desk.state, &place)?;
            if known.version != *version {
                return Err(moved(role, known.version, *version));
            }
            let authority = Place::new(environment, &authority_beside(role)?, Part::Authority)?;
            known_authority(desk.state, &authority)?;
            let certificate = known.certificate(base(role), desk.token.principal.as_str(), wish)?;
            desk.state.mount_ttls(environment, SSH, role.as_str()).check(certificate.ttl_ms)?;
            let expires = desk.context.clock.plus_ms(certificate.ttl_ms).as_stamp();
            let (events, _) = done(SshEvent::Signed { place, certificate: Box::new(certificate), expires })?;
            // What a host writes to its log leads to the record.
            Ok((events, Answer::Written { version: desk.seq(0).0, expires: Some(expires) }))
        }
        C::CreatePassword { environment, role, wish } => {
            let place = permitted(desk, Operation::SshPasswordCreate, (environment, role, Part::Password))?;
            desk.create_ssh_password(place, wish)
        }
        C::ListPasswords { environment, roles } => {
            desk.list_for_ssh(environment, Part::Password, roles, Operation::SshPasswordList)
        }
        C::RevokePasswords { environment, roles, accessor } => desk.revoke_ssh_passwords(environment, roles, *accessor),
    }
}

impl Desk<'_> {
    fn list_for_ssh(&self, environment: &EnvironmentName, part: Part, prefix: &str, operation: Operation) -> Decided {
        self.state.check_level(operation)?;
        self.list(environment.clone(), format!("{}{prefix}", part.folder()), operation)
    }

    fn create_ssh_password(&self, place: Place, wish: &PasswordWish) -> Decided {
        let (role, now) = (known_role(self.state, &place)?, self.context.stamp);
        let user = if wish.user.is_empty() { role.default_user.clone() } else { wish.user.clone() };
        if user.len() > limits::USER_BYTES_MAX || user.contains(char::is_control) {
            return Err(Rejection::invalid(format!(
                "a user name can have at most {} bytes, and no control characters",
                limits::USER_BYTES_MAX
            )));
        }
        role.check_login(&user, wish.address)?;
        let mount = self.state.mount_ttls(&place.environment, SSH, place.name.as_str());
        let default_ms = mount.capped(mount.default_ms.unwrap_or(limits::SSH_PASSWORD_MS_USUAL)).min(limits::SSH_PASSWORD_MS_MAX);
        let ttl_ms = if wish.ttl_ms == 0 { default_ms } else { wish.ttl_ms };
        mount.check(ttl_ms)?;
        if !(limits::LEASE_MS_MIN..=limits::SSH_PASSWORD_MS_MAX).contains(&ttl_ms) {
            return Err(Rejection::invalid("a one-time password must be valid for between a second and a day"));
        }
        if self.token.terms.uses_left == Some(1) {
            return Err(Rejection::invalid(
                "this was the last use of the token, so the one-time password would be revoked with it at once: use a token \
                 with more uses",
            ));
        }
        let accessor = Accessor::of(&wish.hash);
        let (all, own) = self.state.areas.ssh.count_passwords(&self.token.principal, now);
        quota::SSH_PASSWORDS.check(all, &self.token.principal, || own)?;
        if self.state.areas.ssh.password(&accessor).is_some() {
            return Err(Rejection::Exists { what: "password".into(), name: accessor.to_string() });
        }
        let password = LoginOnce {
            accessor,
            hash: wish.hash,
            environment: place.environment.clone(),
            role: place.name.clone(),
            user,
            address: wish.address,
            token: self.token.accessor,
            created_by: self.token.principal.clone(),
            created: now,
            expires: now.plus_ms(ttl_ms),
            used: None,
        };
        done(SshEvent::PasswordCreated { place, password: Arc::new(password) })
    }

    /// Whoever asked for a password takes it back without any right.
    fn revoke_ssh_passwords(&self, environment: &EnvironmentName, roles: &str, accessor: Option<Accessor>) -> Decided {
        let operation = Operation::SshPasswordRevoke;
        self.state.check_level(operation)?;
        if roles.len() > limits::SSH_NAME_BYTES_MAX {
            return Err(Rejection::invalid(format!("the name of a role is at most {} bytes", limits::SSH_NAME_BYTES_MAX)));
        }
        let living = self.state.areas.ssh.passwords(environment, self.context.stamp);
        let meant = living
            .filter(|password| is_meant(&password.role, roles) && accessor.is_none_or(|accessor| accessor == password.accessor));
        let meant: Vec<_> = meant.take(limits::LEASES_ENDED_MAX).collect();
        let is_here = !self.asking().is_bound_elsewhere(Some(environment));
        let others = meant.iter().filter(|password| !is_here || password.created_by != self.token.principal);
        for role in others.map(|password| &password.role).collect::<BTreeSet<_>>() {
            permitted(self, operation, (environment, role, Part::Password))?;
        }
        let (about, count) = (format!("{}{roles}", Part::Password.folder()), meant.len() as u64);
        let accessors: Vec<Accessor> = meant.iter().map(|password| password.accessor).collect();
        let event = if accessors.is_empty() {
            Event::Observed { operation, environment: Some(environment.clone()), subject: about }
        } else {
            let environment = environment.clone();
            Event::Area(AreaEvent::Ssh(SshEvent::PasswordsRevoked { environment, about, accessors }))
        };
        Ok((vec![event], Answer::Versions(vec![count])))
    }
}

/// Uses up a password at a host, which has no token: it shows what somebody has typed there.
pub(in crate::decide) fn log_in_once(
    state: &State,
    context: &Context,
    (environment, folder): (&EnvironmentName, &str),
    hash: &TokenHash,
) -> Decided {
    state.check_level(Operation::SshPasswordUse)?;
    let (accessor, now) = (Accessor::of(hash), context.stamp);
    let found = state.areas.ssh.password(&accessor).filter(|password| {
        let is_meant = password.hash == *hash && password.counts_at(now) && password.is_within(environment, folder);
        is_meant && state.token_by_accessor(&password.token).is_some_and(|token| state.is_good_at(token, now))
    });
    // The same words whatever is wrong.
    let unknown = || Rejection::NotLoggedIn("the password is unknown, was used before, or has expired".into());
    let password = found.ok_or_else(unknown)?;
    let place = Place::new(environment, &password.role, Part::Password)?;
    state.check_open_at(environment, place.subject.as_str())?;
    done(SshEvent::PasswordUsed { place, accessor })
}

pub(super) fn upkeep(state: &State, _context: &Context, upkeep: &SshUpkeep) -> Decided {
    let SshUpkeep::Keep { environment, name, sealed } = upkeep;
    let place = Place::new(environment, name, Part::Authority)?;
    if !known_authority(state, &place)?.key.sealed.seal.is_renewed_by(&sealed.seal) {
        return Err(Rejection::invalid("the certificate authority's key changed while it was being re-encrypted"));
    }
    check_sealed(sealed, &state.environment(environment)?.about.keys)?;
    done(SshEvent::AuthorityKept { place, sealed: sealed.clone() })
}

fn done(event: SshEvent) -> Decided {
    Ok((vec![Event::Area(AreaEvent::Ssh(event))], Answer::Done))
}

fn seen(operation: Operation, place: Place) -> Decided {
    let (environment, subject) = (Some(place.environment), place.subject.to_string());
    Ok((vec![Event::Observed { operation, environment, subject }], Answer::Done))
}

/// That the caller may do this, whether something of that name exists or not.
fn permitted(
    desk: &Desk<'_>,
    operation: Operation,
    (environment, name, part): (&EnvironmentName, &SecretPath, Part),
) -> Result<Place, Rejection> {
    let place = Place::new(environment, name, part)?;
    desk.permit_operation(operation, environment, place.subject.clone())?;
    Ok(place)
}

fn known_authority<'a>(state: &'a State, place: &Place) -> Result<&'a Arc<Authority>, Rejection> {
    let found = state.areas.ssh.authority(&place.environment, &place.name);
    found.ok_or_else(|| Rejection::not_found("SSH authority", format!("{} in {}", place.name, place.environment)))
}

fn known_role<'a>(state: &'a State, place: &Place) -> Result<&'a Arc<SshRole>, Rejection> {
    let found = state.areas.ssh.role(&place.environment, &place.name);
    found.ok_or_else(|| Rejection::not_found("SSH role", format!("{} in {}", place.name, place.environment)))
}

fn put_authority(state: &State, place: Place, authority: &Authority) -> Decided {
    if authority_beside(&place.name)? != place.name {
        return Err(Rejection::invalid("an SSH certificate authority must be named ca, in the same folder as its roles"));
    }
    if known_authority(state, &place).is_ok() {
        // Whatever it signs is trusted by name: nobody replaces it by chance.
        let name = format!("{} in {}", place.name, place.environment);
        return Err(Rejection::Exists { what: "SSH authority".into(), name });
    }
    if state.areas.ssh.authorities(&place.environment).count() >= limits::SSH_AUTHORITIES_MAX {
        let most = limits::SSH_AUTHORITIES_MAX;
        return Err(Rejection::Limit(format!(
            "{} has reached the limit of {most} SSH certificate authorities",
            place.environment
        )));
    }
    if !authority.kind.signs() || authority.key.number != 1 {
        return Err(Rejection::invalid("the key of an SSH certificate authority must be a signing key at version 1"));
    }
    if authority.key.varying_bytes() > limits::TRANSIT_VERSION_BYTES_MAX {
        return Err(Rejection::Limit(format!(
            "the key of a certificate authority can be at most {} bytes",
            limits::TRANSIT_VERSION_BYTES_MAX
        )));
    }
    check_sealed(&authority.key.sealed, &state.environment(&place.environment)?.about.keys)?;
    done(SshEvent::AuthorityPut { place, authority: Arc::new(authority.clone()) })
}

/// The name without its folders.
fn base(name: &SecretPath) -> &str {
    name.as_str().rsplit('/').next().unwrap_or_default()
}

fn moved(role: &SecretPath, found: u64, expected: u64) -> Rejection {
    Rejection::Conflict { path: format!("SSH role {role}"), found: format!("v{found}"), expected: format!("v{expected}") }
}
