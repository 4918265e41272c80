//! Logging in in a browser: somebody brings a code, for which his issuer says who he is.

use super::{Flaw, LoginService, TRIES, groups};
use crate::authn::browsers::{self, Client, Code, FOUND, Traded};
use crate::authn::jwt;
use crate::request::{Asked, Call, Caller, Reply, ServiceContext};
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::identity::{FailedBy, Issuer, IssuerKeys, JwtLogin, LoginCommand, NONCE, OF_BROWSER};
use node_domain::ids::{IdentityName, TokenHash};
use node_domain::operation::Operation;
use proto::v1;
use serde_json::{Map, Value};
use zeroize::Zeroizing;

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
    /// It does not know the code.
    Nothing,
    /// It cannot be asked now, so the code may be right.
    NoAnswer,
}

impl LoginService {
    /// Lets in whoever brings a code for which his issuer says who he is.
    pub async fn browser(&self, call: Call<ShownCode>) -> Reply<Entered> {
        let (caller, shown) = self.0.receive_login(call, Operation::LoginJwt);
        let drawn = self.draw();
        // A code counts once.
        let brought = self.0.trade(&shown, &caller).await;
        let mut tries = TRIES;
        loop {
            tries -= 1;
            let (command, claims, is_away) = match &brought {
                Ok(brought) => {
                    let (command, claims, is_away) = self.judged(&shown, brought, drawn.hash).await;
                    (Ok(command), claims, is_away)
                }
                Err(rejection) => (Err(rejection.clone()), Map::new(), false),
            };
            // An issuer may answer later than a call's deadline. So the record has its own.
            match self.log_in(&caller.again(), &shown, command, &drawn).await? {
                // The role has changed meanwhile.
                Err(Rejection::Conflict { .. }) if tries > 0 => {}
                Err(Rejection::NotLoggedIn(_)) if is_away => {
                    return Err(Refused::unavailable("the identity provider is not reachable: start the login again"));
                }
                outcome => {
                    let login = outcome?;
                    self.0.authn.browsers.let_in(caller.ask.address);
                    self.0.sync_claimed_groups(&login, &shown.role, &claims).await?;
                    return Ok(Entered { login, claims });
                }
            }
        }
    }

    /// What is to be decided, what the issuer says of him, and whether it cannot be asked now.
    async fn judged(&self, shown: &ShownCode, brought: &Brought, token: TokenHash) -> (LoginCommand, Map<String, Value>, bool) {
        let view = self.0.view();
        let issuer = view.state.identity().issuer(&shown.role).filter(|issuer| issuer.is_of_browser());
        let (name, version) = (shown.role.clone(), issuer.map_or(0, |issuer| issuer.version));
        let wrong = |cause, why: &str| Err(Flaw::Wrong((cause, why.to_owned())));
        let known = match (issuer, brought) {
            (None, _) => wrong(FailedBy::Unknown, "this role does not allow browser logins"),
            (_, Brought::Nothing) => wrong(FailedBy::Secret, "the identity provider rejected the authorization code"),
            (_, Brought::NoAnswer) => Err(Flaw::LacksKeys),
            (Some(issuer), Brought::Token(client, traded)) => self.known(issuer, shown, (client, traded)).await,
        };
        match known {
            Ok((jwt::Verified { subject, id, expires }, claims)) => {
                (LoginCommand::Jwt(JwtLogin { issuer: name, version, subject, id, expires, token }), claims, false)
            }
            Err(Flaw::Wrong((cause, why))) => {
                tracing::info!(issuer = %name, why, "an OIDC browser login was rejected");
                (LoginCommand::JwtRefused { issuer: name, version, cause }, Map::new(), false)
            }
            Err(Flaw::LacksKeys) => (LoginCommand::JwtRefused { issuer: name, version, cause: FailedBy::Keys }, Map::new(), true),
        }
    }

    /// Who somebody is by the token that his issuer gave for the code, with all that it says of him.
    async fn known(
        &self,
        issuer: &Issuer,
        shown: &ShownCode,
        (client, traded): (&Client, &Traded),
    ) -> Result<(jwt::Verified, Map<String, Value>), Flaw> {
        let (authn, key) = (&self.0.authn, jwt::key_id(&traded.jwt)?);
        let IssuerKeys::Url(keys) = &issuer.keys else {
            return Err(Flaw::Wrong((FailedBy::Keys, "no JWKS URL is configured".to_owned())));
        };
        let rules = self.0.jwt_rules(issuer).await?;
        let keys = authn.key_sets.fetch((keys, &rules.ca_pem), key.as_deref()).await?;
        let (mut claims, expires) = jwt::signed(issuer, &rules, &traded.jwt, &keys, authn.clock.now())?;
        browsers::check(&claims, &shown.nonce, &client.id, shown.since)?;
        let view = self.0.view();
        let names = issuer.bound_claims.keys().map(String::as_str).chain([shown.named_by.as_str()]);
        let names = names.chain(view.state.identity().groups_claim(&issuer.name));
        let wanted: Vec<&str> = names.filter(|name| !name.is_empty()).collect();
        browsers::complete(&authn.key_sets, client, traded, &mut claims, &wanted).await;
        // That it is the one of this login was checked above.
        claims.insert(NONCE.to_owned(), OF_BROWSER.into());
        let verified = jwt::fitting(issuer, &claims, expires)?;
        groups::reported(&view.state, &issuer.name, &claims)?;
        Ok((verified, claims))
    }
}

impl ServiceContext {
    async fn trade(&self, shown: &ShownCode, caller: &Caller) -> Result<Brought, Rejection> {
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
        let traded = self.authn.browsers.trade(&self.authn.key_sets, &client, &shown.code, caller.ask.address).await?;
        Ok(match traded {
            Ok(Some(traded)) => Brought::Token(client, traded),
            Ok(None) => Brought::Nothing,
            Err(cause) => {
                tracing::warn!(issuer = %shown.role, cause, "the authorization code could not be exchanged with the identity provider");
                Brought::NoAnswer
            }
        })
    }
}
