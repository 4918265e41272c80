//! OIDC browser login: exchanges an authorization code for an ID token, and verifies it.

use super::{ATTEMPTS_MAX, CheckedLogin, LoginService, NO_KEYS, VerifyError, groups, is_overridden, statement};
use crate::authn::oidc::{self, AuthorizationCode, Client, ENDPOINTS_KEY, Exchange, ProviderTokens};
use crate::authn::queue::{AttemptError, Waiter};
use crate::authn::{jwt, mount_credentials};
use crate::request::{Call, Caller, Reply, RequestScope, ServiceContext};
use node_core::status::Refused;
use node_domain::identity::{
    Issuer, IssuerKeys, JwtLogin, LoginCommand, LoginFailure, NONCE, OIDC_ONLY, ProviderAssertion, jwt_principal,
};
use node_domain::ids::{IdentityName, TokenHash};
use node_domain::operation::Operation;
use node_domain::{RejectionKind, State};
use proto::v1;
use serde_json::{Map, Value};
use zeroize::Zeroizing;

const NOT_ADMITTED: &str = "Holdfast does not admit this account. An administrator finds the cause in the audit log";

/// The authorization code that a user presents, with the parameters of their login.
pub struct OidcLogin {
    /// The role to log in with.
    pub role: IdentityName,
    /// The paths of the mount's settings and of the OIDC client secret.
    pub settings: String,
    pub secret: String,
    pub code: AuthorizationCode,
    /// The nonce that the ID token must contain.
    pub nonce: String,
    /// The claim that identifies the user at the mount.
    pub user_claim: String,
    /// The earliest acceptable time of the user's authentication at the provider, in seconds.
    pub auth_time_min: Option<u64>,
}

// No subject, so that the code stays out of the journal.
impl RequestScope for OidcLogin {}

/// A successful OIDC login, with the user's verified claims.
pub struct OidcOutcome {
    pub login: v1::LoginResponse,
    pub claims: Map<String, Value>,
}

/// The result of exchanging an authorization code.
enum CodeExchange {
    Token(Client, ProviderTokens),
    /// The provider returned no token, for this reason.
    Refusal(String),
    /// The provider is unavailable, for this reason. The code may be valid.
    Unavailable(String),
}

impl LoginService {
    /// Logs a user in with an OIDC authorization code.
    pub async fn oidc(&self, call: Call<OidcLogin>) -> Reply<OidcOutcome> {
        let (caller, request) = self.receive_queued(call, Operation::LoginJwt);
        let token = self.generate_token();
        // A code is single-use, so it is exchanged outside the retry loop.
        let exchange = match self.0.exchange_code(&request, &caller).await {
            Ok(exchange) => Ok(exchange),
            Err(unchecked) => Err(unchecked.into_rejection()?),
        };
        let mut tries = ATTEMPTS_MAX;
        loop {
            tries -= 1;
            let (command, client_error, claims) = match &exchange {
                Ok(exchange) => {
                    let (CheckedLogin { command, client_error }, claims) =
                        self.check_oidc(&request, exchange, token.hash, caller.waiter()).await;
                    (Ok(command), client_error, claims)
                }
                Err(rejection) => (Err(rejection.clone()), None, Map::new()),
            };
            // The provider may have used up the call's deadline, so the login is submitted with a fresh one.
            match self.log_in(&caller.follow_up(), &request, command, &token).await? {
                // The role has changed meanwhile.
                Err(rejection) if rejection.kind() == RejectionKind::Conflict && tries > 0 => {}
                Err(rejection) if is_overridden(&rejection, client_error.as_ref()) => {
                    return Err(client_error.unwrap_or_else(|| Refused::unauthenticated(NOT_ADMITTED)));
                }
                outcome => {
                    let login = outcome?;
                    self.0.authn.oidc.record_success(caller.meta.address);
                    return Ok(OidcOutcome { login, claims });
                }
            }
        }
    }

    /// Returns the login command and the verified claims. Failure reasons are returned to the user: only the provider's own users
    /// get this far.
    async fn check_oidc(
        &self,
        request: &OidcLogin,
        exchange: &CodeExchange,
        token: TokenHash,
        waiter: Waiter,
    ) -> (CheckedLogin, Map<String, Value>) {
        let view = self.0.view();
        let issuer = view.state.identity().issuer(&request.role).filter(|issuer| issuer.is_oidc_only());
        let name = &request.role;
        let version = issuer.map_or(0, |issuer| issuer.version);
        let refused = |cause, why: &str, client_error| {
            let login = LoginCommand::JwtRefused { issuer: name.clone(), version, cause };
            (CheckedLogin::refused(login, why, Some(client_error)), Map::new())
        };
        let unreachable = |why| {
            refused(
                LoginFailure::Keys,
                why,
                Refused::unavailable("the identity provider is not reachable: start the login again"),
            )
        };
        let invalid = |cause, why: &str| Err(VerifyError::Invalid((cause, why.to_owned())));
        let verified = match (issuer, exchange) {
            (None, _) => invalid(LoginFailure::Unknown, "this role does not allow browser logins"),
            (_, CodeExchange::Refusal(why)) => invalid(LoginFailure::Secret, why),
            (_, CodeExchange::Unavailable(why)) => return unreachable(why.as_str()),
            (Some(issuer), CodeExchange::Token(client, tokens)) => {
                self.verify_id_token(issuer, request, client, tokens, waiter).await
            }
        };
        match verified {
            Ok((jwt::VerifiedJwt { subject, id, expires }, statement, claims)) => {
                let login = LoginCommand::Jwt(JwtLogin { issuer: name.clone(), version, subject, id, expires, token });
                (CheckedLogin::accepted(login, statement), claims)
            }
            Err(VerifyError::Invalid((cause, why))) => {
                tracing::info!(issuer = %name, why, "an OIDC browser login was rejected");
                refused(cause, &why, Refused::unauthenticated(why.clone()))
            }
            Err(VerifyError::KeysUnavailable(_)) => unreachable(NO_KEYS),
        }
    }

    /// Verifies the ID token, and fetches missing claims from the userinfo endpoint.
    async fn verify_id_token(
        &self,
        issuer: &Issuer,
        request: &OidcLogin,
        client: &Client,
        tokens: &ProviderTokens,
        waiter: Waiter,
    ) -> Result<(jwt::VerifiedJwt, ProviderAssertion, Map<String, Value>), VerifyError> {
        let authn = &self.0.authn;
        let key = jwt::key_id(&tokens.jwt)?;
        let IssuerKeys::Url(keys) = &issuer.keys else {
            return Err(VerifyError::Invalid((LoginFailure::Keys, "no JWKS URL is configured".to_owned())));
        };
        let rules = self.0.jwt_rules(issuer).await?;
        let keys = authn.key_sets.fetch(keys, &rules.ca_pem, key.as_deref(), waiter).await?;
        let (mut claims, expires) = jwt::verify_signed(issuer, &rules, &tokens.jwt, &keys, authn.clock.now())?;
        oidc::check_id_token(&claims, &request.nonce, &client.id, request.auth_time_min)?;
        let view = self.0.view();
        let names = issuer.bound_claims.keys().map(String::as_str).chain([request.user_claim.as_str()]);
        let names = names.chain(view.state.identity().groups_claim(&issuer.name)).chain(rules.read_claims()).chain(["email"]);
        let mut wanted: Vec<&str> = names.filter(|name| !name.is_empty()).collect();
        let has_required = wanted.iter().all(|name| jwt::claim(&claims, name).is_some());
        // Okta reports `email_verified` only at its userinfo endpoint. The claim is optional.
        wanted.push("email_verified");
        // Where the address selects the alias, a new address gets every chance to be reported as unverified.
        let is_optional = has_required && (!view.state.names_by_email(issuer) || has_known_email(&view.state, issuer, &claims));
        let userinfo_ok = oidc::merge_userinfo(&authn.key_sets, client, tokens, &mut claims, &wanted, is_optional).await;
        let is_complete = has_required || userinfo_ok;
        // The nonce was verified above. Replace it with the marker that OIDC roles are bound to.
        claims.insert(NONCE.to_owned(), OIDC_ONLY.into());
        let verified = jwt::verify_claims(issuer, &claims, expires)?;
        // Without this claim, the user would bypass what is configured for their name.
        if !request.user_claim.is_empty() && jwt::claim(&claims, &request.user_claim).is_none_or(Value::is_null) {
            let advice =
                if is_complete { "check the role's user_claim and oidc_scopes" } else { "the provider's userinfo has failed" };
            return Err(VerifyError::Invalid((
                LoginFailure::Claims,
                format!("the user claim {} is missing: {advice}", request.user_claim),
            )));
        }
        let groups = groups::from_claims(&view.state, issuer, &claims, is_complete)?;
        let mut statement = statement::from_claims(&view.state, issuer, &rules, &claims, groups);
        if !userinfo_ok && statement.attributes.email_verified.is_none() {
            // During an outage, keep the verification status that the provider last reported for this address.
            let principal = jwt_principal(&issuer.name, &verified.subject).ok();
            let earlier = principal.and_then(|principal| view.state.areas().people.profile(&principal));
            let earlier = earlier.filter(|profile| profile.attributes.email.eq_ignore_ascii_case(&statement.attributes.email));
            statement.attributes.email_verified = earlier.and_then(|profile| profile.attributes.email_verified);
        }
        Ok((verified, statement, claims))
    }
}

/// Whether this subject had the same email address at its last login through the role.
fn has_known_email(state: &State, issuer: &Issuer, claims: &Map<String, Value>) -> bool {
    let text = |name: &str| claims.get(name).and_then(Value::as_str).unwrap_or_default();
    let profile = jwt_principal(&issuer.name, text("sub")).ok().and_then(|principal| state.areas().people.profile(&principal));
    profile.is_some_and(|profile| profile.attributes.email.eq_ignore_ascii_case(text("email")))
}

impl ServiceContext {
    async fn exchange_code(&self, request: &OidcLogin, caller: &Caller) -> Result<CodeExchange, AttemptError> {
        caller.check_admitted()?;
        let view = self.view();
        let mut settings = self.read_config(&view, &request.settings).await?.unwrap_or_default();
        let secret = self.read_setting(&view, &request.secret).await?.and_then(|(_, mut fields)| fields.remove("password"));
        let id = settings.get("oidc_client_id").and_then(Value::as_str).unwrap_or_default().to_owned();
        let endpoints = match settings.remove(ENDPOINTS_KEY) {
            Some(Value::Object(endpoints)) => endpoints,
            _ => Map::new(),
        };
        let ca_pem = crate::authn::jwt_rules::ca_pem(&settings).to_owned();
        let client = Client { endpoints, ca_pem, id, secret: Zeroizing::new(secret.unwrap_or_default()) };
        let tokens = self.authn.oidc.exchange(&self.authn.key_sets, &client, &request.code, caller.waiter()).await?;
        Ok(match tokens {
            Ok(Exchange::Tokens(tokens)) => CodeExchange::Token(client, tokens),
            Ok(Exchange::Refused(why)) => CodeExchange::Refusal(why),
            Ok(Exchange::ClientRejected(why)) => {
                mount_credentials::report_rejection(&self.engine, &view.state, &request.secret, &why).await;
                CodeExchange::Refusal(why)
            }
            Err(cause) => {
                tracing::warn!(issuer = %request.role, cause, "the authorization code could not be exchanged with the identity provider");
                CodeExchange::Unavailable(cause)
            }
        })
    }
}
