//! Authorizes and decides SSH commands: CAs, roles, key signing and one-time passwords.

use crate::areas::AreaEvent;
use crate::areas::ssh::{
    Authority, OneTimePassword, PasswordSpec, PathKind, SshCommand, SshEvent, SshRole, SshSystemCommand, SshTarget,
    authority_for, matches_role,
};
use crate::decide::secrets::check_sealed;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext, quota};
use crate::event::Event;
use crate::ids::{Accessor, EnvironmentName, SecretPath, TokenHash};
use crate::limits;
use crate::operation::Operation;
use crate::policy::vault_settings::SSH;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &SshCommand) -> DecideResult {
    use SshCommand as C;
    let ssh = &ctx.state.areas.ssh;
    match command {
        C::PutAuthority { environment, name, authority } => {
            let target = authorize(ctx, Operation::SshAuthorityPut, environment, name, PathKind::Authority)?;
            put_authority(ctx.state, target, authority)
        }
        C::ReadAuthority { environment, name } => {
            let target = authorize(ctx, Operation::SshAuthorityRead, environment, name, PathKind::Authority)?;
            find_authority(ctx.state, &target)?;
            record_read(Operation::SshAuthorityRead, target)
        }
        C::DeleteAuthority { environment, name } => {
            let target = authorize(ctx, Operation::SshAuthorityDelete, environment, name, PathKind::Authority)?;
            find_authority(ctx.state, &target)?;
            done(SshEvent::AuthorityDeleted { place: target })
        }
        C::PutRole { environment, name, role } => {
            let target = authorize(ctx, Operation::SshRolePut, environment, name, PathKind::Role)?;
            // A role grants access to all hosts that trust its folder's CA, so its author needs permission to write that CA too.
            authorize(ctx, Operation::SshAuthorityPut, environment, &authority_for(name)?, PathKind::Authority)?;
            role.check()?;
            let existing = ssh.role(environment, name);
            if existing.is_none() && ssh.roles(environment).count() >= limits::SSH_ROLES_MAX {
                return Err(Rejection::Limit(format!(
                    "{environment} has reached the limit of {} SSH roles",
                    limits::SSH_ROLES_MAX
                )));
            }
            let version = existing.map_or(1, |existing| existing.version + 1);
            done(SshEvent::RolePut { place: target, role: Arc::new(SshRole { version, ..SshRole::clone(role) }) })
        }
        C::ReadRole { environment, name } => {
            let target = authorize(ctx, Operation::SshRoleRead, environment, name, PathKind::Role)?;
            find_role(ctx.state, &target)?;
            record_read(Operation::SshRoleRead, target)
        }
        C::DeleteRole { environment, name } => {
            let target = authorize(ctx, Operation::SshRoleDelete, environment, name, PathKind::Role)?;
            find_role(ctx.state, &target)?;
            done(SshEvent::RoleDeleted { place: target })
        }
        C::ListRoles { environment, prefix } => ctx.list_for_ssh(environment, PathKind::Role, prefix, Operation::SshRoleList),
        C::Sign { environment, role, version, spec, issued } => {
            let kind = if *issued { PathKind::Issue } else { PathKind::Sign };
            let target = authorize(ctx, Operation::SshSign, environment, role, kind)?;
            let existing = find_role(ctx.state, &target)?;
            if existing.version != *version {
                return Err(conflict(role, existing.version, *version));
            }
            let authority = SshTarget::new(environment, &authority_for(role)?, PathKind::Authority)?;
            find_authority(ctx.state, &authority)?;
            let certificate = existing.certificate(base_name(role), ctx.token.principal.as_str(), spec)?;
            ctx.state.mount_ttls(environment, SSH, role.as_str()).check(certificate.ttl_ms)?;
            let expires = ctx.context.clock.plus_ms(certificate.ttl_ms).as_stamp();
            let (events, _) = done(SshEvent::Signed { place: target, certificate: Box::new(certificate), expires })?;
            // The record number links a host's log entry to the audit record.
            Ok((events, CommandReply::Written { version: ctx.seq(0).0, expires: Some(expires) }))
        }
        C::CreatePassword { environment, role, spec } => {
            let target = authorize(ctx, Operation::SshPasswordCreate, environment, role, PathKind::Password)?;
            ctx.create_ssh_password(target, spec)
        }
        C::ListPasswords { environment, roles } => {
            ctx.list_for_ssh(environment, PathKind::Password, roles, Operation::SshPasswordList)
        }
        C::RevokePasswords { environment, roles, accessor } => ctx.revoke_ssh_passwords(environment, roles, *accessor),
    }
}

impl RequestContext<'_> {
    fn list_for_ssh(&self, environment: &EnvironmentName, kind: PathKind, prefix: &str, operation: Operation) -> DecideResult {
        self.list(environment.clone(), format!("{}{prefix}", kind.folder()), operation)
    }

    fn create_ssh_password(&self, target: SshTarget, spec: &PasswordSpec) -> DecideResult {
        let role = find_role(self.state, &target)?;
        let now = self.context.stamp;
        let user = if spec.user.is_empty() { role.default_user.clone() } else { spec.user.clone() };
        if user.len() > limits::USER_BYTES_MAX || user.contains(char::is_control) {
            return Err(Rejection::invalid(format!(
                "a user name can have at most {} bytes, and no control characters",
                limits::USER_BYTES_MAX
            )));
        }
        role.check_login(&user, spec.address)?;
        let mount = self.state.mount_ttls(&target.environment, SSH, target.name.as_str());
        let default_ms =
            mount.capped(mount.default_ms.unwrap_or(limits::SSH_PASSWORD_MS_DEFAULT)).min(limits::SSH_PASSWORD_MS_MAX);
        let ttl_ms = if spec.ttl_ms == 0 { default_ms } else { spec.ttl_ms };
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
        let accessor = Accessor::from_hash(&spec.hash);
        let (all, own) = self.state.areas.ssh.count_passwords(&self.token.principal, now);
        quota::SSH_PASSWORDS.check(all, &self.token.principal, || own)?;
        if self.state.areas.ssh.password(&accessor).is_some() {
            return Err(Rejection::Exists { what: "password".into(), name: accessor.to_string() });
        }
        let password = OneTimePassword {
            accessor,
            hash: spec.hash,
            environment: target.environment.clone(),
            role: target.name.clone(),
            user,
            address: spec.address,
            token: self.token.accessor,
            created_by: self.token.principal.clone(),
            created: now,
            expires: now.plus_ms(ttl_ms),
            used: None,
        };
        done(SshEvent::PasswordCreated { place: target, password: Arc::new(password) })
    }

    /// Callers need no permission to revoke their own passwords.
    fn revoke_ssh_passwords(&self, environment: &EnvironmentName, roles: &str, accessor: Option<Accessor>) -> DecideResult {
        let operation = Operation::SshPasswordRevoke;
        if roles.len() > limits::SSH_NAME_BYTES_MAX {
            return Err(Rejection::invalid(format!("the name of a role is at most {} bytes", limits::SSH_NAME_BYTES_MAX)));
        }
        let active = self.state.areas.ssh.passwords(environment, self.context.stamp);
        let selected = active.filter(|password| {
            matches_role(&password.role, roles) && accessor.is_none_or(|accessor| accessor == password.accessor)
        });
        let selected: Vec<_> = selected.take(limits::LEASES_REVOKED_MAX).collect();
        let is_in_scope = !self.access().is_out_of_scope(Some(environment));
        let others = selected.iter().filter(|password| !is_in_scope || password.created_by != self.token.principal);
        for role in others.map(|password| &password.role).collect::<BTreeSet<_>>() {
            authorize(self, operation, environment, role, PathKind::Password)?;
        }
        let subject = format!("{}{roles}", PathKind::Password.folder());
        let count = selected.len() as u64;
        let accessors: Vec<Accessor> = selected.iter().map(|password| password.accessor).collect();
        let event = if accessors.is_empty() {
            Event::Observed { operation, environment: Some(environment.clone()), subject }
        } else {
            let environment = environment.clone();
            Event::Area(AreaEvent::Ssh(SshEvent::PasswordsRevoked { environment, about: subject, accessors }))
        };
        Ok((vec![event], CommandReply::Versions(vec![count])))
    }
}

/// Verifies and consumes a one-time password. The SSH host that submits it has no token.
pub(in crate::decide) fn redeem_otp(
    state: &State,
    context: &Context,
    environment: &EnvironmentName,
    folder: &str,
    hash: &TokenHash,
) -> DecideResult {
    let accessor = Accessor::from_hash(hash);
    let now = context.stamp;
    let found = state.areas.ssh.password(&accessor).filter(|password| {
        let is_match = password.hash == *hash && password.is_valid_at(now) && password.is_within(environment, folder);
        is_match && state.token_since(&password.token, password.created).is_some_and(|token| state.is_active_at(token, now))
    });
    // One message for all causes, so that it reveals nothing.
    let unknown = || Rejection::NotLoggedIn("the password is unknown, was used before, or has expired".into());
    let password = found.ok_or_else(unknown)?;
    let target = SshTarget::new(environment, &password.role, PathKind::Password)?;
    state.check_unsealed_at(environment, target.subject.as_str())?;
    done(SshEvent::PasswordUsed { place: target, accessor })
}

pub(super) fn system_command(state: &State, _context: &Context, system_command: &SshSystemCommand) -> DecideResult {
    let SshSystemCommand::Keep { environment, name, sealed } = system_command;
    let target = SshTarget::new(environment, name, PathKind::Authority)?;
    if !find_authority(state, &target)?.key.sealed.seal.is_rewrapped_as(&sealed.seal) {
        return Err(Rejection::invalid("the certificate authority's key changed while it was being re-encrypted"));
    }
    check_sealed(sealed, &state.environment(environment)?.metadata.keys)?;
    done(SshEvent::AuthorityKept { place: target, sealed: sealed.clone() })
}

fn done(event: SshEvent) -> DecideResult {
    Ok((vec![Event::Area(AreaEvent::Ssh(event))], CommandReply::Done))
}

fn record_read(operation: Operation, target: SshTarget) -> DecideResult {
    let environment = Some(target.environment);
    let subject = target.subject.to_string();
    Ok((vec![Event::Observed { operation, environment, subject }], CommandReply::Done))
}

/// Authorizes the operation, whether or not the named object exists.
fn authorize(
    ctx: &RequestContext<'_>,
    operation: Operation,
    environment: &EnvironmentName,
    name: &SecretPath,
    kind: PathKind,
) -> Result<SshTarget, Rejection> {
    let target = SshTarget::new(environment, name, kind)?;
    ctx.permit_authority_operation(operation, environment, &target.subject)?;
    Ok(target)
}

fn find_authority<'a>(state: &'a State, target: &SshTarget) -> Result<&'a Arc<Authority>, Rejection> {
    let found = state.areas.ssh.authority(&target.environment, &target.name);
    found.ok_or_else(|| Rejection::missing(ObjectKind::SshAuthority, format!("{} in {}", target.name, target.environment)))
}

fn find_role<'a>(state: &'a State, target: &SshTarget) -> Result<&'a Arc<SshRole>, Rejection> {
    let found = state.areas.ssh.role(&target.environment, &target.name);
    found.ok_or_else(|| Rejection::missing(ObjectKind::SshRole, format!("{} in {}", target.name, target.environment)))
}

fn put_authority(state: &State, target: SshTarget, authority: &Authority) -> DecideResult {
    if authority_for(&target.name)? != target.name {
        return Err(Rejection::invalid("an SSH certificate authority must be named ca, in the same folder as its roles"));
    }
    if find_authority(state, &target).is_ok() {
        // Hosts trust the existing CA, so it must not be overwritten by accident.
        let name = format!("{} in {}", target.name, target.environment);
        return Err(Rejection::existing(ObjectKind::SshAuthority, name));
    }
    if state.areas.ssh.authorities(&target.environment).count() >= limits::SSH_AUTHORITIES_MAX {
        let max = limits::SSH_AUTHORITIES_MAX;
        return Err(Rejection::Limit(format!(
            "{} has reached the limit of {max} SSH certificate authorities",
            target.environment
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
    check_sealed(&authority.key.sealed, &state.environment(&target.environment)?.metadata.keys)?;
    done(SshEvent::AuthorityPut { place: target, authority: Arc::new(authority.clone()) })
}

/// The name without its folders.
fn base_name(name: &SecretPath) -> &str {
    name.as_str().rsplit('/').next().unwrap_or_default()
}

fn conflict(role: &SecretPath, found: u64, expected: u64) -> Rejection {
    Rejection::outdated(format!("SSH role {role}"), found, expected)
}
