//! Logging in. What was shown is checked here, against this node's view; the decision checks that the view still stood.

mod aws_iam;
mod checked_login;
mod groups;
mod kubernetes;
mod ldap;
mod oidc;
mod settings;
mod statement;

pub use aws_iam::AwsIamLogin;
pub use ldap::ShownToDirectory;
pub use oidc::ShownCode;

use super::without_token;
use crate::api::convert;
use crate::authn::jwt_rules::JwtRules;
use crate::authn::key_sets::{self, NotNow};
use crate::authn::kubernetes::{Failure, check_not_stale};
use crate::authn::queue::{LOGIN_DEADLINE, Unchecked, Waiter};
use crate::authn::{certificate, jwt, totp};
use crate::request::{Asked, Call, Caller, Reply, ServiceContext, served};
use checked_login::{Checked, is_reworded};
use node_core::engine::barrier::new_token;
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::identity::{FailedBy, Issuer, IssuerKeys, JwtLogin, LoginCommand, MachineLogin, OWN_KEYS, PasswordLogin};
use node_domain::ids::{Accessor, ClockTime, IdentityName, TokenHash};
use node_domain::operation::Operation;
use proto::v1;
use std::sync::Arc;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// How often a login is checked again because its user or issuer was changed meanwhile, or is news to this node.
const TRIES: usize = 3;
const NO_KEYS: &str = "the identity provider's keys cannot be fetched right now";

/// The service of logging in, behind the door.
pub struct LoginService(pub Arc<ServiceContext>);

/// The token that a login will lead to.
struct Drawn {
    text: Zeroizing<String>,
    hash: TokenHash,
}

/// Why a signed token does not log in.
enum Flaw {
    Wrong(jwt::Wrong),
    /// It may be good: only the keys of its issuer are missing.
    LacksKeys(NotNow),
}

impl From<jwt::Wrong> for Flaw {
    fn from(wrong: jwt::Wrong) -> Flaw {
        Flaw::Wrong(wrong)
    }
}

impl From<NotNow> for Flaw {
    fn from(why: NotNow) -> Flaw {
        Flaw::LacksKeys(why)
    }
}

impl LoginService {
    /// Receives a login that may have to wait. HTTP clients state no deadline, and many do not retry, so they get a long one.
    fn receive_queued<T: Asked>(&self, call: Call<T>, operation: Operation) -> (Caller, T) {
        let has_deadline = call.headers.contains_key("grpc-timeout");
        let (mut caller, message) = self.0.receive_login(call, operation);
        if !has_deadline {
            caller.deadline = Instant::now() + LOGIN_DEADLINE;
        }
        (caller, message)
    }

    fn draw(&self) -> Drawn {
        let text = new_token(self.0.sealing.entropy());
        let hash = self.0.sealing.token_hash(&text);
        Drawn { text, hash }
    }

    async fn log_in(
        &self,
        caller: &Caller,
        asked: &(dyn Asked + Sync),
        command: Result<LoginCommand, Rejection>,
        drawn: &Drawn,
    ) -> Result<Result<v1::LoginResponse, Rejection>, Refused> {
        let operation = caller.operation;
        let command = command.unwrap_or_else(|rejection| LoginCommand::Flawed { operation, subject: String::new(), rejection });
        let done = match self.0.decided(caller, asked, Ok(without_token(command))).await? {
            Ok(done) => done,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let token = done.view.state.token_by_accessor(&Accessor::of(&drawn.hash));
        let token =
            token.ok_or_else(|| Refused::unauthenticated("the token of this login was revoked meanwhile: log in again"))?;
        Ok(Ok(v1::LoginResponse { token: drawn.text.to_string(), details: Some(convert::show_token(&done.view.state, token)) }))
    }

    async fn check_password(
        &self,
        message: &v1::LoginPasswordRequest,
        name: &IdentityName,
        caller: &Caller,
        token: TokenHash,
    ) -> Result<LoginCommand, Rejection> {
        caller.admitted()?;
        let view = self.0.view();
        let user = view.state.identity().user(name);
        let known = user.and_then(|user| user.password.as_ref());
        // A one-time code must not expire in the queue.
        let now = self.0.authn.clock.now();
        let password_fits = self.0.authn.passwords.fits(&message.password, known, caller.waiter()).await?;
        let sealed = user.and_then(|user| user.totp.as_ref()).map(|totp| &totp.sealed);
        let factor = totp::second_factor(&self.0.sealing, name, sealed, &message.code, now).map_err(|error| {
            drop(Refused::fault("decrypt a second factor", &error));
            Rejection::NodeFault("a second factor could not be decrypted".into())
        })?;
        let credential = user.map_or(0, |user| user.credential);
        Ok(LoginCommand::Password(PasswordLogin { user: name.clone(), credential, password_fits, factor, token }))
    }

    async fn check_jwt(
        &self,
        message: &v1::LoginJwtRequest,
        name: &IdentityName,
        caller: &Caller,
        token: TokenHash,
    ) -> Result<Checked, Unchecked> {
        caller.admitted()?;
        let view = self.0.view();
        let Some(issuer) = view.state.identity().issuer(name) else {
            // The leader may know it: then it says so, and this node looks again.
            let (subject, id, expires) = (String::new(), String::new(), ClockTime(u64::MAX));
            let login = JwtLogin { issuer: name.clone(), version: 0, subject, id, expires, token };
            return Ok(Checked::plain(LoginCommand::Jwt(login)));
        };
        let (issuer_name, version, waiter) = (name.clone(), issuer.version, caller.waiter());
        let refused = |cause, why: &str, instead| {
            Checked::refused(&view.state, LoginCommand::JwtRefused { issuer: name.clone(), version, cause }, why, instead)
        };
        let verified = match self.0.as_written(&view, issuer).await {
            Ok(issuer) => match self.0.kubernetes_cluster(&view, &issuer).await? {
                Some(cluster) if !issuer.is_of_browser() => {
                    match cluster.verify(&self.0.authn.key_sets, &issuer, &message.jwt, self.0.authn.clock.now(), waiter).await {
                        Ok(verified) => Ok(verified),
                        Err(Failure::Invalid(wrong)) => Err(Flaw::Wrong(wrong)),
                        Err(Failure::Busy(busy)) => return Err(busy.into()),
                        Err(Failure::Unavailable) => {
                            let why = "the Kubernetes API cannot review the token now; try again. The node's log has the cause";
                            return Ok(refused(FailedBy::Keys, why, Some(Refused::unavailable(why))));
                        }
                        Err(Failure::Misconfigured(why)) => {
                            self.0.report_reviewer(&view, &issuer, why).await;
                            let why = why.to_string();
                            return Ok(refused(FailedBy::Keys, &why, Some(Refused::permission_denied(why.clone()))));
                        }
                    }
                }
                _ => self.verify(&issuer, &message.jwt, waiter).await,
            },
            Err(why) => Err(Flaw::Wrong((FailedBy::Claims, why))),
        };
        let claims = jwt::said(&message.jwt);
        let rules = if view.state.proves_mfa(issuer) { self.0.jwt_rules(issuer).await } else { Ok(JwtRules::default()) };
        let verified = verified.and_then(|verified| {
            let groups = groups::reported(&view.state, issuer, &claims, false)?;
            Ok((verified, statement::of_claims(&view.state, (issuer, &rules?), &claims, groups)))
        });
        Ok(match verified {
            Ok((jwt::Verified { subject, id, expires }, stated)) => {
                let login = LoginCommand::Jwt(JwtLogin { issuer: issuer_name, version, subject, id, expires, token });
                Checked::accepted(&view.state, login, stated)
            }
            Err(Flaw::Wrong((cause, why))) => {
                tracing::info!(issuer = %name, why, "a JWT login was rejected");
                refused(cause, &why, None)
            }
            Err(Flaw::LacksKeys(NotNow::Busy)) => return Err(Unchecked::Busy),
            Err(Flaw::LacksKeys(NotNow::Unreachable)) => {
                refused(FailedBy::Keys, NO_KEYS, Some(Refused::unavailable(format!("{NO_KEYS}: try again"))))
            }
        })
    }

    async fn verify(&self, issuer: &Issuer, text: &str, waiter: Waiter) -> Result<jwt::Verified, Flaw> {
        if issuer.is_aws_iam() {
            return Err(Flaw::Wrong((FailedBy::Keys, "its callers must log in at its aws auth mount".to_owned())));
        }
        if issuer.is_directory() {
            return Err(Flaw::Wrong((FailedBy::Keys, "its users must log in with a password".to_owned())));
        }
        if issuer.is_of_browser() {
            return Err(Flaw::Wrong((FailedBy::Claims, "its users must log in through a browser".to_owned())));
        }
        let key = jwt::key_id(text)?;
        let rules = self.0.jwt_rules(issuer).await?;
        let keys = match &issuer.keys {
            IssuerKeys::Inline(json) => Arc::new(key_sets::parse(json.as_bytes()).map_err(|why| (FailedBy::Keys, why))?),
            IssuerKeys::Url(url) if url == OWN_KEYS => Arc::new(self.0.authn.own_keys(&self.0.view().state)),
            IssuerKeys::Url(url) => self.0.authn.key_sets.fetch((url, &rules.ca_pem), key.as_deref(), waiter).await?,
        };
        check_not_stale(text, self.0.authn.clock.now())?;
        let (claims, expires) = jwt::signed(issuer, &rules, text, &keys, self.0.authn.clock.now())?;
        Ok(jwt::fitting(issuer, &claims, expires)?)
    }
}

served! {
    login_server::Login for LoginService {
        password(v1::LoginPasswordRequest) -> v1::LoginResponse;
        machine(v1::LoginMachineRequest) -> v1::LoginResponse;
        certificate(v1::LoginCertificateRequest) -> v1::LoginResponse;
        jwt(v1::LoginJwtRequest) -> v1::LoginResponse;
    }
}

impl LoginService {
    async fn password(&self, call: Call<v1::LoginPasswordRequest>) -> Reply<v1::LoginResponse> {
        let (caller, mut message) = self.receive_queued(call, Operation::LoginPassword);
        let drawn = self.draw();
        let mut tries = TRIES;
        let outcome = loop {
            tries -= 1;
            let command = match IdentityName::parse(&message.user) {
                Ok(name) => self.check_password(&message, &name, &caller, drawn.hash).await,
                Err(_) => Err(Rejection::NotLoggedIn("invalid user name".into())),
            };
            let command = match command {
                // The node is overloaded, and has not checked the password.
                Err(busy @ Rejection::Throttled { .. }) if caller.admitted().is_ok() => break Err(busy),
                command => command,
            };
            match self.log_in(&caller, &message, command, &drawn).await? {
                Err(Rejection::Conflict { .. }) if tries > 0 => {}
                outcome => break outcome,
            }
        };
        zeroize::Zeroize::zeroize(&mut message.password);
        Ok(outcome?)
    }

    async fn machine(&self, call: Call<v1::LoginMachineRequest>) -> Reply<v1::LoginResponse> {
        let (caller, message) = self.0.receive_login(call, Operation::LoginMachine);
        let drawn = self.draw();
        let role_id = storage_crypto::hex::decode(message.role_id.trim()).ok().and_then(|bytes| bytes.try_into().ok());
        let command = match role_id {
            Some(role_id) => {
                let secret = self.0.sealing.secret_id_hash(&role_id, message.secret_id.trim());
                Ok(LoginCommand::Machine(MachineLogin { role_id, secret, token: drawn.hash }))
            }
            None => Err(Rejection::NotLoggedIn("a role id must be 32 hexadecimal digits".into())),
        };
        Ok(self.log_in(&caller, &message, command, &drawn).await??)
    }

    async fn certificate(&self, call: Call<v1::LoginCertificateRequest>) -> Reply<v1::LoginResponse> {
        let shown = call.certificates.clone().filter(|chain| !chain.is_empty());
        let (caller, message) = self.0.receive_login(call, Operation::LoginCertificate);
        let drawn = self.draw();
        let parse = || {
            let role = (!message.role.is_empty()).then(|| IdentityName::parse(&message.role)).transpose()?;
            let none = "no client certificate was presented: give --cert-file and --key-file; the node needs tls.client_ca";
            let chain = shown.ok_or_else(|| Rejection::NotLoggedIn(none.into()))?;
            self.0.authn.check_certificate(&chain).map_err(|why| {
                tracing::info!(%why, "the client certificate of an open connection is no longer valid");
                Rejection::NotLoggedIn(
                    "the client certificate has expired or was revoked since the connection was opened: connect with another"
                        .into(),
                )
            })?;
            let login = certificate::login(&chain[0], role, drawn.hash);
            let mut login = login.map_err(|_| Rejection::NotLoggedIn("the certificate cannot be read".into()))?;
            let authn = &self.0.authn;
            let authority =
                certificate::authority_names(&chain, &authn.client_authorities(), |way| authn.check_certificate(way).is_ok());
            login.names.extend(authority);
            let view = self.0.view();
            let mut asked = view.state.identity().cert_roles_for(login.role.as_ref());
            let by_rules = asked.find_map(|role| crate::authn::certificate_rules::name_if_met(role, &chain[0], &login.names));
            login.names.extend(by_rules);
            Ok(LoginCommand::Certificate(login))
        };
        Ok(self.log_in(&caller, &message, parse(), &drawn).await??)
    }

    async fn jwt(&self, call: Call<v1::LoginJwtRequest>) -> Reply<v1::LoginResponse> {
        let (caller, message) = self.receive_queued(call, Operation::LoginJwt);
        let drawn = self.draw();
        let mut tries = TRIES;
        loop {
            tries -= 1;
            let looked = match IdentityName::parse(&message.issuer) {
                Ok(name) => self.check_jwt(&message, &name, &caller, drawn.hash).await,
                Err(bad) => Err(bad.into()),
            };
            let (command, pending, instead) = match looked {
                Ok(Checked { command, pending, instead }) => (Ok(command), pending, instead),
                Err(unchecked) => (Err(unchecked.into_rejection()?), None, None),
            };
            match self.log_in(&caller, &message, command, &drawn).await? {
                Err(Rejection::Conflict { .. }) if tries > 0 => {}
                // For the journal it is a refusal as any other; who logs in may come again.
                Err(rejection) if is_reworded(&rejection, instead.as_ref()) => {
                    return Err(instead.unwrap_or_else(|| rejection.into()));
                }
                outcome => {
                    let login = outcome?;
                    self.0.apply_pending(&login, pending).await?;
                    return Ok(login);
                }
            }
        }
    }
}
