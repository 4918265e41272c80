//! Decides identity commands: tokens, users, machines, certificate roles, issuers, cubbyholes and wrapping.

mod approle;
mod certificates;
mod cubbyhole;
mod grants;
mod invitations;
mod jwt;
mod ldap;
pub(crate) mod login;
mod password;
mod password_change;
mod providers;
mod role_updates;
mod token_attributes;
mod tokens;
mod users;
mod vault_settings;
mod wrapping;

pub(super) use grants::admit;
pub(super) use login::triggers_lockout;
pub(crate) use password_change::wrong_password_event;

use super::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{IdentityCommand, IdentityEvent, IdentitySystemCommand, SecretIdOptions, SecretIdSpec};
use crate::operation::Operation;
use crate::policy::Capability;
use crate::state::State;
use std::collections::BTreeMap;

impl RequestContext<'_> {
    pub(crate) fn decide_identity(&self, command: IdentityCommand) -> DecideResult {
        use IdentityCommand as C;
        match command {
            C::RenewToken { accessor, increment_ms } => self.renew_token(accessor, increment_ms),
            C::ExtendToken { accessor, increment_ms } => self.extend_token(accessor, increment_ms),
            C::LookupToken { accessor } => self.lookup_token(accessor),
            C::CreateUser(spec) => self.create_user(spec, false),
            C::Invite(invite) => self.invite(*invite, false),
            C::ListUsers => self.list_identities(Operation::UserList),
            C::ReadUser { name } => self.read_user(&name),
            C::DisableUser { name } => self.disable_user(name),
            C::EnableUser { name } => self.enable_user(name),
            C::DeleteUser { name } => self.delete_user(name),
            C::UnlockUser { name } => self.unlock_user(name),
            C::SetPassword(change) => self.set_password(change),
            C::ChangePassword { name, password, credential, is_match } => {
                self.change_password(name, password, credential, is_match)
            }
            C::EnrolTotp(spec) => self.enrol_totp(spec),
            C::ConfirmTotp { name, digest, steps } => self.confirm_totp(name, digest, &steps),
            C::RemoveTotp { name } => self.remove_totp(name),
            C::RequireTotp { name, required } => self.require_totp(name, required),
            C::CreateMachine { name, role_id, grants, secret_ttl_ms, secret_uses } => {
                self.create_machine(name, role_id, grants, secret_ttl_ms, secret_uses)
            }
            C::ListMachines => self.list_identities(Operation::MachineList),
            C::DeleteMachine { name } => self.delete_machine(name),
            C::IssueSecretId { machine, hash, ttl_ms, uses } => {
                let options = SecretIdOptions { hash, networks: Vec::new(), metadata: BTreeMap::new() };
                self.issue_secret_id(SecretIdSpec { machine, ttl_ms, uses, terms: options })
            }
            C::IssueSecretIdWith(spec) => self.issue_secret_id(*spec),
            C::Cubbyhole(spec) => self.decide_cubbyhole(spec),
            C::CreateToken(request) => self.create_vault_token(*request),
            C::CreateScopedToken { spec, scope } => self.create_scoped_token(*spec, scope),
            C::RevokeAlone { accessor } => self.revoke_orphan(accessor),
            C::UpdateRole(update) => self.update_role(*update),
            C::RevokeWrapped { accessor } => self.revoke_wrapped(accessor),
            C::ListSecretIds { machine } => self.list_secret_ids(&machine),
            C::RevokeSecretId { machine, accessor } => self.revoke_secret_id(machine, accessor),
            C::Wrap(spec) | C::WrapGiven(spec) => self.wrap(spec),
            C::PutCertRole { name, names, common_names, grants } => self.put_cert_role(name, names, common_names, grants),
            C::ListCertRoles => self.list_identities(Operation::CertRoleList),
            C::DeleteCertRole { name } => self.delete_cert_role(name),
            C::PutIssuer(issuer) => self.put_issuer(*issuer),
            C::PutIssuerWithGroups { issuer, groups_claim } => self.put_issuer_with_groups(*issuer, groups_claim),
            C::ListIssuers => self.list_identities(Operation::IssuerList),
            C::DeleteIssuer { name } => self.delete_issuer(name),
            C::SetUserGrants { name, grants } => self.set_user_grants(name, grants),
            C::SetMachineGrants { name, grants } => self.set_machine_grants(name, grants),
        }
    }

    fn list_identities(&self, operation: Operation) -> DecideResult {
        self.permit_system(Capability::Identities, "")?;
        Ok((vec![Event::Observed { operation, environment: None, subject: String::new() }], CommandReply::Done))
    }
}

/// A decision with one event and an empty reply.
fn done(event: IdentityEvent) -> DecideResult {
    Ok((vec![Event::Identity(event)], CommandReply::Done))
}

/// Identity has no system commands.
pub(crate) fn system_command(_state: &State, _context: &Context, command: &IdentitySystemCommand) -> DecideResult {
    match *command {}
}
