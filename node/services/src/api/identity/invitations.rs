//! The gRPC service `Invitations`.
//!
//! A lookup stores nothing. It returns a new TOTP secret twice: for the authenticator, and encrypted for the request that accepts the
//! invitation. So someone who opened the link earlier does not know the secret that is enrolled.

use super::{identity, login_command, parse_grants};
use crate::api::{leavers, warnings};
use crate::authn::totp;
use crate::request::{Call, Caller, Reply, RequestScope, ServiceContext, served};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use node_core::engine::barrier::{WRAP_PREFIX, new_credential};
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::lifecycle::LifecycleCommand;
use node_domain::identity::{
    Acceptance, Enrolment, IdentityCommand, Invite, Invitee, LoginCommand, User, Wrapped, user_principal,
};
use node_domain::ids::{IdentityName, PrincipalName, Stamp, TokenHash};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection, State, limits};
use proto::v1;
use std::sync::Arc;
use zeroize::Zeroizing;

/// Long enough for a weekend.
const TTL_MS_DEFAULT: u64 = 3 * 24 * 60 * 60 * 1000;

pub(crate) struct InvitationsService(pub(crate) Arc<ServiceContext>);

served! { invitations_server::Invitations for InvitationsService }

impl InvitationsService {
    async fn create(&self, call: Call<v1::CreateInvitationRequest>) -> Reply<v1::Invitation> {
        let is_new = call.message.grants.is_some();
        let (caller, message) = self.0.receive_change(call, if is_new { Operation::UserCreate } else { Operation::UserPassword });
        let token = new_credential(WRAP_PREFIX, self.0.barrier.entropy());
        let hash = self.0.barrier.token_hash(&token);
        let command = self.parse(&caller, &message, hash);
        let before = self.0.view();
        let done = self.0.submit(&caller, &message, command).await?;
        let link = done.view.state.identity().wrapped(&hash).ok_or_else(|| {
            Refused::failed_precondition(
                "only the first response to this request contained the link: reset the user for a new one",
            )
        })?;
        if is_new {
            warnings::check_grants(&caller, message.grants.as_ref());
            let name = PrincipalName::parse(&message.name).map_err(Rejection::from)?;
            let was_linked = before.state.areas().entities.alias_for(&name).is_some();
            for warning in
                leavers::reuse_warnings(was_linked, &done.view.state, &name, |item| leavers::is_visible_to(&caller, &done, item))
            {
                caller.warn(warning);
            }
        }
        let invited = done.view.state.identity().invitation(&hash).map(|(_, user)| user);
        if let Some(User { name, .. }) = invited.filter(|user| message.reset_totp && !user.requires_totp) {
            caller.warn(format!(
                "{name} can now log in with a password alone. To make this invitation enrol a second factor, run `holdfast user grant \
                 {name} --require-totp`"
            ));
        }
        if let Some(user) = invited.filter(|_| !is_new) {
            warn_of_reset(&caller, &done.view.state, user);
        }
        Ok(v1::Invitation {
            url: self.0.http.link(&format!("invite?token={}", token.as_str())).unwrap_or_default(),
            token: token.to_string(),
            accessor: link.accessor.to_string(),
            expires_at_ms: link.expires.as_ms(),
            ends_at_ms: message.ends_at_ms,
        })
    }

    async fn lookup(&self, call: Call<v1::LookupInvitationRequest>) -> Reply<v1::LookupInvitationResponse> {
        let (caller, message) = self.0.receive_login(call, Operation::WrapLookup);
        let (link, user) = self.verify(&caller, &message, &message.token).await?;
        let factor = user.totp.is_none().then(|| totp::generate(&self.0.barrier, &user.name)).transpose();
        let factor = factor.map_err(|cause| Rejection::NodeFault(format!("cannot generate a second factor: {cause}")))?;
        let (totp_uri, enrolment) =
            factor.map(|new| (new.uri.to_string(), URL_SAFE_NO_PAD.encode(&new.sealed))).unwrap_or_default();
        Ok(v1::LookupInvitationResponse {
            user: user.name.to_string(),
            invited_by: link.created_by.to_string(),
            expires_at_ms: link.expires.as_ms(),
            requires_totp: user.requires_totp,
            has_totp: user.totp.is_some(),
            totp_uri,
            enrolment,
        })
    }

    async fn accept(&self, call: Call<v1::AcceptInvitationRequest>) -> Reply<v1::AcceptInvitationResponse> {
        let (caller, message) = self.0.receive_login(call, Operation::Unwrap);
        // Hashing a password is expensive, so the link is checked first.
        let (link, user) = self.verify(&caller, &message, &message.token).await?;
        let recovery = if message.enrolment.is_empty() { Vec::new() } else { totp::recovery_codes(&self.0.barrier) };
        let command = match self.build_acceptance(&caller, &user.name, &message, &recovery).await {
            Ok(acceptance) => LoginCommand::Invitation { hash: link.hash, acceptance: Some(Box::new(acceptance)) },
            Err(rejection) => LoginCommand::Flawed { operation: caller.operation, subject: link.about, rejection },
        };
        self.0.submit(&caller, &message, Ok(login_command(command))).await?;
        let recovery_codes = recovery.iter().map(|code| code.to_string()).collect();
        Ok(v1::AcceptInvitationResponse { user: user.name.to_string(), recovery_codes })
    }

    fn parse(&self, caller: &Caller, message: &v1::CreateInvitationRequest, hash: TokenHash) -> Result<Command, Rejection> {
        let is_own = caller.token(&self.0.view()).is_ok_and(|token| token.principal.as_str() == message.name);
        let invitee = match &message.grants {
            Some(_) if message.reset_totp => return Err(Rejection::invalid("reset_totp is for an existing user: omit grants")),
            None if message.requires_totp == Some(true) => {
                return Err(Rejection::invalid("requires_totp is for a new user: add grants"));
            }
            // If the response to a self-reset were lost, the user would have no token, no password and no link.
            None if is_own => return Err(Rejection::invalid("you cannot reset yourself: change your password instead")),
            Some(given) => {
                Invitee::New { grants: parse_grants(Some(given))?, requires_totp: message.requires_totp.unwrap_or(true) }
            }
            None => Invitee::Existing { reset_totp: message.reset_totp },
        };
        let ttl_ms = if message.ttl_ms == 0 { TTL_MS_DEFAULT } else { message.ttl_ms };
        if ttl_ms > limits::WRAP_TTL_MS_MAX {
            let max = proto_time::duration::exact(limits::WRAP_TTL_MS_MAX);
            return Err(Rejection::invalid(format!("an invitation can be valid for at most {max}")));
        }
        let name = IdentityName::parse(&message.name)?;
        let placeholder = self.0.authn.passwords.placeholder(hash);
        let invite = Box::new(Invite { name, placeholder, ttl_ms, invitee });
        let ends = (message.ends_at_ms > 0).then(|| Stamp(0).plus_ms(message.ends_at_ms));
        if ends.is_none() && !message.no_policy {
            return Ok(identity(IdentityCommand::Invite(invite)));
        }
        let command = LifecycleCommand::Invite { invite, ends, is_without_policy: message.no_policy };
        Ok(Command::Area(Box::new(AreaCommand::Lifecycle(command))))
    }

    /// The invitation and its user, after the leader has confirmed that it is valid.
    async fn verify(&self, caller: &Caller, request: &(dyn RequestScope + Sync), token: &str) -> Reply<(Wrapped, User)> {
        let hash = self.0.barrier.token_hash(token.trim());
        let command = LoginCommand::Invitation { hash, acceptance: None };
        let done = self.0.submit(caller, request, Ok(login_command(command))).await?;
        let found = done.view.state.identity().invitation(&hash).map(|(link, user)| (link.clone(), user.clone()));
        found.ok_or_else(|| Refused::not_found("the invitation was revoked meanwhile"))
    }

    async fn build_acceptance(
        &self,
        caller: &Caller,
        name: &IdentityName,
        message: &v1::AcceptInvitationRequest,
        recovery: &[Zeroizing<String>],
    ) -> Result<Acceptance, Rejection> {
        let barrier = &self.0.barrier;
        let totp = if message.enrolment.is_empty() && message.code.is_empty() {
            None
        } else {
            let invalid = || Rejection::invalid("enrolment must be the value that a lookup returned for this user");
            let sealed = Bytes::from(URL_SAFE_NO_PAD.decode(&message.enrolment).map_err(|_| invalid())?);
            let steps =
                totp::matching_steps(barrier, name, &sealed, &message.code, self.0.authn.clock.now()).map_err(|_| invalid())?;
            Some(Enrolment { sealed, recovery: recovery.iter().map(|code| totp::recovery_hash(barrier, code)).collect(), steps })
        };
        let password = self.0.authn.passwords.hash(name.as_str(), &message.password, barrier.entropy(), caller.waiter()).await?;
        Ok(Acceptance { password, totp })
    }
}

/// Warns that a reset user and the administrator who reset them are treated as one person for approvals. That can leave a request
/// without an approver, which should not first be noticed during an incident.
fn warn_of_reset(caller: &Caller, state: &State, user: &User) {
    let name = user_principal(&user.name);
    let takes_part = state.is_approver(user) || state.areas().break_glass.profiles().next().is_some();
    if takes_part && !state.resetters(&name, None).is_empty() {
        caller.warn(format!(
            "for approvals and break-glass, {name} now counts as one person with you and with others whom you have reset. To undo that, \
             {name} accepts the invitation and runs `holdfast user confirm {name} --propose`"
        ));
    }
}
