//! Tokens from Microsoft Entra ID: by client secret, workload identity or managed identity.

use reqwest::{Method, Url};
use zeroize::Zeroizing;

use crate::stores::bearer::{TokenSource, request_token};
use crate::stores::context::{Node, read_token_file};
use crate::stores::http::{Http, query};
use crate::stores::login::{Credential, missing_fields};
use crate::stores::settings::is_identifier;
use crate::stores::token_cache::Token;
use crate::stores::{Reply, StoreError, StoreSettings};

/// The domain of Key Vault and the login host in each cloud. The first is the default.
const CLOUDS: [(&str, &str); 3] = [
    ("vault.azure.net", "https://login.microsoftonline.com"),
    ("vault.azure.cn", "https://login.chinacloudapi.cn"),
    ("vault.usgovcloudapi.net", "https://login.microsoftonline.us"),
];
const INSTANCE_ADDRESS: &str = "http://169.254.169.254";
const JWT_BEARER: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

pub(super) struct Entra {
    /// `None`: the node's identity.
    client_secret: Option<Zeroizing<String>>,
    tenant: Option<String>,
    client_id: Option<String>,
    authority: String,
    resource: String,
    node: Node,
}

impl Entra {
    pub(super) fn new(settings: &StoreSettings, credential: Option<Credential>, node: Node) -> Result<Entra, StoreError> {
        let host = Url::parse(&settings.address()).ok().and_then(|url| url.host_str().map(str::to_owned)).unwrap_or_default();
        let (domain, login_host) = CLOUDS.into_iter().find(|(domain, _)| host.ends_with(domain)).unwrap_or(CLOUDS[0]);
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
        let authority =
            settings.option("auth-endpoint").or(from_node.as_deref()).or(settings.auth_address()).unwrap_or(login_host);
        let authority = authority.trim_end_matches('/').to_owned();
        Ok(Entra { client_secret, tenant, client_id, authority, resource: format!("https://{domain}"), node })
    }

    async fn client_credentials(&self, http: &Http, proof: &[(&str, &str)]) -> Result<Token, StoreError> {
        let (Some(tenant), Some(client_id)) = (&self.tenant, &self.client_id) else {
            let message = "workload identity needs AZURE_TENANT_ID and AZURE_CLIENT_ID on the node, or --tenant and --client-id";
            return Err(StoreError::misconfigured(message));
        };
        let scope = format!("{}/.default", self.resource);
        let mut fields = vec![("grant_type", "client_credentials"), ("client_id", client_id), ("scope", &scope)];
        fields.extend(proof);
        request_token(http.form(&format!("{}/{tenant}/oauth2/v2.0/token", self.authority), &fields)).await
    }

    /// App Service and Container Apps have an endpoint of their own. Virtual machines use the instance metadata service.
    async fn managed_identity(&self) -> Result<Token, StoreError> {
        let variable = |name: &str| self.node.variable(name);
        let (url, version, header, proof) = match (variable("IDENTITY_ENDPOINT"), variable("IDENTITY_HEADER")) {
            (Some(url), Some(proof)) => (url, "2019-08-01", "x-identity-header", proof),
            _ => {
                let address = variable("AZURE_POD_IDENTITY_AUTHORITY_HOST").unwrap_or_else(|| INSTANCE_ADDRESS.to_owned());
                (
                    format!("{}/metadata/identity/oauth2/token", address.trim_end_matches('/')),
                    "2018-02-01",
                    "metadata",
                    "true".into(),
                )
            }
        };
        let mut fields = vec![("api-version", version), ("resource", &self.resource)];
        fields.extend(self.client_id.as_deref().map(|id| ("client_id", id)));
        request_token(Http::direct()?.request(Method::GET, &format!("{url}?{}", query(&fields))).header(header, proof)).await
    }
}

impl TokenSource for Entra {
    fn token<'a>(&'a self, http: &'a Http) -> Reply<'a, Token> {
        Box::pin(async move {
            if let Some(secret) = &self.client_secret {
                return self.client_credentials(http, &[("client_secret", secret)]).await;
            }
            let Some(file) = self.node.variable("AZURE_FEDERATED_TOKEN_FILE") else { return self.managed_identity().await };
            let jwt = read_token_file(&file).await?;
            let proof = [("client_assertion_type", JWT_BEARER), ("client_assertion", &jwt)];
            self.client_credentials(http, &proof).await.map_err(|error| error.redact(&jwt))
        })
    }
}
