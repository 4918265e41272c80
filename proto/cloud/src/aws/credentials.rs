//! AWS credentials: access keys, the node's credential chain, and assumed roles. The KMS seal uses them too.

use reqsign_aws_v4::{
    AssumeRoleCredentialProvider, AssumeRoleWithWebIdentityCredentialProvider, ECSCredentialProvider, IMDSv2CredentialProvider,
    IMDSv2RegionProvider, StaticCredentialProvider,
};
use reqwest::{RequestBuilder, Url};
use zeroize::Zeroizing;

use super::config::{Config, PROFILE_DEPTH_MAX, Purpose};
use super::sigv4::Signer;
use crate::context::read_token_file;
use crate::credential::{Credential, missing_fields};
use crate::exchange::{Exchange, lifetime_s};
use crate::http::{FORM, Http, query};
use crate::options::is_loopback;
use crate::token_cache::Token;
use crate::{ErrorKind, Options, REQUEST_TIMEOUT, Reply, StoreError};

const SESSION_NAME_DEFAULT: &str = "holdfast";
const CONTAINER_ADDRESS: &str = "http://169.254.170.2";
/// The credential agents of ECS and EKS.
const CONTAINER_HOSTS: [&str; 3] = ["169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"];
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

fn temporary_keys(issued: reqsign_aws_v4::Credential) -> Token {
    let secret = Zeroizing::new(issued.secret_access_key);
    keys(&issued.access_key_id, &secret, issued.session_token.as_deref(), Some(lifetime_s(issued.expires_in)))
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
        let exchange = Exchange::new(http);
        let mut caller = StaticCredentialProvider::new(&base.access_key_id, &base.secret);
        if !base.session_token.is_empty() {
            caller = caller.with_session_token(&base.session_token);
        }
        let signer = reqsign_core::Signer::new(exchange.context(), caller, self.sts_signer().request_signer());
        let mut provider = AssumeRoleCredentialProvider::new(role.to_owned(), signer)
            .with_role_session_name(session.unwrap_or(SESSION_NAME_DEFAULT).to_owned())
            .with_region(self.settings.option("region").unwrap_or_default().to_owned())
            .with_sts_endpoint(&self.sts_url);
        if let Some(id) = external_id {
            provider = provider.with_external_id(id.to_owned());
        }
        exchange.provide(provider).await.map(temporary_keys)
    }

    fn sts_signer(&self) -> Signer {
        Signer::new("sts", &self.settings, self.config.node.clone())
    }

    pub(super) async fn sts_request(
        &self,
        http: &Http,
        keys: &Token,
        fields: &[(&str, &str)],
    ) -> Result<RequestBuilder, StoreError> {
        self.sts_signer().sign(http, &self.sts_url, &[("content-type", FORM)], query(fields), keys, None).await
    }

    async fn web_identity(&self, http: &Http, file: &str, role: &str, session: Option<&str>) -> Result<Token, StoreError> {
        let provider = AssumeRoleWithWebIdentityCredentialProvider::new()
            .with_subject_token(read_token_file(file).await?.as_str())
            .with_role_arn(role)
            .with_role_session_name(session.unwrap_or(SESSION_NAME_DEFAULT).to_owned())
            .with_sts_endpoint(&self.sts_url);
        Exchange::new(http).provide(provider).await.map(temporary_keys)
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
        let mut provider = ECSCredentialProvider::new().with_endpoint(url);
        if let Some(authorization) = authorization {
            provider = provider.with_auth_token(authorization.as_str());
        }
        Ok(Some(temporary_keys(Exchange::direct()?.provide(provider).await?)))
    }

    async fn instance(&self) -> Result<Token, StoreError> {
        let provider = IMDSv2CredentialProvider::new().with_endpoint(metadata_address(&self.config)?);
        match Exchange::direct()?.provide(provider).await {
            Err(error) if error.status == Some(404) => Err(no_identity("the instance has no IAM role")),
            issued => issued.map(temporary_keys),
        }
    }
}

pub async fn instance_region(config: &Config) -> Result<String, StoreError> {
    let provider = IMDSv2RegionProvider::new().with_endpoint(metadata_address(config)?).with_timeout(2 * REQUEST_TIMEOUT);
    let exchange = Exchange::direct()?;
    exchange.outcome(provider.resolve_region(&exchange.context()).await)
}

fn metadata_address(config: &Config) -> Result<String, StoreError> {
    let disabled = || no_identity("it has no keys, web identity or container role, and AWS_EC2_METADATA_DISABLED is set");
    config.metadata_address().ok_or_else(disabled)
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
