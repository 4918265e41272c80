//! AWS IAM login at an `aws` auth mount. The mount's roles are stored as issuers, so the login is decided and recorded like a JWT
//! login.

use super::checked_login::{CheckedLogin, is_overridden};
use super::{ATTEMPTS_MAX, LoginService};
use crate::authn::aws_iam::{CallerIdentity, Failure, SignedRequest, Sts};
use crate::authn::jwt::check_bound;
use crate::authn::queue::{AttemptError, Busy};
use crate::request::{Call, Caller, Reply, RequestScope};
use node_core::status::Refused;
use node_domain::identity::{JwtLogin, LoginCommand, LoginFailure};
use node_domain::ids::{IdentityName, TokenHash};
use node_domain::operation::Operation;
use node_domain::{RejectionKind, State};
use proto::v1;
use serde_json::{Map, Value};

/// How long an STS response stays valid. It can be short, because the login is submitted immediately.
const VALID_MS: u64 = 60_000;
/// The role name that is recorded for a login that names none, and fails before its caller is identified.
const UNNAMED_ROLE: &str = "unnamed";

/// A login request.
pub struct AwsIamLogin {
    /// Where the settings of the mount are stored.
    pub settings: String,
    /// The role to log in with. `None` selects the role that is named after the IAM role or user.
    pub role: Option<String>,
    /// The proof of identity.
    pub request: SignedRequest,
}

impl RequestScope for AwsIamLogin {}

/// Maps a role name of the mount to the name of its issuer.
type IssuerNameFn<'a> = &'a (dyn Fn(&str) -> String + Sync);

impl LoginService {
    /// Logs in the IAM role or user that signed the request.
    pub async fn aws_iam(
        &self,
        call: Call<AwsIamLogin>,
        issuer_name: IssuerNameFn<'_>,
    ) -> Reply<(v1::LoginResponse, CallerIdentity)> {
        let (caller, login) = self.receive_queued(call, Operation::LoginJwt);
        let token = self.generate_token();
        let mut tries = ATTEMPTS_MAX;
        loop {
            tries -= 1;
            let (command, client_error, identity) = match self.check_aws_iam(&login, issuer_name, &caller, token.hash).await {
                Ok((CheckedLogin { command, client_error }, identity)) => (Ok(command), client_error, identity),
                Err(unchecked) => (Err(unchecked.into_rejection()?), None, None),
            };
            // STS may have used up the call's deadline, so the login is submitted with a fresh one.
            match self.log_in(&caller.follow_up(), &login, command, &token).await? {
                Err(rejection) if rejection.kind() == RejectionKind::Conflict && tries > 0 => {}
                Err(rejection) if is_overridden(&rejection, client_error.as_ref()) => {
                    let general = "the role does not exist, or does not allow this IAM principal; the audit log has the cause";
                    return Err(client_error.unwrap_or_else(|| Refused::unauthenticated(general)));
                }
                outcome => return Ok((outcome?, identity.expect("only the login of an identified caller is accepted"))),
            }
        }
    }

    async fn check_aws_iam(
        &self,
        login: &AwsIamLogin,
        issuer_name: IssuerNameFn<'_>,
        caller: &Caller,
        token: TokenHash,
    ) -> Result<(CheckedLogin, Option<CallerIdentity>), AttemptError> {
        caller.check_admitted()?;
        let view = self.0.view();
        let requested = IdentityName::parse(&issuer_name(login.role.as_deref().unwrap_or(UNNAMED_ROLE)))?;
        let Some(sts) = self.0.read_config(&view, &login.settings).await?.as_ref().and_then(Sts::from_settings) else {
            let why = "the mount is not configured: an administrator must set iam_server_id_header_value in config/client";
            return Ok((reject_unidentified(&view.state, requested, Failure::Invalid(why))?, None));
        };
        let identity = match sts.identify(&self.0.authn.key_sets, &login.request, caller.waiter()).await {
            Ok(identity) => identity,
            Err(failure) => return Ok((reject_unidentified(&view.state, requested, failure)?, None)),
        };
        let name = if login.role.is_some() { requested } else { IdentityName::parse(&issuer_name(&identity.principal.name))? };
        let subject = identity.principal.to_string();
        let claims = Map::from_iter([("sub".to_owned(), Value::from(subject.as_str()))]);
        // The mount's settings must match the issuer's, because only writing the issuer requires the permission to grant its
        // policies.
        let issuer = view.state.identity().issuer(&name);
        let issuer =
            issuer.filter(|issuer| issuer.is_aws_iam() && issuer.url == sts.endpoint && issuer.audience == sts.server_id);
        let why = match issuer {
            Some(issuer) if check_bound(issuer, &claims).is_ok() => {
                let id = identity.session.clone();
                let expires = self.0.authn.clock.now().plus_ms(VALID_MS);
                let accepted = JwtLogin { issuer: name, version: issuer.version, subject, id, expires, token };
                return Ok((CheckedLogin::plain(LoginCommand::Jwt(accepted)), Some(identity)));
            }
            Some(_) => format!("{subject} is not in the role's bound_iam_principal_arn"),
            None => format!("{subject} asked for a role that does not exist, or was changed outside its mount"),
        };
        Ok((reject(&view.state, name, LoginFailure::Claims, &why, None), None))
    }
}

/// Rejects a caller that STS did not identify. These causes reveal nothing about roles, so they are returned to the client.
fn reject_unidentified(state: &State, issuer: IdentityName, failure: Failure) -> Result<CheckedLogin, Busy> {
    let why = match failure {
        Failure::Busy(busy) => return Err(busy),
        Failure::Invalid(why) => why.to_owned(),
        Failure::Rejected(code) => format!("AWS STS rejected the signed request: {code}"),
        Failure::Unavailable(cause) => {
            tracing::warn!(%issuer, cause, "AWS STS cannot verify a login");
            let why = "AWS STS cannot verify the login now; try again. The node's log has the cause";
            return Ok(reject(state, issuer, LoginFailure::Keys, why, Some(Refused::unavailable(why))));
        }
    };
    Ok(reject(state, issuer, LoginFailure::Signature, &why, Some(Refused::unauthenticated(why.clone()))))
}

fn reject(state: &State, issuer: IdentityName, cause: LoginFailure, why: &str, client_error: Option<Refused>) -> CheckedLogin {
    let version = state.identity().issuer(&issuer).map_or(0, |stored| stored.version);
    CheckedLogin::refused(LoginCommand::JwtRefused { issuer, version, cause }, why, client_error)
}
