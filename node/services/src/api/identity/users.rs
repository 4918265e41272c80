//! The gRPC service `Users`: password users and their second factors.

use super::{grants_to_proto, identity, last_used_ms, parse_grants};
use crate::api::{convert, leavers, warnings};
use crate::authn::totp;
use crate::request::{Call, Caller, Committed, Reply, ServiceContext, served};
use node_core::status::Refused;
use node_domain::identity::{IdentityCommand, PasswordChange, TotpSpec, User, UserSpec, Wrapped};
use node_domain::ids::{IdentityName, PrincipalName};
use node_domain::operation::{Operation, SAFE_DEFAULTS_LEVEL};
use node_domain::policy::Capability;
use node_domain::token::Login;
use node_domain::{Reason, Rejection};
use proto::v1;
use std::sync::Arc;

pub(crate) struct UsersService(pub(crate) Arc<ServiceContext>);

impl UsersService {
    async fn add_last_uses(&self, users: &mut [v1::User]) {
        let names = users.iter().map(|user| user.name.clone()).collect();
        let created_ms = users.iter().map(|user| user.created_at_ms).min();
        let uses = last_used_ms(&self.0, names, created_ms).await;
        users.iter_mut().zip(uses).for_each(|(user, last)| user.last_used_at_ms = last);
    }

    async fn change(
        &self,
        call: Call<v1::UserRequest>,
        operation: Operation,
        command: impl FnOnce(IdentityName) -> IdentityCommand,
    ) -> Reply<v1::UserResponse> {
        let (caller, message) = self.0.receive_change(call, operation);
        let parsed = IdentityName::parse(&message.name).map(|name| identity(command(name))).map_err(Rejection::from);
        let done = self.0.submit(&caller, &message, parsed).await?;
        if operation == Operation::UserTotpRemove {
            warn_if_totp_missing(&caller, &done, &message.name);
        }
        let is_leaving = matches!(operation, Operation::UserDisable | Operation::UserDelete);
        let leaver = PrincipalName::parse(&message.name).ok().filter(|_| is_leaving);
        let has_remaining = leaver.is_some_and(|name| leavers::leftover_warning(&done.view.state, &name, |_| false).is_some());
        Ok(v1::UserResponse { index: done.index, has_remaining })
    }

    async fn set_totp_requirement(&self, call: Call<v1::UserRequest>, required: bool) -> Reply<v1::User> {
        let (caller, message) = self.0.receive_change(call, Operation::UserRequireTotp);
        let name = IdentityName::parse(&message.name).map_err(Rejection::from);
        let command = name.map(|name| identity(IdentityCommand::RequireTotp { name, required }));
        let done = self.0.submit(&caller, &message, command).await?;
        let changed = find_user(&done, &message.name)?;
        // No warning for an invited user, who must enrol a second factor to accept the invitation.
        if changed.requires_totp && changed.totp.is_none() && pending_invitation(&done, changed).is_none() {
            let name = &changed.name;
            caller.warn(format!(
                "{name} has no second factor, and cannot log in again without one. Send an invitation that enrols one (`holdfast user \
                 reset {name} --totp`), or have them run `holdfast user totp enrol {name}` while they are still logged in"
            ));
        }
        Ok(to_proto(&done, changed))
    }

    async fn password_change(&self, caller: &Caller, message: &v1::SetPasswordRequest) -> Result<IdentityCommand, Rejection> {
        self.0.check_authenticated(caller).await?;
        let name = IdentityName::parse(&message.name)?;
        let is_own = caller
            .token(&self.0.view())
            .is_ok_and(|token| token.login == Login::Password && token.principal.as_str() == name.as_str());
        if !is_own {
            self.0.authorize(caller, Capability::Identities, None, name.as_str()).await?;
        }
        let passwords = &self.0.authn.passwords;
        let waiter = caller.waiter();
        let password = passwords.hash(name.as_str(), &message.password, self.0.barrier.entropy(), waiter).await?;
        if message.current.is_empty() {
            return Ok(IdentityCommand::SetPassword(PasswordChange { name, password, proven: None }));
        }
        let view = self.0.view();
        let user = view.state.identity().user(&name);
        let credential = user.map_or(0, |user| user.credential);
        let is_match = passwords.verify(&message.current, user.and_then(|user| user.password.as_ref()), waiter).await?;
        // A leader of the previous release cannot count a wrong guess, so during an upgrade only one's own password is checked.
        match view.state.check_feature(SAFE_DEFAULTS_LEVEL, "checking another user's current password") {
            Ok(()) => Ok(IdentityCommand::ChangePassword { name, password, credential, is_match }),
            Err(too_early) if !is_own => Err(too_early),
            Err(_) if is_match => Ok(IdentityCommand::SetPassword(PasswordChange { name, password, proven: Some(credential) })),
            Err(_) => Err(Rejection::invalid(Reason::WrongPassword { name: name.to_string() }.to_string())),
        }
    }

    fn confirm_command(&self, message: &v1::ConfirmTotpRequest) -> Result<IdentityCommand, Rejection> {
        let name = IdentityName::parse(&message.name)?;
        let view = self.0.view();
        let pending = view.state.identity().user(&name).and_then(|user| user.totp_pending.as_ref());
        let (digest, steps) = match pending {
            Some(pending) => {
                let now = self.0.authn.clock.now();
                let steps = totp::matching_steps(&self.0.barrier, &name, &pending.sealed, &message.code, now);
                let fault = |error| Rejection::NodeFault(Refused::fault("decrypt a second factor", &error).to_string());
                (pending.digest, steps.map_err(fault)?)
            }
            None => ([0; 32], Vec::new()),
        };
        Ok(IdentityCommand::ConfirmTotp { name, digest, steps })
    }
}

fn find_user<'a>(done: &'a Committed, name: &str) -> Result<&'a User, Refused> {
    let name = IdentityName::parse(name).map_err(|error| Refused::invalid_argument(error.to_string()))?;
    let user = done.view.state.identity().user(&name);
    user.ok_or_else(|| Refused::not_found(format!("user {name} was deleted meanwhile")))
}

fn warn_if_totp_missing(caller: &Caller, done: &Committed, name: &str) {
    if find_user(done, name).is_ok_and(|user| user.requires_totp && user.totp.is_none() && !user.is_invited()) {
        caller.warn(format!(
            "{name} cannot log in without a second factor: enrol one, or send a reset link (`holdfast user reset {name}`)"
        ));
    }
}

fn pending_invitation<'a>(done: &'a Committed, user: &User) -> Option<&'a Wrapped> {
    let state = &done.view.state;
    state.identity().wrapped(user.invitation()?).filter(|link| state.stamp() < link.expires && !user.disabled)
}

fn to_proto(done: &Committed, user: &User) -> v1::User {
    v1::User {
        name: user.name.to_string(),
        grants: Some(grants_to_proto(&user.grants)),
        disabled: user.disabled,
        requires_totp: user.requires_totp,
        has_totp: user.totp.is_some(),
        recovery_codes_left: user.totp.as_ref().map_or(0, |totp| u32::try_from(totp.recovery.len()).unwrap_or(u32::MAX)),
        locked_until_ms: convert::ms_or_zero(user.failures.locked_until),
        failures: u32::try_from(user.failures.recent.len()).unwrap_or(u32::MAX),
        created_at_ms: user.created.as_ms(),
        created_by: user.created_by.to_string(),
        last_used_at_ms: 0,
        warnings: Vec::new(),
        invited: user.is_invited(),
        invitation_expires_at_ms: convert::ms_or_zero(pending_invitation(done, user).map(|link| link.expires)),
    }
}

served! { users_server::Users for UsersService }

impl UsersService {
    async fn create(&self, call: Call<v1::CreateUserRequest>) -> Reply<v1::User> {
        let (caller, message) = self.0.receive_sensitive(call, Operation::UserCreate, |message: &mut v1::CreateUserRequest| {
            zeroize::Zeroize::zeroize(&mut message.password);
        });
        let parse = async || {
            let name = IdentityName::parse(&message.name)?;
            // Hashing is expensive, so the permission is checked first.
            self.0.authorize(&caller, Capability::Identities, None, name.as_str()).await?;
            let grants = parse_grants(message.grants.as_ref())?;
            let waiter = caller.waiter();
            let password =
                self.0.authn.passwords.hash(name.as_str(), &message.password, self.0.barrier.entropy(), waiter).await?;
            let spec = UserSpec { name, password, grants, requires_totp: message.requires_totp };
            Ok(identity(IdentityCommand::CreateUser(spec)))
        };
        let command = parse().await;
        let name = PrincipalName::parse(&message.name).map_err(Rejection::from);
        let was_linked = name.as_ref().is_ok_and(|name| self.0.view().state.areas().entities.alias_for(name).is_some());
        let done = self.0.submit(&caller, &message, command).await?;
        warn_if_totp_missing(&caller, &done, &message.name);
        warnings::check_grants(&caller, message.grants.as_ref());
        let name = name?;
        let warnings =
            leavers::reuse_warnings(was_linked, &done.view.state, &name, |item| leavers::is_visible_to(&caller, &done, item));
        Ok(v1::User { warnings, ..to_proto(&done, find_user(&done, &message.name)?) })
    }

    async fn list(&self, call: Call<v1::ListUsersRequest>) -> Reply<v1::ListUsersResponse> {
        let (caller, message) = self.0.receive(call, Operation::UserList);
        let done = self.0.submit(&caller, &message, Ok(identity(IdentityCommand::ListUsers))).await?;
        let mut users: Vec<v1::User> = done.view.state.identity().users().map(|user| to_proto(&done, user)).collect();
        self.add_last_uses(&mut users).await;
        Ok(v1::ListUsersResponse { users })
    }

    async fn get(&self, call: Call<v1::UserRequest>) -> Reply<v1::User> {
        let (caller, message) = self.0.receive(call, Operation::UserRead);
        let parsed = IdentityName::parse(&message.name).map(|name| identity(IdentityCommand::ReadUser { name }));
        let done = self.0.submit(&caller, &message, parsed.map_err(Rejection::from)).await?;
        let mut response = to_proto(&done, find_user(&done, &message.name)?);
        self.add_last_uses(std::slice::from_mut(&mut response)).await;
        Ok(response)
    }

    async fn disable(&self, call: Call<v1::UserRequest>) -> Reply<v1::UserResponse> {
        self.change(call, Operation::UserDisable, |name| IdentityCommand::DisableUser { name }).await
    }

    async fn enable(&self, call: Call<v1::UserRequest>) -> Reply<v1::UserResponse> {
        self.change(call, Operation::UserEnable, |name| IdentityCommand::EnableUser { name }).await
    }

    async fn delete(&self, call: Call<v1::UserRequest>) -> Reply<v1::UserResponse> {
        self.change(call, Operation::UserDelete, |name| IdentityCommand::DeleteUser { name }).await
    }

    async fn unlock(&self, call: Call<v1::UserRequest>) -> Reply<v1::UserResponse> {
        self.change(call, Operation::UserUnlock, |name| IdentityCommand::UnlockUser { name }).await
    }

    async fn set_grants(&self, call: Call<v1::SetGrantsRequest>) -> Reply<v1::User> {
        let (caller, message) = self.0.receive_change(call, Operation::UserGrant);
        let parse = || {
            let name = IdentityName::parse(&message.name)?;
            let grants = parse_grants(message.grants.as_ref())?;
            Ok::<_, Rejection>(identity(IdentityCommand::SetUserGrants { name, grants }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        warnings::check_grants(&caller, message.grants.as_ref());
        let changed = find_user(&done, &message.name)?;
        if let Some(link) = pending_invitation(&done, changed) {
            let name = &changed.name;
            let inviter = &link.created_by;
            caller.warn(format!(
                "{name} has not accepted the invitation from {inviter}: anyone with that link gets these permissions"
            ));
        }
        Ok(to_proto(&done, changed))
    }

    async fn set_password(&self, call: Call<v1::SetPasswordRequest>) -> Reply<v1::UserResponse> {
        let (caller, message) =
            self.0.receive_sensitive(call, Operation::UserPassword, |message: &mut v1::SetPasswordRequest| {
                zeroize::Zeroize::zeroize(&mut message.password);
                zeroize::Zeroize::zeroize(&mut message.current);
            });
        let build = || async { self.password_change(&caller, &message).await.map(identity) };
        let done = self.0.submit_rebuilding(&caller, &message, !message.current.is_empty(), build).await?;
        Ok(v1::UserResponse { index: done.index, has_remaining: false })
    }

    async fn enrol_totp(&self, call: Call<v1::UserRequest>) -> Reply<v1::EnrolTotpResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::UserTotpEnrol);
        self.0.await_system_key(&caller).await?;
        let generated = IdentityName::parse(&message.name).map_err(Rejection::from).and_then(|name| {
            let generated = totp::generate(&self.0.barrier, &name);
            Ok((name, generated.map_err(|cause| Rejection::NodeFault(format!("cannot generate a second factor: {cause}")))?))
        });
        let command = generated.as_ref().map_err(Clone::clone).map(|(name, new)| {
            let recovery = new.recovery.iter().map(|code| totp::recovery_hash(&self.0.barrier, code)).collect();
            identity(IdentityCommand::EnrolTotp(TotpSpec { name: name.clone(), sealed: new.sealed.clone(), recovery }))
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let (_, new) = generated?;
        // A retry finds the secret of the first attempt, which only the first response contained.
        let pending = find_user(&done, &message.name)?.totp_pending.as_ref();
        if pending.is_none_or(|pending| pending.sealed != new.sealed) {
            return Err(Refused::failed_precondition(
                "only the first response to this request contained the TOTP secret: enrol again",
            ));
        }
        let recovery_codes = new.recovery.iter().map(|code| code.to_string()).collect();
        Ok(v1::EnrolTotpResponse { uri: new.uri.to_string(), recovery_codes })
    }

    async fn confirm_totp(&self, call: Call<v1::ConfirmTotpRequest>) -> Reply<v1::UserResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::UserTotpConfirm);
        let build =
            || async { self.0.check_authenticated(&caller).await.and_then(|()| self.confirm_command(&message)).map(identity) };
        let done = self.0.submit_rebuilding(&caller, &message, true, build).await?;
        Ok(v1::UserResponse { index: done.index, has_remaining: false })
    }

    async fn remove_totp(&self, call: Call<v1::UserRequest>) -> Reply<v1::UserResponse> {
        self.change(call, Operation::UserTotpRemove, |name| IdentityCommand::RemoveTotp { name }).await
    }

    async fn require_totp(&self, call: Call<v1::UserRequest>) -> Reply<v1::User> {
        self.set_totp_requirement(call, true).await
    }

    async fn lift_totp_requirement(&self, call: Call<v1::UserRequest>) -> Reply<v1::User> {
        self.set_totp_requirement(call, false).await
    }
}
