//! AWS credentials: access keys, the node's credential chain, and a role that is assumed with either.

use reqwest::{Method, RequestBuilder};
use serde_json::Value;
use zeroize::Zeroizing;

use super::session::throttled;
use super::sigv4::Signer;
use crate::stores::context::{Node, read_token_file};
use crate::stores::http::{self, Effect, FORM, Http, query, required};
use crate::stores::login::{Credential, missing_fields};
use crate::stores::token_cache::Token;
use crate::stores::{ErrorKind, StoreError, StoreSettings, version_id};

const STS_VERSION: (&str, &str) = ("Version", "2011-06-15");
const CONTAINER_ADDRESS: &str = "http://169.254.170.2";
const INSTANCE_ADDRESS: &str = "http://169.254.169.254";
/// Keys in files may be replaced by another program.
const FILE_LIFETIME_S: u64 = 600;

pub(super) struct Provider {
    /// `None`: the node's identity.
    credential: Option<Credential>,
    settings: StoreSettings,
    sts_url: String,
    node: Node,
}

fn keys(id: &str, secret: &str, session: Option<&str>, lifetime_s: Option<u64>) -> Token {
    let mut token = Token::new(secret, lifetime_s);
    (token.access_key_id, token.session_token) = (id.to_owned(), Zeroizing::new(session.unwrap_or_default().to_owned()));
    token
}

fn keys_of(credential: &Credential) -> Result<Token, StoreError> {
    match (credential.field("access_key_id"), credential.field("secret_access_key")) {
        (Some(id), Some(secret)) => Ok(keys(id, secret, credential.field("session_token"), None)),
        _ => Err(missing_fields("the fields access_key_id and secret_access_key")),
    }
}

fn no_identity(why: &str) -> StoreError {
    StoreError::new(ErrorKind::Unauthenticated, format!("this node has no usable AWS identity: {why}"))
}

impl Provider {
    pub(super) fn new(settings: &StoreSettings, credential: Option<Credential>, node: Node) -> Result<Provider, StoreError> {
        credential.as_ref().map(keys_of).transpose()?;
        let sts = settings.auth_address().map_or_else(|| settings.aws_address("sts"), str::to_owned);
        Ok(Provider { credential, settings: settings.clone(), sts_url: format!("{sts}/"), node })
    }

    pub(super) async fn credentials(&self, http: &Http) -> Result<Token, StoreError> {
        let base = match &self.credential {
            Some(credential) => keys_of(credential)?,
            None => self.node_chain(http).await?,
        };
        let Some(role) = self.settings.option("role") else { return Ok(base) };
        let mut fields = vec![("Action", "AssumeRole"), STS_VERSION, ("RoleArn", role), ("RoleSessionName", "holdfast")];
        fields.extend(self.settings.option("external-id").map(|id| ("ExternalId", id)));
        let signer = Signer::new("sts", &self.settings, self.node.clone());
        let request = http.request(Method::POST, &self.sts_url);
        let request = signer.sign(request, &self.sts_url, &[("content-type", FORM)], query(&fields), &base)?;
        self.ask_sts(request).await.map_err(|error| error.redact(&base.session_token))
    }

    /// The sources of the AWS SDKs, in their order. The first one that is configured decides.
    async fn node_chain(&self, http: &Http) -> Result<Token, StoreError> {
        let variable = |name: &str| self.node.variable(name);
        if let (Some(id), Some(secret)) = (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")) {
            return Ok(keys(&id, &secret, variable("AWS_SESSION_TOKEN").as_deref(), None));
        }
        if let (Some(file), Some(role)) = (variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_ROLE_ARN")) {
            let (jwt, session) = (read_token_file(&file).await?, variable("AWS_ROLE_SESSION_NAME"));
            let session = ("RoleSessionName", session.as_deref().unwrap_or("holdfast"));
            let fields =
                [("Action", "AssumeRoleWithWebIdentity"), STS_VERSION, ("RoleArn", &role), session, ("WebIdentityToken", &jwt)];
            return self.ask_sts(http.form(&self.sts_url, &fields)).await.map_err(|error| error.redact(&jwt));
        }
        if let Some(keys) = self.profile().await? {
            return Ok(keys);
        }
        let relative = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").map(|path| format!("{CONTAINER_ADDRESS}{path}"));
        if let Some(url) = relative.or_else(|| variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")) {
            return self.container(&url).await;
        }
        if variable("AWS_EC2_METADATA_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            return Err(no_identity("it has no keys, web identity or container role, and AWS_EC2_METADATA_DISABLED is set"));
        }
        self.instance().await
    }

    /// Access keys in the shared credentials file.
    async fn profile(&self) -> Result<Option<Token>, StoreError> {
        let default_path = || self.node.variable("HOME").map(|home| format!("{home}/.aws/credentials"));
        let text = match self.node.variable("AWS_SHARED_CREDENTIALS_FILE").or_else(default_path) {
            Some(path) if tokio::fs::try_exists(&path).await.unwrap_or(false) => read_token_file(&path).await?,
            _ => Zeroizing::default(),
        };
        let profile = self.node.variable("AWS_PROFILE");
        let setting = |name: &str| profile_setting(&text, profile.as_deref().unwrap_or("default"), name);
        match (setting("aws_access_key_id"), setting("aws_secret_access_key"), &profile) {
            (Some(id), Some(secret), _) if setting("role_arn").is_none() => {
                Ok(Some(keys(id, secret, setting("aws_session_token"), Some(FILE_LIFETIME_S))))
            }
            (None, None, None) if setting("role_arn").is_none() => Ok(None),
            // Falling through would use another identity than the one that was named.
            _ => Err(no_identity(
                "its profile must have access keys in the credentials file. SSO and credential_process are not supported, and \
                 --role replaces role_arn",
            )),
        }
    }

    /// ECS task roles and EKS Pod Identity.
    async fn container(&self, url: &str) -> Result<Token, StoreError> {
        let authorization = match self.node.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
            Some(file) => Some(read_token_file(&file).await?),
            None => self.node.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN").map(Zeroizing::new),
        };
        let mut request = Http::direct()?.request(Method::GET, url);
        if let Some(authorization) = authorization {
            request = request.header("authorization", authorization.as_str());
        }
        self.ask_metadata(request).await
    }

    /// The instance role, by IMDSv2.
    async fn instance(&self) -> Result<Token, StoreError> {
        let (http, address) = (Http::direct()?, self.node.variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"));
        let address = address.as_deref().unwrap_or(INSTANCE_ADDRESS).trim_end_matches('/');
        let request = http.request(Method::PUT, &format!("{address}/latest/api/token")).header("content-length", 0);
        let session = http::send(request.header("x-aws-ec2-metadata-token-ttl-seconds", 60), Effect::Reads).await?;
        if !session.is_success() {
            return Err(session.refused_login());
        }
        let read = |role: &str| {
            let url = format!("{address}/latest/meta-data/iam/security-credentials/{role}");
            http.request(Method::GET, &url).header("x-aws-ec2-metadata-token", session.text().trim())
        };
        let roles = http::send(read(""), Effect::Reads).await?;
        let role = roles.text().lines().next().filter(|_| roles.is_success());
        self.ask_metadata(read(role.ok_or_else(|| no_identity("the instance has no IAM role"))?.trim())).await
    }

    async fn ask_metadata(&self, request: RequestBuilder) -> Result<Token, StoreError> {
        let body = http::send(request, Effect::Reads).await?.into_login()?;
        let (id, secret) = (required(&body, "AccessKeyId")?, required(&body, "SecretAccessKey")?);
        Ok(keys(id, secret, body["Token"].as_str(), Some(self.seconds_until(&body["Expiration"]))))
    }

    async fn ask_sts(&self, request: RequestBuilder) -> Result<Token, StoreError> {
        let response = http::send(request, Effect::Reads).await?;
        if !response.is_success() {
            return Err(throttled(&response).unwrap_or_else(|| response.refused_login()));
        }
        let element = |name: &str| response.element(name).ok_or_else(|| StoreError::malformed(name));
        let lifetime_s = self.seconds_until(&element("Expiration")?.into());
        Ok(keys(element("AccessKeyId")?, element("SecretAccessKey")?, Some(element("SessionToken")?), Some(lifetime_s)))
    }

    fn seconds_until(&self, time: &Value) -> u64 {
        let left = |time: jiff::Timestamp| (time.as_second() - self.node.now().as_second()).try_into().unwrap_or(0);
        version_id::timestamp(time).map_or(FILE_LIFETIME_S, left)
    }
}

/// A setting in a section of an INI file.
fn profile_setting<'a>(text: &'a str, profile: &str, name: &str) -> Option<&'a str> {
    let section = |line: &'a str| Some(line.strip_prefix('[')?.split_once(']')?.0.trim());
    let lines = text.lines().map(str::trim).skip_while(|line| section(line) != Some(profile)).skip(1);
    let mut settings = lines.take_while(|line| section(line).is_none()).filter_map(|line| line.split_once('='));
    settings.find(|(key, _)| key.trim().eq_ignore_ascii_case(name)).and_then(|(_, value)| value.split_whitespace().next())
}
