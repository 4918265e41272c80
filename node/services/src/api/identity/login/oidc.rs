//! Logging in in a browser: somebody brings a code, for which his issuer says who he is.

use super::{Checked, Flaw, LoginService, NO_KEYS, TRIES, groups, is_reworded, statement};
use crate::authn::oidc::{self, Client, Code, Exchange, FOUND, Traded};
use crate::authn::queue::{Unchecked, Waiter};
use crate::authn::{jwt, own_credentials};
use crate::request::{Asked, Call, Caller, Reply, ServiceContext};
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::identity::{FailedBy, Issuer, IssuerKeys, JwtLogin, LoginCommand, NONCE, OF_BROWSER, Statement, jwt_principal};
use node_domain::ids::{IdentityName, TokenHash};
use node_domain::operation::Operation;
use proto::v1;
use serde_json::{Map, Value};
use zeroize::Zeroizing;

const NOT_ADMITTED: &str = "Holdfast does not admit this account. An administrator finds the cause in the audit log";

/// A code that somebody brings back from his issuer.
pub struct ShownCode {
    /// The role by which he logs in.
    pub role: IdentityName,
    /// Where the settings of its mount are kept, and the secret by which the issuer knows this cluster.
    pub settings: String,
    pub secret: String,
    pub code: Code,
    /// What the signed token has to name.
    pub nonce: String,
    /// The claim that names him at the mount.
    pub named_by: String,
    /// From when on he had to show his issuer who he is, in seconds.
    pub since: Option<u64>,
}

// Whoever reads the journal is not shown the code.
impl Asked for ShownCode {}

/// Somebody who has logged in, and what his issuer says of him.
pub struct Entered {
    pub login: v1::LoginResponse,
    pub claims: Map<String, Value>,
}

/// What an issuer has given for a code.
enum Brought {
    Token(Client, Traded),
    /// Why it gave no token.
    Refusal(String),
    /// Why it cannot be asked now. The code may be right.
    NoAnswer(String),
}

impl LoginService {
    /// Lets in whoever brings a code for which his issuer says who he is.
    pub async fn browser(&self, call: Call<ShownCode>) -> Reply<Entered> {
        let (caller, shown) = self.receive_queued(call, Operation::LoginJwt);
        let drawn = self.draw();
        // A code counts once.
        let brought = match self.0.trade(&shown, &caller).await {
            Ok(brought) => Ok(brought),
            Err(unchecked) => Err(unchecked.into_rejection()?),
        };
        let mut tries = TRIES;
        loop {
            tries -= 1;
            let (command, pending, instead, claims) = match &brought {
                Ok(brought) => {
                    let (Checked { command, pending, instead }, claims) =
                        self.judged(&shown, brought, drawn.hash, caller.waiter()).await;
                    (Ok(command), pending, instead, claims)
                }
                Err(rejection) => (Err(rejection.clone()), None, None, Map::new()),
            };
            // An issuer may answer later than a call's deadline. So the record has its own.
            match self.log_in(&caller.again(), &shown, command, &drawn).await? {
                // The role has changed meanwhile.
                Err(Rejection::Conflict { .. }) if tries > 0 => {}
                Err(rejection) if is_reworded(&rejection, instead.as_ref()) => {
                    return Err(instead.unwrap_or_else(|| Refused::unauthenticated(NOT_ADMITTED)));
                }
                outcome => {
                    let login = outcome?;
                    self.0.authn.browsers.let_in(caller.ask.address);
                    self.0.apply_pending(&login, pending).await?;
                    return Ok(Entered { login, claims });
                }
            }
        }
    }

    /// What is to be decided, and the verified claims. The user is told why a login fails: only the provider's own users get this far.
    async fn judged(
        &self,
        shown: &ShownCode,
        brought: &Brought,
        token: TokenHash,
        waiter: Waiter,
    ) -> (Checked, Map<String, Value>) {
        let view = self.0.view();
        let issuer = view.state.identity().issuer(&shown.role).filter(|issuer| issuer.is_of_browser());
        let (name, version) = (&shown.role, issuer.map_or(0, |issuer| issuer.version));
        let refused = |cause, why: &str, told| {
            let login = LoginCommand::JwtRefused { issuer: name.clone(), version, cause };
            (Checked::refused(&view.state, login, why, Some(told)), Map::new())
        };
        let unreachable = |why| {
            refused(FailedBy::Keys, why, Refused::unavailable("the identity provider is not reachable: start the login again"))
        };
        let wrong = |cause, why: &str| Err(Flaw::Wrong((cause, why.to_owned())));
        let known = match (issuer, brought) {
            (None, _) => wrong(FailedBy::Unknown, "this role does not allow browser logins"),
            (_, Brought::Refusal(why)) => wrong(FailedBy::Secret, why),
            (_, Brought::NoAnswer(why)) => return unreachable(why.as_str()),
            (Some(issuer), Brought::Token(client, traded)) => self.known(issuer, shown, (client, traded), waiter).await,
        };
        match known {
            Ok((jwt::Verified { subject, id, expires }, stated, claims)) => {
                let login = LoginCommand::Jwt(JwtLogin { issuer: name.clone(), version, subject, id, expires, token });
                (Checked::accepted(&view.state, login, stated), claims)
            }
            Err(Flaw::Wrong((cause, why))) => {
                tracing::info!(issuer = %name, why, "an OIDC browser login was rejected");
                refused(cause, &why, Refused::unauthenticated(why.clone()))
            }
            Err(Flaw::LacksKeys(_)) => unreachable(NO_KEYS),
        }
    }

    /// Who somebody is by the token that his issuer gave for the code, with all that it says of him.
    async fn known(
        &self,
        issuer: &Issuer,
        shown: &ShownCode,
        (client, traded): (&Client, &Traded),
        waiter: Waiter,
    ) -> Result<(jwt::Verified, Statement, Map<String, Value>), Flaw> {
        let (authn, key) = (&self.0.authn, jwt::key_id(&traded.jwt)?);
        let IssuerKeys::Url(keys) = &issuer.keys else {
            return Err(Flaw::Wrong((FailedBy::Keys, "no JWKS URL is configured".to_owned())));
        };
        let rules = self.0.jwt_rules(issuer).await?;
        let keys = authn.key_sets.fetch((keys, &rules.ca_pem), key.as_deref(), waiter).await?;
        let (mut claims, expires) = jwt::signed(issuer, &rules, &traded.jwt, &keys, authn.clock.now())?;
        oidc::check(&claims, &shown.nonce, &client.id, shown.since)?;
        let view = self.0.view();
        let names = issuer.bound_claims.keys().map(String::as_str).chain([shown.named_by.as_str()]);
        let names = names.chain(view.state.identity().groups_claim(&issuer.name)).chain(rules.read_claims()).chain(["email"]);
        let mut wanted: Vec<&str> = names.filter(|name| !name.is_empty()).collect();
        let has_required = wanted.iter().all(|name| jwt::claim(&claims, name).is_some());
        // Okta has it only in its userinfo. No login fails for the lack of it.
        wanted.push("email_verified");
        let is_answered = oidc::complete(&authn.key_sets, client, traded, &mut claims, &wanted).await;
        let is_whole = has_required || is_answered;
        // That it is the one of this login was checked above.
        claims.insert(NONCE.to_owned(), OF_BROWSER.into());
        let verified = jwt::fitting(issuer, &claims, expires)?;
        // Without it, the user would get around what is set for their name.
        if !shown.named_by.is_empty() && jwt::claim(&claims, &shown.named_by).is_none_or(Value::is_null) {
            let advice =
                if is_whole { "check the role's user_claim and oidc_scopes" } else { "the provider's userinfo has failed" };
            return Err(Flaw::Wrong((FailedBy::Claims, format!("the user claim {} is missing: {advice}", shown.named_by))));
        }
        let groups = groups::reported(&view.state, issuer, &claims, is_whole)?;
        let mut stated = statement::of_claims(&view.state, (issuer, &rules), &claims, groups);
        if !is_answered && stated.attributes.email_verified.is_none() {
            // An outage does not undo what the provider last said about this address.
            let principal = jwt_principal(&issuer.name, &verified.subject).ok();
            let earlier = principal.and_then(|principal| view.state.areas().people.profile(&principal));
            let earlier = earlier.filter(|profile| profile.attributes.email.eq_ignore_ascii_case(&stated.attributes.email));
            stated.attributes.email_verified = earlier.and_then(|profile| profile.attributes.email_verified);
        }
        Ok((verified, stated, claims))
    }
}

impl ServiceContext {
    async fn trade(&self, shown: &ShownCode, caller: &Caller) -> Result<Brought, Unchecked> {
        caller.admitted()?;
        let view = self.view();
        let mut said = self.opened_words(&view, &shown.settings).await?.unwrap_or_default();
        let secret = self.opened_setting(&view, &shown.secret).await?.and_then(|(_, mut fields)| fields.remove("password"));
        let id = said.get("oidc_client_id").and_then(Value::as_str).unwrap_or_default().to_owned();
        let places = match said.remove(FOUND) {
            Some(Value::Object(places)) => places,
            _ => Map::new(),
        };
        let ca_pem = crate::authn::jwt_rules::ca_pem(&said).to_owned();
        let client = Client { places, ca_pem, id, secret: Zeroizing::new(secret.unwrap_or_default()) };
        let traded = self.authn.browsers.trade(&self.authn.key_sets, &client, &shown.code, caller.waiter()).await?;
        Ok(match traded {
            Ok(Exchange::Tokens(traded)) => Brought::Token(client, traded),
            Ok(Exchange::Refused(why)) => Brought::Refusal(why),
            Ok(Exchange::ClientRejected(why)) => {
                own_credentials::report_rejection(&self.engine, &view.state, &shown.secret, &why).await;
                Brought::Refusal(why)
            }
            Err(cause) => {
                tracing::warn!(issuer = %shown.role, cause, "the authorization code could not be exchanged with the identity provider");
                Brought::NoAnswer(cause)
            }
        })
    }
}
