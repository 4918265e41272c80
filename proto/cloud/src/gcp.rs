//! Access tokens from Google: by service account key, user login, impersonation, workload identity federation, or the metadata server.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use data_encoding::BASE64URL_NOPAD;
use reqwest::{Method, RequestBuilder, Url};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::context::{Node, read_token_file};
use crate::credential::{Credential, missing_fields};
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
            signing_key(credential)?;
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
        let (key, email) = signing_key(credential)?;
        let now_s = self.node.now().as_second();
        let header = json!({ "alg": "RS256", "typ": "JWT", "kid": credential.field("private_key_id").unwrap_or_default() });
        // Other universes have no token endpoint: their services accept the JWT itself (https://google.aip.dev/auth/4111).
        let is_self_signed = other_universe(credential).is_some();
        let (claim, value) = if is_self_signed { ("sub", email) } else { ("aud", TOKEN_URL) };
        let claims = json!({ "iss": email, claim: value, "scope": SCOPE, "iat": now_s, "exp": now_s + LIFETIME_S as i64 });
        let encode = |part: &Value| BASE64URL_NOPAD.encode(part.to_string().as_bytes());
        let message = format!("{}.{}", encode(&header), encode(&claims));
        let mut signature = vec![0; key.public_modulus_len()];
        key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message.as_bytes(), &mut signature)
            .map_err(|_| StoreError::misconfigured("cannot sign with the credential's private_key"))?;
        let jwt = Zeroizing::new(format!("{message}.{}", BASE64URL_NOPAD.encode(&signature)));
        if is_self_signed {
            return Ok(Token::new(&jwt, Some(LIFETIME_S)));
        }
        let fields = [("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"), ("assertion", &jwt)];
        let request = http.form(&self.token_url(credential.field("token_uri"), TOKEN_URL), &fields);
        request_token(request).await.map_err(|error| error.redact(&jwt))
    }

    /// The token exchange of RFC 8693, and then the impersonation of a service account if one is named.
    async fn federation(&self, http: &Http, credential: &Credential, audience: &str) -> Result<Token, StoreError> {
        let subject = match credential.secret("subject_token") {
            Some(subject) => subject,
            None => subject_token(credential.nested("credential_source")).await?,
        };
        let fields = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("audience", audience),
            ("scope", SCOPE),
            ("requested_token_type", "urn:ietf:params:oauth:token-type:access_token"),
            ("subject_token_type", credential.field("subject_token_type").unwrap_or("urn:ietf:params:oauth:token-type:jwt")),
            ("subject_token", &subject),
        ];
        let request = http.form(&self.token_url(credential.field("token_url"), STS_URL), &fields);
        let federated = request_token(request).await.map_err(|error| error.redact(&subject))?;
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
            request_token(metadata_request(&self.node, "token")?).await
        })
    }
}

/// An ID token of the attached service account. `format=full` adds the claims about the instance.
pub(crate) async fn identity_token(node: &Node, audience: &str) -> Result<Zeroizing<String>, StoreError> {
    let path = format!("identity?{}", http::query(&[("audience", audience), ("format", "full")]));
    let response = http::send(metadata_request(node, &path)?, Effect::Reads).await?;
    if !response.is_success() {
        return Err(response.error(ErrorKind::Unauthenticated, "issued no token. Attach a service account to this workload"));
    }
    Ok(Zeroizing::new(response.text().trim().to_owned()))
}

fn metadata_request(node: &Node, path: &str) -> Result<RequestBuilder, StoreError> {
    let host = node.variable("GCE_METADATA_HOST").unwrap_or_else(|| METADATA_HOST.to_owned());
    let url = format!("http://{host}/computeMetadata/v1/instance/service-accounts/default/{path}");
    Ok(Http::direct()?.request(Method::GET, &url).header("metadata-flavor", "Google"))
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

/// Returns the private key and the email address of a service account.
fn signing_key(credential: &Credential) -> Result<(RsaKeyPair, &str), StoreError> {
    let (Some(pem), Some(email)) = (credential.field("private_key"), credential.field("client_email")) else {
        return Err(missing_fields(
            "the fields of a service account key (private_key, client_email), or audience and subject_token",
        ));
    };
    // Keys that went through an environment variable often have their line breaks escaped.
    let pem = Zeroizing::new(pem.replace("\\n", "\n"));
    let der = PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).ok();
    let key = der.and_then(|der| RsaKeyPair::from_pkcs8(der.secret_pkcs8_der()).ok());
    Ok((key.ok_or_else(|| StoreError::misconfigured("the credential's private_key is not an RSA key in PKCS #8 PEM"))?, email))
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
