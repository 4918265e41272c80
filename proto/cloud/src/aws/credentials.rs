//! AWS credentials: access keys, the node's credential chain, and assumed roles. The KMS seal uses them too.

use reqwest::{Method, RequestBuilder, Url};
use serde_json::Value;
use zeroize::Zeroizing;

use super::config::{Config, PROFILE_DEPTH_MAX, Purpose};
use super::error_code::throttled;
use super::sigv4::Signer;
use crate::context::read_token_file;
use crate::credential::{Credential, missing_fields};
use crate::http::{self, Effect, FORM, Http, query, required};
use crate::options::is_loopback;
use crate::token_cache::Token;
use crate::{ErrorKind, Options, Reply, StoreError};

pub(super) const STS_VERSION: (&str, &str) = ("Version", "2011-06-15");
const CONTAINER_ADDRESS: &str = "http://169.254.170.2";
/// The credential agents of ECS and EKS.
const CONTAINER_HOSTS: [&str; 3] = ["169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"];
const ROLES_PATH: &str = "iam/security-credentials/";
const UNSUPPORTED: [&str; 4] = ["sso_session", "sso_start_url", "login_session", "credential_process"];
/// How long keys from a file are cached, since another program may replace them.
const FILE_LIFETIME_S: u64 = 600;

pub struct Provider {
    /// `None`: the node's identity.
    credential: Option<Credential>,
    settings: Options,
    sts_url: String,
    config: Config,
}

pub fn keys(id: &str, secret: &str, session: Option<&str>, lifetime_s: Option<u64>) -> Token {
    let mut token = Token::new(secret, lifetime_s);
    token.access_key_id = id.to_owned();
    token.session_token = Zeroizing::new(session.unwrap_or_default().to_owned());
    token
}

fn stored_keys(credential: &Credential) -> Result<Token, StoreError> {
    match (credential.field("access_key_id"), credential.field("secret_access_key")) {
        (Some(id), Some(secret)) => Ok(keys(id, secret, credential.field("session_token"), None)),
        _ => Err(missing_fields("the fields access_key_id and secret_access_key")),
    }
}

fn no_identity(why: &str) -> StoreError {
    StoreError::new(ErrorKind::Unauthenticated, format!("this node has no usable AWS identity: {why}"))
}

/// Whether credentials from this URL are encrypted, or stay on this machine.
fn is_confidential(url: &str) -> bool {
    let is_agent = |url: &Url| url.host_str().is_some_and(|host| CONTAINER_HOSTS.contains(&host));
    Url::parse(url).is_ok_and(|url| url.scheme() == "https" || is_loopback(&url) || is_agent(&url))
}

impl Provider {
    pub fn new(settings: &Options, credential: Option<Credential>, config: Config) -> Result<Provider, StoreError> {
        credential.as_ref().map(stored_keys).transpose()?;
        let sts = settings.auth_address().map_or_else(|| config.address("sts", settings), str::to_owned);
        Ok(Provider { credential, settings: settings.clone(), sts_url: format!("{}/", sts.trim_end_matches('/')), config })
    }

    pub async fn credentials(&self, http: &Http) -> Result<Token, StoreError> {
        let base = match &self.credential {
            Some(credential) => stored_keys(credential)?,
            None => self.node_chain(http).await?,
        };
        let Some(role) = self.settings.option("role") else { return Ok(base) };
        self.assume_role(http, &base, role, None, self.settings.option("external-id")).await
    }

    /// Gets credentials from the first configured source: environment, profile or web identity, container, then instance
    /// metadata.
    async fn node_chain(&self, http: &Http) -> Result<Token, StoreError> {
        if let Some(keys) = self.environment() {
            return Ok(keys);
        }
        let web_identity = self.variable("AWS_WEB_IDENTITY_TOKEN_FILE").zip(self.variable("AWS_ROLE_ARN"));
        if web_identity.is_none() || self.config.purpose == Purpose::Seal {
            let config = self.config.with_files().await?;
            if let Some(keys) = self.profile(http, &config, &config.profile(), 0).await? {
                return Ok(keys);
            }
            // Falling through would use another identity than the one that was named.
            if config.purpose == Purpose::Store && self.variable("AWS_PROFILE").is_some() {
                return Err(no_identity(
                    "the credentials file has no keys or role for its profile. SSO and credential_process are not supported",
                ));
            }
        }
        if let Some((file, role)) = web_identity {
            return self.web_identity(http, &file, &role, self.variable("AWS_ROLE_SESSION_NAME").as_deref()).await;
        }
        match self.container().await? {
            Some(keys) => Ok(keys),
            None => self.instance().await,
        }
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.config.node.variable(name).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
    }

    fn environment(&self) -> Option<Token> {
        let secret = Zeroizing::new(self.variable("AWS_SECRET_ACCESS_KEY").or(self.variable("SECRET_ACCESS_KEY"))?);
        Some(keys(&self.variable("AWS_ACCESS_KEY_ID")?, &secret, self.variable("AWS_SESSION_TOKEN").as_deref(), None))
    }

    /// `None` if the profile says nothing about credentials. `depth` counts the profiles that led to it.
    fn profile<'a>(&'a self, http: &'a Http, config: &'a Config, name: &'a str, depth: usize) -> Reply<'a, Option<Token>> {
        Box::pin(async move {
            let get = |key: &str| config.in_profile(name, key);
            let invalid = |why: &str| no_identity(&format!("profile {name} {why}"));
            let static_keys = match (get("aws_access_key_id"), get("aws_secret_access_key")) {
                (Some(id), Some(secret)) => Some(keys(id, secret, get("aws_session_token"), Some(FILE_LIFETIME_S))),
                (None, None) => None,
                _ => return Err(invalid("needs both aws_access_key_id and aws_secret_access_key")),
            };
            // The keys of a source profile come before its role, so a profile can be its own source.
            if depth > 0 && static_keys.is_some() {
                return Ok(static_keys);
            }
            let role = get("role_arn");
            let session = get("role_session_name");
            if let Some(file) = get("web_identity_token_file") {
                return self.web_identity(http, file, role.ok_or_else(|| invalid("needs role_arn"))?, session).await.map(Some);
            }
            let base = match (role.and(get("source_profile")), get("credential_source").map(str::to_ascii_lowercase).as_deref()) {
                (Some(_), None) if depth == PROFILE_DEPTH_MAX => return Err(invalid("is in a loop of source_profile")),
                (Some(source), None) => self.profile(http, config, source, depth + 1).await?,
                (None, Some("environment")) => self.environment(),
                (None, Some("ecscontainer")) => self.container().await?,
                (None, Some("ec2instancemetadata")) => Some(self.instance().await?),
                (None, None) if config.purpose == Purpose::Seal && UNSUPPORTED.into_iter().any(|key| get(key).is_some()) => {
                    return Err(invalid("uses SSO, a console login or credential_process, which are not supported"));
                }
                (None, None) if role.is_none() => return Ok(static_keys),
                _ => return Err(invalid("needs either source_profile or a valid credential_source")),
            };
            let base = base.ok_or_else(|| invalid("has a source without credentials"))?;
            let Some(role) = role else { return Ok(Some(base)) };
            self.assume_role(http, &base, role, session, get("external_id")).await.map(Some)
        })
    }

    async fn assume_role(
        &self,
        http: &Http,
        base: &Token,
        role: &str,
        session: Option<&str>,
        external_id: Option<&str>,
    ) -> Result<Token, StoreError> {
        let session = ("RoleSessionName", session.unwrap_or("holdfast"));
        let mut fields = vec![("Action", "AssumeRole"), STS_VERSION, ("RoleArn", role), session];
        fields.extend(external_id.map(|id| ("ExternalId", id)));
        self.fetch_from_sts(self.sts_request(http, base, &fields)?).await.map_err(|error| error.redact(&base.session_token))
    }

    pub(super) fn sts_request(&self, http: &Http, keys: &Token, fields: &[(&str, &str)]) -> Result<RequestBuilder, StoreError> {
        let signer = Signer::new("sts", &self.settings, self.config.node.clone());
        let request = http.request(Method::POST, &self.sts_url);
        signer.sign(request, &self.sts_url, &[("content-type", FORM)], query(fields), keys, None)
    }

    async fn web_identity(&self, http: &Http, file: &str, role: &str, session: Option<&str>) -> Result<Token, StoreError> {
        let jwt = read_token_file(file).await?;
        let session = ("RoleSessionName", session.unwrap_or("holdfast"));
        let fields =
            [("Action", "AssumeRoleWithWebIdentity"), STS_VERSION, ("RoleArn", role), session, ("WebIdentityToken", &jwt)];
        self.fetch_from_sts(http.form(&self.sts_url, &fields)).await.map_err(|error| error.redact(&jwt))
    }

    /// ECS task roles and EKS Pod Identity.
    async fn container(&self) -> Result<Option<Token>, StoreError> {
        let relative = self.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").map(|path| format!("{CONTAINER_ADDRESS}{path}"));
        let Some(url) = relative.or(self.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")) else { return Ok(None) };
        if self.config.purpose == Purpose::Seal && !is_confidential(&url) {
            return Err(no_identity(
                "AWS_CONTAINER_CREDENTIALS_FULL_URI needs https, unless it is a loopback, ECS or EKS address",
            ));
        }
        let authorization = match self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
            Some(file) => Some(read_token_file(&file).await?),
            None => self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN").map(Zeroizing::new),
        };
        let mut request = Http::direct()?.request(Method::GET, &url);
        if let Some(authorization) = authorization {
            request = request.header("authorization", authorization.as_str());
        }
        self.fetch_from_metadata(request).await.map(Some)
    }

    async fn instance(&self) -> Result<Token, StoreError> {
        let read = instance_metadata(&self.config).await?;
        let roles = http::send(read(ROLES_PATH), Effect::Reads).await?;
        let role = roles.text().lines().next().filter(|_| roles.is_success());
        let role = role.ok_or_else(|| no_identity("the instance has no IAM role"))?.trim();
        self.fetch_from_metadata(read(&format!("{ROLES_PATH}{role}"))).await
    }

    async fn fetch_from_metadata(&self, request: RequestBuilder) -> Result<Token, StoreError> {
        let body = http::send(request, Effect::Reads).await?.into_login()?;
        let id = required(&body, "AccessKeyId")?;
        let secret = required(&body, "SecretAccessKey")?;
        Ok(keys(id, secret, body["Token"].as_str(), Some(self.seconds_until(&body["Expiration"]))))
    }

    async fn fetch_from_sts(&self, request: RequestBuilder) -> Result<Token, StoreError> {
        let response = http::send(request, Effect::Reads).await?;
        if !response.is_success() {
            return Err(throttled(&response).unwrap_or_else(|| response.refused_login()));
        }
        let element = |name: &str| response.element(name).ok_or_else(|| StoreError::malformed(name));
        let lifetime_s = self.seconds_until(&element("Expiration")?.into());
        Ok(keys(element("AccessKeyId")?, element("SecretAccessKey")?, Some(element("SessionToken")?), Some(lifetime_s)))
    }

    fn seconds_until(&self, time: &Value) -> u64 {
        let left = |time: jiff::Timestamp| (time.as_second() - self.config.node.now().as_second()).try_into().unwrap_or(0);
        time.as_str().and_then(|time| time.parse().ok()).map_or(FILE_LIFETIME_S, left)
    }
}

pub async fn instance_region(config: &Config) -> Option<String> {
    request_instance_region(config).await.ok().flatten()
}

pub(super) async fn request_instance_region(config: &Config) -> Result<Option<String>, StoreError> {
    let read = instance_metadata(config).await?;
    let response = http::send(read("placement/region"), Effect::Reads).await?;
    Ok(response.is_success().then(|| response.text().to_owned()))
}

/// Opens an IMDSv2 session. The result builds the request for a path below `meta-data`.
async fn instance_metadata(config: &Config) -> Result<impl Fn(&str) -> RequestBuilder, StoreError> {
    let disabled = || no_identity("it has no keys, web identity or container role, and AWS_EC2_METADATA_DISABLED is set");
    let address = config.metadata_address().ok_or_else(disabled)?;
    let http = Http::direct()?;
    let request = http.request(Method::PUT, &format!("{address}/latest/api/token")).header("content-length", 0);
    let session = http::send(request.header("x-aws-ec2-metadata-token-ttl-seconds", 60), Effect::Reads).await?;
    if !session.is_success() {
        return Err(session.refused_login());
    }
    Ok(move |path: &str| {
        let url = format!("{address}/latest/meta-data/{path}");
        http.request(Method::GET, &url).header("x-aws-ec2-metadata-token", session.text().trim())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn container_credentials_do_not_cross_a_network_unencrypted() {
        for url in ["https://agent.example/", "http://127.0.0.1:9/", "http://[fd00:ec2::23]/v1", CONTAINER_ADDRESS] {
            assert!(is_confidential(url), "{url}");
        }
        for url in ["http://agent.example/", "http://localhost@agent.example/", "agent"] {
            assert!(!is_confidential(url), "{url}");
        }
    }
}
