//! The gRPC service `Login`. Credentials are verified here, against this node's view; the leader then checks that the view was
//! still current.

mod aws_iam;
mod checked_login;
mod groups;
mod kubernetes;
mod ldap;
mod oidc;
mod settings;
mod statement;
mod stored_claims;

pub use aws_iam::AwsIamLogin;
pub use ldap::LdapRequest;
pub use oidc::OidcLogin;

use super::login_command;
use crate::api::convert;
use crate::authn::jwks::{self, FetchError};
use crate::authn::jwt_rules::JwtRules;
use crate::authn::kubernetes::{Failure, check_not_stale};
use crate::authn::queue::{AttemptError, LOGIN_DEADLINE, Waiter};
use crate::authn::{certificate, jwt, totp};
use crate::request::{Call, Caller, Reply, RequestScope, ServiceContext, served};
use checked_login::{CheckedLogin, is_overridden};
use node_core::engine::barrier::new_token;
use node_core::status::Refused;
use node_domain::identity::{Issuer, IssuerKeys, JwtLogin, LoginCommand, LoginFailure, MachineLogin, OWN_KEYS, PasswordLogin};
use node_domain::ids::{Accessor, ClockTime, IdentityName, TokenHash};
use node_domain::operation::Operation;
use node_domain::{Rejection, RejectionKind};
use proto::v1;
use std::sync::Arc;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// Maximum attempts of a login whose user or issuer has changed concurrently, or is not yet known to this node.
const ATTEMPTS_MAX: usize = 3;
const NO_KEYS: &str = "the identity provider's keys cannot be fetched right now";

/// Exchanges credentials for tokens.
pub struct LoginService(pub Arc<ServiceContext>);

/// The token that a login returns if it succeeds.
struct NewToken {
    text: Zeroizing<String>,
    hash: TokenHash,
}

/// Why a JWT was not accepted.
enum VerifyError {
    Invalid(jwt::JwtError),
    /// The JWT may be valid, but its issuer's keys cannot be fetched.
    KeysUnavailable(FetchError),
}

impl From<jwt::JwtError> for VerifyError {
    fn from(invalid: jwt::JwtError) -> VerifyError {
        VerifyError::Invalid(invalid)
    }
}

impl From<FetchError> for VerifyError {
    fn from(why: FetchError) -> VerifyError {
        VerifyError::KeysUnavailable(why)
    }
}

impl LoginService {
    /// Receives a login that may have to wait. HTTP clients state no deadline, and many do not retry, so they get a long one.
    fn receive_queued<T: RequestScope>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let has_deadline = call.headers.contains_key("grpc-timeout");
        let (mut caller, message) = self.0.receive_login(call, operation);
        if !has_deadline {
            caller.deadline = Instant::now() + LOGIN_DEADLINE;
        }
        (caller, message)
    }

    fn generate_token(&self) -> NewToken {
        let text = new_token(self.0.barrier.entropy());
        let hash = self.0.barrier.token_hash(&text);
        NewToken { text, hash }
    }

    async fn log_in(
        &self,
        caller: &Caller,
        request: &(dyn RequestScope + Sync),
        command: Result<LoginCommand, Rejection>,
        generated: &NewToken,
    ) -> Result<Result<v1::LoginResponse, Rejection>, Refused> {
        let operation = caller.operation;
        let command = command.unwrap_or_else(|rejection| LoginCommand::Flawed { operation, subject: String::new(), rejection });
        let done = match self.0.try_submit(caller, request, Ok(login_command(command))).await? {
            Ok(done) => done,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let token = done.view.state.token_by_accessor(&Accessor::from_hash(&generated.hash));
        let token =
            token.ok_or_else(|| Refused::unauthenticated("the token of this login was revoked meanwhile: log in again"))?;
        Ok(Ok(v1::LoginResponse {
            token: generated.text.to_string(),
            details: Some(convert::token_to_proto(&done.view.state, token)),
        }))
    }

    async fn check_password(
        &self,
        message: &v1::LoginPasswordRequest,
        name: &IdentityName,
        caller: &Caller,
        token: TokenHash,
    ) -> Result<LoginCommand, Rejection> {
        caller.check_admitted()?;
        let view = self.0.view();
        let user = view.state.identity().user(name);
        let stored_hash = user.and_then(|user| user.password.as_ref());
        // Read the clock first, so that a one-time code does not expire while the password check is queued.
        let now = self.0.authn.clock.now();
        let password_matches = self.0.authn.passwords.verify(&message.password, stored_hash, caller.waiter()).await?;
        let sealed = user.and_then(|user| user.totp.as_ref()).map(|totp| &totp.sealed);
        let factor = totp::second_factor(&self.0.barrier, name, sealed, &message.code, now).map_err(|error| {
            drop(Refused::fault("decrypt a second factor", &error));
            Rejection::NodeFault("a second factor could not be decrypted".into())
        })?;
        let credential = user.map_or(0, |user| user.credential);
        Ok(LoginCommand::Password(PasswordLogin {
            user: name.clone(),
            credential,
            password_fits: password_matches,
            factor,
            token,
        }))
    }

    async fn check_jwt(
        &self,
        message: &v1::LoginJwtRequest,
        name: &IdentityName,
        caller: &Caller,
        token: TokenHash,
    ) -> Result<CheckedLogin, AttemptError> {
        caller.check_admitted()?;
        let view = self.0.view();
        let Some(issuer) = view.state.identity().issuer(name) else {
            // If the leader knows the issuer, it reports a conflict and this node retries.
            let subject = String::new();
            let id = String::new();
            let expires = ClockTime(u64::MAX);
            let login = JwtLogin { issuer: name.clone(), version: 0, subject, id, expires, token };
            return Ok(CheckedLogin::plain(LoginCommand::Jwt(login)));
        };
        let issuer_name = name.clone();
        let version = issuer.version;
        let waiter = caller.waiter();
        let refused = |cause, why: &str, client_error| {
            CheckedLogin::refused(LoginCommand::JwtRefused { issuer: name.clone(), version, cause }, why, client_error)
        };
        let verified = match self.0.with_stored_claims(&view, issuer).await {
            Ok(issuer) => match self.0.kubernetes_cluster(&view, &issuer).await? {
                Some(cluster) if !issuer.is_oidc_only() => {
                    match cluster.verify(&self.0.authn.key_sets, &issuer, &message.jwt, self.0.authn.clock.now(), waiter).await {
                        Ok(verified) => Ok(verified),
                        Err(Failure::Invalid(invalid)) => Err(VerifyError::Invalid(invalid)),
                        Err(Failure::Busy(busy)) => return Err(busy.into()),
                        Err(Failure::Unavailable) => {
                            let why = "the Kubernetes API cannot review the token now; try again. The node's log has the cause";
                            return Ok(refused(LoginFailure::Keys, why, Some(Refused::unavailable(why))));
                        }
                        Err(Failure::Misconfigured(why)) => {
                            self.0.report_reviewer(&view, &issuer, why).await;
                            let why = why.to_string();
                            return Ok(refused(LoginFailure::Keys, &why, Some(Refused::permission_denied(why.clone()))));
                        }
                    }
                }
                _ => self.verify(&issuer, &message.jwt, waiter).await,
            },
            Err(why) => Err(VerifyError::Invalid((LoginFailure::Claims, why))),
        };
        let claims = jwt::unverified_claims(&message.jwt);
        let rules = if view.state.proves_mfa(issuer) { self.0.jwt_rules(issuer).await } else { Ok(JwtRules::default()) };
        let verified = verified.and_then(|verified| {
            let groups = groups::from_claims(&view.state, issuer, &claims, false)?;
            Ok((verified, statement::from_claims(&view.state, issuer, &rules?, &claims, groups)))
        });
        Ok(match verified {
            Ok((jwt::VerifiedJwt { subject, id, expires }, statement)) => {
                let login = LoginCommand::Jwt(JwtLogin { issuer: issuer_name, version, subject, id, expires, token });
                CheckedLogin::accepted(login, statement)
            }
            Err(VerifyError::Invalid((cause, why))) => {
                tracing::info!(issuer = %name, why, "a JWT login was rejected");
                refused(cause, &why, None)
            }
            Err(VerifyError::KeysUnavailable(FetchError::Busy)) => return Err(AttemptError::Busy),
            Err(VerifyError::KeysUnavailable(FetchError::Unreachable)) => {
                refused(LoginFailure::Keys, NO_KEYS, Some(Refused::unavailable(format!("{NO_KEYS}: try again"))))
            }
        })
    }

    async fn verify(&self, issuer: &Issuer, text: &str, waiter: Waiter) -> Result<jwt::VerifiedJwt, VerifyError> {
        if issuer.is_aws_iam() {
            return Err(VerifyError::Invalid((LoginFailure::Keys, "its callers must log in at its aws auth mount".to_owned())));
        }
        if issuer.is_ldap() {
            return Err(VerifyError::Invalid((LoginFailure::Keys, "its users must log in with a password".to_owned())));
        }
        if issuer.is_oidc_only() {
            return Err(VerifyError::Invalid((LoginFailure::Claims, "its users must log in through a browser".to_owned())));
        }
        let key = jwt::key_id(text)?;
        let rules = self.0.jwt_rules(issuer).await?;
        let keys = match &issuer.keys {
            IssuerKeys::Inline(json) => Arc::new(jwks::parse(json.as_bytes()).map_err(|why| (LoginFailure::Keys, why))?),
            IssuerKeys::Url(url) if url == OWN_KEYS => Arc::new(self.0.authn.own_keys(&self.0.view().state)),
            IssuerKeys::Url(url) => self.0.authn.key_sets.fetch(url, &rules.ca_pem, key.as_deref(), waiter).await?,
        };
        check_not_stale(text, self.0.authn.clock.now())?;
        let (claims, expires) = jwt::verify_signed(issuer, &rules, text, &keys, self.0.authn.clock.now())?;
        Ok(jwt::verify_claims(issuer, &claims, expires)?)
    }
}

served! { login_server::Login for LoginService }

impl LoginService {
    async fn password(&self, call: Call<v1::LoginPasswordRequest>) -> Reply<v1::LoginResponse> {
        let (caller, mut message) = self.receive_queued(call, Operation::LoginPassword);
        let token = self.generate_token();
        let mut tries = ATTEMPTS_MAX;
        let outcome = loop {
            tries -= 1;
            let command = match IdentityName::parse(&message.user) {
                Ok(name) => self.check_password(&message, &name, &caller, token.hash).await,
                Err(_) => Err(Rejection::NotLoggedIn("invalid user name".into())),
            };
            let command = match command {
                // The node is overloaded, and has not checked the password.
                Err(busy) if busy.kind() == RejectionKind::Throttled && caller.check_admitted().is_ok() => break Err(busy),
                command => command,
            };
            match self.log_in(&caller, &message, command, &token).await? {
                Err(rejection) if rejection.kind() == RejectionKind::Conflict && tries > 0 => {}
                outcome => break outcome,
            }
        };
        zeroize::Zeroize::zeroize(&mut message.password);
        Ok(outcome?)
    }

    async fn machine(&self, call: Call<v1::LoginMachineRequest>) -> Reply<v1::LoginResponse> {
        let (caller, message) = self.0.receive_login(call, Operation::LoginMachine);
        let token = self.generate_token();
        let role_id = storage_crypto::hex::decode(message.role_id.trim()).ok().and_then(|bytes| bytes.try_into().ok());
        let command = match role_id {
            Some(role_id) => {
                let secret = self.0.barrier.secret_id_hash(&role_id, message.secret_id.trim());
                Ok(LoginCommand::Machine(MachineLogin { role_id, secret, token: token.hash }))
            }
            None => Err(Rejection::NotLoggedIn("a role id must be 32 hexadecimal digits".into())),
        };
        Ok(self.log_in(&caller, &message, command, &token).await??)
    }

    async fn certificate(&self, call: Call<v1::LoginCertificateRequest>) -> Reply<v1::LoginResponse> {
        let presented = call.certificates.clone().filter(|chain| !chain.is_empty());
        let (caller, message) = self.0.receive_login(call, Operation::LoginCertificate);
        let token = self.generate_token();
        let parse = || {
            let role = (!message.role.is_empty()).then(|| IdentityName::parse(&message.role)).transpose()?;
            let missing = "no client certificate was presented: give --cert-file and --key-file; the node needs tls.client_ca";
            let chain = presented.ok_or_else(|| Rejection::NotLoggedIn(missing.into()))?;
            self.0.authn.check_certificate(&chain).map_err(|why| {
                tracing::info!(%why, "the client certificate of an open connection is no longer valid");
                Rejection::NotLoggedIn(
                    "the client certificate has expired or was revoked since the connection was opened: connect with another"
                        .into(),
                )
            })?;
            let login = certificate::parse_login(&chain[0], role, token.hash);
            let mut login = login.map_err(|_| Rejection::NotLoggedIn("the certificate cannot be read".into()))?;
            let authn = &self.0.authn;
            let authority =
                certificate::authority_names(&chain, &authn.client_authorities(), |path| authn.check_certificate(path).is_ok());
            login.names.extend(authority);
            let view = self.0.view();
            let mut roles = view.state.identity().cert_roles_for(login.role.as_ref());
            let by_rules = roles.find_map(|role| crate::authn::certificate_rules::name_if_met(role, &chain[0], &login.names));
            login.names.extend(by_rules);
            Ok(LoginCommand::Certificate(login))
        };
        Ok(self.log_in(&caller, &message, parse(), &token).await??)
    }

    async fn jwt(&self, call: Call<v1::LoginJwtRequest>) -> Reply<v1::LoginResponse> {
        let (caller, message) = self.receive_queued(call, Operation::LoginJwt);
        let token = self.generate_token();
        let mut tries = ATTEMPTS_MAX;
        loop {
            tries -= 1;
            let checked = match IdentityName::parse(&message.issuer) {
                Ok(name) => self.check_jwt(&message, &name, &caller, token.hash).await,
                Err(error) => Err(error.into()),
            };
            let (command, client_error) = match checked {
                Ok(CheckedLogin { command, client_error }) => (Ok(command), client_error),
                Err(unchecked) => (Err(unchecked.into_rejection()?), None),
            };
            match self.log_in(&caller, &message, command, &token).await? {
                Err(rejection) if rejection.kind() == RejectionKind::Conflict && tries > 0 => {}
                // The journal records an ordinary rejection, but the client may get a retryable error.
                Err(rejection) if is_overridden(&rejection, client_error.as_ref()) => {
                    return Err(client_error.unwrap_or_else(|| rejection.into()));
                }
                outcome => return Ok(outcome?),
            }
        }
    }
}
