//! Access tokens from Google: by service account key, workload identity federation, or the metadata server.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use data_encoding::BASE64URL_NOPAD;
use reqwest::{Method, Url};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::stores::bearer::{TokenSource, request_token};
use crate::stores::context::{Node, read_token_file};
use crate::stores::http::{self, Effect, Http, required};
use crate::stores::login::{Credential, missing_fields};
use crate::stores::settings::is_loopback;
use crate::stores::token_cache::Token;
use crate::stores::{Reply, StoreError, StoreSettings};

const SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
const TOKEN_URL: &str = "https://oauth2.googleapis.com/token";
const STS_URL: &str = "https://sts.googleapis.com/v1/token";
const METADATA_HOST: &str = "metadata.google.internal";
const LIFETIME_S: u64 = 3600;

pub(super) struct OAuth {
    /// `None`: the node's identity.
    credential: Option<Credential>,
    settings: StoreSettings,
    node: Node,
}

impl OAuth {
    pub(super) fn new(settings: &StoreSettings, credential: Option<Credential>, node: Node) -> Result<OAuth, StoreError> {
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
        if credential.field("audience").is_none() || credential.field("subject_token").is_none() {
            signing_key(credential)?;
        }
        let token_urls = ["token_uri", "token_url"].into_iter().filter(|_| self.settings.option("auth-endpoint").is_none());
        for field in token_urls.chain(["service_account_impersonation_url"]) {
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
        match credential.field("audience") {
            Some(audience) => self.federation(http, credential, audience).await,
            None => self.service_account(http, credential).await,
        }
    }

    /// The JWT bearer grant of RFC 7523.
    async fn service_account(&self, http: &Http, credential: &Credential) -> Result<Token, StoreError> {
        let (key, email) = signing_key(credential)?;
        let now_s = self.node.now().as_second();
        let header = json!({ "alg": "RS256", "typ": "JWT", "kid": credential.field("private_key_id").unwrap_or_default() });
        let claims = json!({ "iss": email, "aud": TOKEN_URL, "scope": SCOPE, "iat": now_s, "exp": now_s + LIFETIME_S as i64 });
        let encode = |part: &Value| BASE64URL_NOPAD.encode(part.to_string().as_bytes());
        let message = format!("{}.{}", encode(&header), encode(&claims));
        let mut signature = vec![0; key.public_modulus_len()];
        key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message.as_bytes(), &mut signature)
            .map_err(|_| StoreError::misconfigured("cannot sign with the credential's private_key"))?;
        let jwt = Zeroizing::new(format!("{message}.{}", BASE64URL_NOPAD.encode(&signature)));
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
        let Some(url) = credential.field("service_account_impersonation_url") else { return Ok(federated) };
        let body = json!({ "scope": [SCOPE], "lifetime": format!("{LIFETIME_S}s") });
        let request = http.json(Method::POST, url, Some(&body)).bearer_auth(federated.secret.as_str());
        let body = http::send(request, Effect::Reads).await?.into_login()?;
        Ok(Token::new(required(&body, "accessToken")?, Some(LIFETIME_S)))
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
            let host = self.node.variable("GCE_METADATA_HOST").unwrap_or_else(|| METADATA_HOST.to_owned());
            let url = format!("http://{host}/computeMetadata/v1/instance/service-accounts/default/token");
            request_token(Http::direct()?.request(Method::GET, &url).header("metadata-flavor", "Google")).await
        })
    }
}

/// The private key and the address of a service account.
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
                request = request.header(name, value.as_str().unwrap_or_default());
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
