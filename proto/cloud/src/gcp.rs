//! Access tokens from Google: by service account key, user login, impersonation, workload identity federation, or the metadata server.

use reqsign_core::SignRequest as _;
use reqsign_google::{
    ExternalAccountConfig, ExternalAccountCredentialProvider, RequestSigner, SelfSignedJwtCredentialProvider, ServiceAccount,
    ServiceAccountTokenCredentialProvider, VmMetadataCredentialProvider,
};
use reqwest::{Method, Url};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::context::{Node, read_token_file};
use crate::credential::{Credential, missing_fields};
use crate::crypto::rsa_key;
use crate::exchange::{Exchange, lifetime_s};
use crate::http::{self, Effect, Http, required};
use crate::options::is_loopback;
use crate::token_cache::Token;
use crate::token_source::{TokenSource, request_token};
use crate::{ErrorKind, Options, Reply, StoreError};

const SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
const TOKEN_URL: &str = "https://oauth2.googleapis.com/token";
const STS_URL: &str = "https://sts.googleapis.com/v1/token";
const IMPERSONATION_URL: &str = "service_account_impersonation_url";
const METADATA_HOST: &str = "metadata.google.internal";
const LIFETIME_S: u64 = 3600;

pub struct OAuth {
    /// `None`: the node's identity.
    credential: Option<Credential>,
    settings: Options,
    node: Node,
}

impl OAuth {
    pub fn new(settings: &Options, credential: Option<Credential>, node: Node) -> Result<OAuth, StoreError> {
        let oauth = OAuth { credential, settings: settings.clone(), node };
        if let Some(credential) = &oauth.credential {
            oauth.check_stored(credential)?;
        }
        Ok(oauth)
    }

    /// Anyone who can edit a stored credential chooses its content. So it may name no file of the node, and no address that is
    /// neither Google's nor in the store's settings.
    fn check_stored(&self, credential: &Credential) -> Result<(), StoreError> {
        if !credential.nested("credential_source").is_null() {
            return Err(StoreError::misconfigured(
                "a stored credential cannot have a credential_source. Put the file on each node, name it in \
                 GOOGLE_APPLICATION_CREDENTIALS, and use the node's identity",
            ));
        }
        let has = |field: &str| credential.field(field).is_some();
        if let Some(source) = credential.source() {
            self.check_stored(&source)?;
        } else if !(is_user(credential) || (has("audience") && has("subject_token"))) {
            service_account(credential)?;
        }
        let token_urls = ["token_uri", "token_url"].into_iter().filter(|_| self.settings.option("auth-endpoint").is_none());
        for field in token_urls.chain([IMPERSONATION_URL]) {
            if credential.field(field).is_some_and(|url| !self.is_trusted(url)) {
                let message =
                    format!("the credential's {field} is not an address of Google. To use another, set --auth-endpoint");
                return Err(StoreError::misconfigured(message));
            }
        }
        Ok(())
    }

    fn is_trusted(&self, url: &str) -> bool {
        let Ok(url) = Url::parse(url) else { return false };
        let is_google = url.scheme() == "https" && url.host_str().is_some_and(|host| host.ends_with(".googleapis.com"));
        let configured = ["endpoint", "auth-endpoint"].map(|name| Url::parse(self.settings.option(name)?).ok());
        is_google
            || configured.iter().flatten().any(|own| own.origin() == url.origin() || (is_loopback(own) && is_loopback(&url)))
    }

    /// `--auth-endpoint` is the token URL, or only its origin.
    fn token_url(&self, named: Option<&str>, default: &str) -> String {
        let path_of = |url: &str| Url::parse(url).map(|url| url.path().to_owned()).unwrap_or_default();
        match self.settings.option("auth-endpoint").or(named).or(self.settings.auth_address()) {
            Some(origin) if path_of(origin) == "/" => format!("{}{}", origin.trim_end_matches('/'), path_of(default)),
            Some(url) => url.to_owned(),
            None => default.to_owned(),
        }
    }

    async fn log_in(&self, http: &Http, credential: &Credential) -> Result<Token, StoreError> {
        let source = credential.source();
        let base = source.as_ref().unwrap_or(credential);
        if let Some(domain) = other_universe(base).filter(|_| self.settings.option("endpoint").is_none()) {
            return Err(StoreError::misconfigured(format!(
                "the credential is for the universe {domain}. Set --endpoint to its Secret Manager"
            )));
        }
        let mut token = match base.field("audience") {
            Some(audience) => self.federation(http, base, audience).await?,
            None if is_user(base) => self.user(http, base).await?,
            None => self.service_account(http, base).await?,
        };
        if source.is_some() {
            token = impersonate(http, credential, &token).await?;
        }
        // Only user and impersonated credentials set a quota project. It requires a permission in that project, which service
        // account keys and federated identities usually lack.
        if source.is_some() || is_user(base) {
            token.quota_project = credential.field("quota_project_id").map(str::to_owned);
        }
        Ok(token)
    }

    /// The refresh token grant of RFC 6749, with what `gcloud auth application-default login` saves.
    async fn user(&self, http: &Http, credential: &Credential) -> Result<Token, StoreError> {
        let mut fields = vec![("grant_type", "refresh_token")];
        for name in ["client_id", "client_secret", "refresh_token"] {
            fields.push((name, credential.field(name).ok_or_else(|| missing_fields(&format!("the field {name}")))?));
        }
        let token = request_token(http.form(&self.token_url(credential.field("token_uri"), TOKEN_URL), &fields)).await;
        token.map_err(|error| credential.secrets().iter().fold(error, |error, secret| error.redact(secret)))
    }

    /// The JWT bearer grant of RFC 7523.
    async fn service_account(&self, http: &Http, credential: &Credential) -> Result<Token, StoreError> {
        let account = service_account(credential)?;
        if other_universe(credential).is_some() {
            return self_signed_token(http, account).await;
        }
        // The assertion names the public endpoint as its audience, wherever it is sent.
        let exchange = Exchange::new(http).with_url(self.token_url(credential.field("token_uri"), TOKEN_URL));
        access_token(&exchange.provide(ServiceAccountTokenCredentialProvider::new(account).with_scope(SCOPE)).await?)
    }

    /// The token exchange of RFC 8693, and then the impersonation of a service account if one is named.
    async fn federation(&self, http: &Http, credential: &Credential, audience: &str) -> Result<Token, StoreError> {
        let subject = match credential.secret("subject_token") {
            Some(subject) => subject,
            None => subject_token(credential.nested("credential_source")).await?,
        };
        let subject_type = credential.field("subject_token_type").unwrap_or("urn:ietf:params:oauth:token-type:jwt");
        let config = ExternalAccountConfig::new(audience, subject_type, self.token_url(credential.field("token_url"), STS_URL));
        let provider = ExternalAccountCredentialProvider::from_subject_token(config, subject.as_str()).with_scope(SCOPE);
        let federated = access_token(&Exchange::new(http).provide(provider).await?)?;
        if credential.field(IMPERSONATION_URL).is_some() {
            impersonate(http, credential, &federated).await
        } else {
            Ok(federated)
        }
    }
}

impl TokenSource for OAuth {
    fn token<'a>(&'a self, http: &'a Http) -> Reply<'a, Token> {
        Box::pin(async move {
            if let Some(credential) = &self.credential {
                return self.log_in(http, credential).await;
            }
            if let Some(file) = self.node.variable("GOOGLE_APPLICATION_CREDENTIALS") {
                let credential = Credential::parse(read_token_file(&file).await?.as_bytes())?;
                return self.log_in(http, &credential).await;
            }
            let provider = VmMetadataCredentialProvider::new().with_endpoint(metadata_host(&self.node)).with_scope(SCOPE);
            access_token(&Exchange::direct()?.provide(provider).await?)
        })
    }
}

/// An ID token of the attached service account. `format=full` adds the claims about the instance.
pub(crate) async fn identity_token(node: &Node, audience: &str) -> Result<Zeroizing<String>, StoreError> {
    let query = http::query(&[("audience", audience), ("format", "full")]);
    let url = format!("http://{}/computeMetadata/v1/instance/service-accounts/default/identity?{query}", metadata_host(node));
    let request = Http::direct()?.request(Method::GET, &url).header("metadata-flavor", "Google");
    let response = http::send(request, Effect::Reads).await?;
    if !response.is_success() {
        return Err(response.error(ErrorKind::Unauthenticated, "issued no token. Attach a service account to this workload"));
    }
    Ok(Zeroizing::new(response.text().trim().to_owned()))
}

fn metadata_host(node: &Node) -> String {
    node.variable("GCE_METADATA_HOST").unwrap_or_else(|| METADATA_HOST.to_owned())
}

fn access_token(credential: &reqsign_google::Credential) -> Result<Token, StoreError> {
    let token = credential.token().filter(|token| !token.access_token().is_empty());
    let token = token.ok_or_else(|| StoreError::malformed("access_token"))?;
    Ok(Token::new(token.access_token(), Some(lifetime_s(token.expires_at()))))
}

/// Other universes have no token endpoint: their services accept a JWT of the account (<https://google.aip.dev/auth/4111>).
async fn self_signed_token(http: &Http, account: ServiceAccount) -> Result<Token, StoreError> {
    let exchange = Exchange::new(http);
    let jwt = exchange.provide(SelfSignedJwtCredentialProvider::for_scope(account, SCOPE)).await?;
    // reqsign reveals the JWT only as the header of a request. This one is never sent.
    let (mut parts, ()) = ::http::Request::get(TOKEN_URL).body(()).expect("the URL is valid").into_parts();
    let signed = RequestSigner::new("secretmanager").sign_request(&exchange.context(), &mut parts, Some(&jwt), None).await;
    let bearer = parts.headers.get("authorization").and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
    Ok(Token::new(exchange.outcome(signed.map(|()| bearer))?, Some(LIFETIME_S)))
}

fn is_user(credential: &Credential) -> bool {
    credential.field("type") == Some("authorized_user")
}

/// The domain of a sovereign cloud that the credential belongs to.
fn other_universe(credential: &Credential) -> Option<&str> {
    credential.field("universe_domain").filter(|domain| *domain != "googleapis.com")
}

/// `generateAccessToken` of the IAM Credentials API.
async fn impersonate(http: &Http, credential: &Credential, caller: &Token) -> Result<Token, StoreError> {
    let url = credential.field(IMPERSONATION_URL).ok_or_else(|| missing_fields(IMPERSONATION_URL))?;
    let delegates = http::items(credential.nested("delegates"));
    let body = json!({ "scope": [SCOPE], "lifetime": format!("{LIFETIME_S}s"), "delegates": delegates });
    let request = http.json(Method::POST, url, Some(&body)).bearer_auth(caller.secret.as_str());
    let body = http::send(request, Effect::Reads).await.and_then(http::Response::into_login);
    Ok(Token::new(required(&body.map_err(|error| error.redact(&caller.secret))?, "accessToken")?, Some(LIFETIME_S)))
}

fn service_account(credential: &Credential) -> Result<ServiceAccount, StoreError> {
    let (Some(pem), Some(email)) = (credential.field("private_key"), credential.field("client_email")) else {
        return Err(missing_fields(
            "the fields of a service account key (private_key, client_email), or audience and subject_token",
        ));
    };
    // Keys that went through an environment variable often have their line breaks escaped.
    let pem = Zeroizing::new(pem.replace("\\n", "\n"));
    if rsa_key(pem.as_bytes()).is_none() {
        return Err(StoreError::misconfigured("the credential's private_key is not an RSA key in PKCS #8 PEM"));
    }
    Ok(ServiceAccount::new(email, pem.as_str()).with_private_key_id(credential.field("private_key_id").unwrap_or_default()))
}

/// The token of another identity provider, from a file or a local URL.
async fn subject_token(source: &Value) -> Result<Zeroizing<String>, StoreError> {
    let text = match (source["file"].as_str(), source["url"].as_str()) {
        (Some(file), _) => read_token_file(file).await?,
        (None, Some(url)) if source["environment_id"].is_null() => {
            let mut request = Http::direct()?.request(Method::GET, url);
            for (name, value) in source["headers"].as_object().into_iter().flatten() {
                request = request.header(name, value.as_str().unwrap_or_default().as_bytes());
            }
            let response = http::send(request, Effect::Reads).await?;
            if !response.is_success() {
                return Err(response.refused_login());
            }
            Zeroizing::new(response.text().trim().to_owned())
        }
        _ => {
            return Err(StoreError::misconfigured(
                "the credential_source must be a file or a URL; AWS and executables are not supported",
            ));
        }
    };
    let Some(field) = source["format"]["subject_token_field_name"].as_str() else { return Ok(text) };
    Ok(Zeroizing::new(required(&serde_json::from_str(&text).unwrap_or_default(), field)?.to_owned()))
}
