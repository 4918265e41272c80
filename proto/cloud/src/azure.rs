//! Tokens from Microsoft Entra ID: by client secret, workload identity or managed identity.

use parking_lot::Mutex;
use reqsign_azure_storage::{ClientSecretCredentialProvider, ImdsCredentialProvider, WorkloadIdentityCredentialProvider};
use reqwest::{Method, Url};
use zeroize::Zeroizing;

use crate::context::{Node, read_token_file};
use crate::credential::{Credential, missing_fields};
use crate::exchange::{Exchange, lifetime_s};
use crate::http::{self, Effect, Http};
use crate::options::is_identifier;
use crate::token_cache::Token;
use crate::token_source::TokenSource;
use crate::{ErrorKind, Options, Reply, StoreError};

/// The version of Key Vault's API.
pub const API_VERSION: &str = "api-version=7.6";
/// The domain of Key Vault and the login host in each cloud. The first is the default.
const CLOUDS: [(&str, &str); 3] = [
    ("vault.azure.net", "https://login.microsoftonline.com"),
    ("vault.azure.cn", "https://login.chinacloudapi.cn"),
    ("vault.usgovcloudapi.net", "https://login.microsoftonline.us"),
];
const INSTANCE_ADDRESS: &str = "http://169.254.169.254";
/// How long a managed identity endpoint may answer 404 or 410 while it is updated: `imds.py` of azure-identity.
const UPDATE_S_MAX: i64 = 70;

pub struct Entra {
    /// `None`: the node's identity.
    client_secret: Option<Zeroizing<String>>,
    tenant: Option<String>,
    client_id: Option<String>,
    /// `None`: the login host of the vault's cloud.
    authority: Option<String>,
    vault_address: String,
    /// Since when the managed identity endpoint has answered 404 or 410.
    updating_since_s: Mutex<Option<i64>>,
    node: Node,
}

impl Entra {
    pub fn new(settings: &Options, credential: Option<Credential>, node: Node) -> Result<Entra, StoreError> {
        // The second names are those that `az ad sp create-for-rbac` prints.
        let lookup = |fields: [&str; 2], variable: &str| match &credential {
            Some(credential) => fields.iter().find_map(|field| credential.field(field)).map(str::to_owned),
            None => node.variable(variable),
        };
        let option = |name: &str| settings.option(name).map(str::to_owned);
        let tenant = option("tenant").or_else(|| lookup(["tenant_id", "tenant"], "AZURE_TENANT_ID"));
        let client_id = option("client-id").or_else(|| lookup(["client_id", "app_id"], "AZURE_CLIENT_ID"));
        let client_secret =
            credential.as_ref().and_then(|fields| fields.secret("client_secret").or_else(|| fields.secret("password")));
        if credential.is_some() && (client_secret.is_none() || tenant.is_none() || client_id.is_none()) {
            return Err(missing_fields(
                "the field client_secret, and tenant_id and client_id unless --tenant and --client-id are set",
            ));
        }
        if tenant.as_deref().is_some_and(|tenant| !is_identifier(tenant)) {
            return Err(StoreError::misconfigured("the tenant must be a GUID or a domain name"));
        }
        let from_node = node.variable("AZURE_AUTHORITY_HOST").filter(|_| credential.is_none());
        let authority = settings.option("auth-endpoint").or(from_node.as_deref()).or(settings.auth_address());
        let authority = authority.map(|url| url.trim_end_matches('/').to_owned());
        Ok(Entra {
            client_secret,
            tenant,
            client_id,
            authority,
            vault_address: option("endpoint").unwrap_or_default(),
            updating_since_s: Mutex::default(),
            node,
        })
    }

    /// The domain that tokens are issued for. Outside the known clouds, the vault names it in its authentication challenge.
    async fn token_domain(&self, http: &Http) -> Result<String, StoreError> {
        let url = Url::parse(&self.vault_address).ok();
        let Some(host) = url.as_ref().and_then(Url::domain) else { return Ok(CLOUDS[0].0.to_owned()) };
        if let Some((domain, _)) = CLOUDS.into_iter().find(|(domain, _)| host.ends_with(domain)) {
            return Ok(domain.to_owned());
        }
        let request = http.request(Method::GET, &format!("{}/secrets?{}", self.vault_address, API_VERSION));
        let named = match http::send(request, Effect::Reads).await {
            Ok(response) => response.header("www-authenticate").and_then(challenged_domain),
            // A gateway may redirect requests without a token.
            Err(error) if error.kind == ErrorKind::Misconfigured => None,
            Err(error) => return Err(error),
        };
        // An endpoint must not obtain tokens for another service.
        let is_own = |domain: &str| domain.starts_with("vault.") && host.ends_with(&format!(".{domain}"));
        Ok(named.filter(|domain| login_host(domain).is_some() || is_own(domain)).unwrap_or_else(|| CLOUDS[0].0.to_owned()))
    }

    /// Gets this machine's token for the application `audience`. The public cloud is assumed, since pods in other clouds have
    /// `AZURE_AUTHORITY_HOST` set.
    pub(crate) async fn identity_token(&self, http: &Http, audience: &str) -> Result<Token, StoreError> {
        self.machine_token(http, CLOUDS[0].0, audience).await
    }

    /// Gets a token for `resource` by workload identity, or else by managed identity. Key Vault's `domain` selects the cloud.
    async fn machine_token(&self, http: &Http, domain: &str, resource: &str) -> Result<Token, StoreError> {
        let Some(file) = self.node.variable("AZURE_FEDERATED_TOKEN_FILE") else { return self.managed_identity(resource).await };
        let jwt = read_token_file(&file).await?;
        let application = self.application(domain)?;
        let provider = WorkloadIdentityCredentialProvider::new()
            .with_authority_host(application.authority)
            .with_tenant_id(application.tenant)
            .with_client_id(application.client_id)
            .with_subject_token(jwt.as_str())
            .with_scope(format!("{resource}/.default"));
        bearer_token(Exchange::new(http).provide(provider).await?)
    }

    fn application(&self, domain: &str) -> Result<Application<'_>, StoreError> {
        let (Some(tenant), Some(client_id)) = (&self.tenant, &self.client_id) else {
            let message = "workload identity needs AZURE_TENANT_ID and AZURE_CLIENT_ID on the node, or --tenant and --client-id";
            return Err(StoreError::misconfigured(message));
        };
        let unknown = || StoreError::misconfigured(format!("the login host for {domain} is not known. Set --auth-endpoint"));
        let authority = self.authority.as_deref().or(login_host(domain)).ok_or_else(unknown)?;
        Ok(Application { authority, tenant, client_id })
    }

    /// App Service and Container Apps have an endpoint of their own. Virtual machines use the instance metadata service.
    async fn managed_identity(&self, resource: &str) -> Result<Token, StoreError> {
        let variable = |name: &str| self.node.variable(name);
        let mut provider = ImdsCredentialProvider::new().with_resource(resource);
        let mut exchange = Exchange::direct()?.with_variable("AZURE_CLIENT_ID", self.client_id.clone().unwrap_or_default());
        if let (Some(url), Some(proof)) = (variable("IDENTITY_ENDPOINT"), variable("IDENTITY_HEADER")) {
            exchange = exchange.with_variable("IDENTITY_ENDPOINT", url).with_variable("IDENTITY_HEADER", proof);
        } else {
            let address = variable("AZURE_POD_IDENTITY_AUTHORITY_HOST").unwrap_or_else(|| INSTANCE_ADDRESS.to_owned());
            provider = provider.with_endpoint(format!("{}/metadata/identity/oauth2/token", address.trim_end_matches('/')));
        }
        let issued = exchange.provide(provider).await;
        let now_s = self.node.now().as_second();
        let mut since_s = self.updating_since_s.lock();
        match issued {
            Ok(credential) => {
                *since_s = None;
                bearer_token(credential)
            }
            Err(error) if matches!(error.status, Some(404 | 410)) && now_s - *since_s.get_or_insert(now_s) <= UPDATE_S_MAX => {
                let message = format!("the managed identity has no token yet: {error}");
                Err(StoreError { kind: ErrorKind::Throttled, message, ..error })
            }
            Err(error) => Err(error),
        }
    }
}

/// An app registration, and where it logs in.
struct Application<'a> {
    authority: &'a str,
    tenant: &'a str,
    client_id: &'a str,
}

impl TokenSource for Entra {
    fn token<'a>(&'a self, http: &'a Http) -> Reply<'a, Token> {
        Box::pin(async move {
            let domain = self.token_domain(http).await?;
            let resource = format!("https://{domain}");
            let Some(secret) = &self.client_secret else { return self.machine_token(http, &domain, &resource).await };
            let application = self.application(&domain)?;
            let provider = ClientSecretCredentialProvider::new()
                .with_authority_host(application.authority)
                .with_tenant_id(application.tenant)
                .with_client_id(application.client_id)
                .with_client_secret(secret.as_str())
                .with_scope(format!("{resource}/.default"));
            bearer_token(Exchange::new(http).provide(provider).await?)
        })
    }
}

fn bearer_token(credential: reqsign_azure_storage::Credential) -> Result<Token, StoreError> {
    match credential {
        reqsign_azure_storage::Credential::BearerToken { token, expires_in } if !token.is_empty() => {
            Ok(Token::new(&Zeroizing::new(token), Some(lifetime_s(expires_in))))
        }
        _ => Err(StoreError::malformed("access_token")),
    }
}

fn login_host(domain: &str) -> Option<&'static str> {
    CLOUDS.into_iter().find(|(known, _)| *known == domain).map(|(_, host)| host)
}

/// The domain in `Bearer authorization="…", resource="https://DOMAIN"`, or in its `scope`.
fn challenged_domain(challenge: &str) -> Option<String> {
    let mut parameters = challenge.split([' ', ',']).filter_map(|parameter| parameter.split_once('='));
    let (_, url) = parameters.find(|(name, _)| matches!(*name, "resource" | "scope"))?;
    Url::parse(url.trim_matches('"')).ok()?.domain().map(str::to_owned)
}
