//! The gRPC service `Sso`, with which the command line and the web UI set up single sign-on.
//!
//! It has no state and no rules of its own. Each step is a request of the Vault API, made as the caller ([`api_client`]), so
//! permissions, validation and records exist once. [`settings`] has the defaults, and builds those requests.

mod api_client;
mod settings;

use super::Vault;
use super::auth::is_browser_role_active;
use api_client::ApiClient;
use node_domain::auth_type::AuthType;
use node_services::authn::claims::texts;
use node_services::request::gated;
use proto::v1;
use proto::v1::sso_server::{Sso, SsoServer};
use serde_json::{Value, json};
use settings::{Plan, Settings};
use std::sync::Arc;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

/// Adds the `Sso` service to `routes`.
pub fn with_sso(routes: Routes, vault: &Vault) -> Routes {
    let service = SsoService(Arc::new(vault.clone()));
    routes.add_service(gated!(vault.services.gate, SsoServer::new(service)))
}

struct SsoService(Arc<Vault>);

#[tonic::async_trait]
impl Sso for SsoService {
    async fn configure(&self, request: Request<v1::ConfigureSsoRequest>) -> Result<Response<v1::SsoProvider>, Status> {
        let (mut api, request) = ApiClient::receive(&self.0, request)?;
        let mount = request.mount.trim_matches('/');
        let stored = self.load(&mut api, mount).await?;
        let plan = match stored.plan(mount, &request, self.0.services.http.base_url()) {
            Ok(plan) => plan,
            Err(why) => return Err(api.refuse(mount, why).await),
        };
        self.save(&mut api, mount, &stored, plan).await?;
        let saved = self.load(&mut api, mount).await?;
        Ok(api.respond(saved.to_proto(mount)))
    }

    async fn get(&self, request: Request<v1::SsoRequest>) -> Result<Response<v1::SsoProvider>, Status> {
        let (mut api, request) = ApiClient::receive(&self.0, request)?;
        let mount = request.mount.trim_matches('/');
        let stored = self.load(&mut api, mount).await?;
        if stored.mount.is_null() {
            return Err(not_set_up());
        }
        Ok(api.respond(stored.to_proto(mount)))
    }

    async fn delete(&self, request: Request<v1::SsoRequest>) -> Result<Response<v1::DeleteSsoResponse>, Status> {
        let (mut api, request) = ApiClient::receive(&self.0, request)?;
        let mount = request.mount.trim_matches('/');
        if find_mount(&mut api, mount).await?.is_null() {
            return Err(not_set_up());
        }
        // Deleting the role revokes the caller's token, which would leave the mount half deleted.
        if api.is_logged_in_at(mount).await {
            let why = "you are logged in through this provider: log in as a local user or at another provider first";
            return Err(api.refuse(mount, why.to_owned()).await);
        }
        api.delete("delete the auth mount", &format!("sys/auth/{mount}")).await?;
        Ok(api.respond(v1::DeleteSsoResponse {}))
    }
}

impl SsoService {
    async fn load(&self, api: &mut ApiClient, mount: &str) -> Result<Settings, Status> {
        let mut stored = Settings { mount: find_mount(api, mount).await?, ..Settings::default() };
        if !stored.mount.is_null() {
            stored.config = api.read("read the provider's settings", &format!("auth/{mount}/config")).await?;
            let role = stored.role_name().to_owned();
            stored.role = api.read(&format!("read the role {role}"), &format!("auth/{mount}/role/{role}")).await?;
            stored.is_enabled = is_browser_role_active(&self.0, mount, &role);
        }
        Ok(stored)
    }

    async fn save(&self, api: &mut ApiClient, mount: &str, stored: &Settings, plan: Plan) -> Result<(), Status> {
        let Plan { config, mut role, omits_default, visibility } = plan;
        let name = stored.role_name();
        let role_step = format!("save the role {name}");
        let role_path = format!("auth/{mount}/role/{name}");
        if stored.mount.is_null() {
            api.write("create the auth mount", &format!("sys/auth/{mount}"), &json!({ "type": AuthType::Oidc.word() })).await?;
        }
        // An existing role goes first, or the warnings about the settings would describe the role that it replaces.
        if !stored.role.is_null() {
            api.write_role(&role_step, &role_path, &role, omits_default).await?;
        }
        if let Some(config) = &config {
            api.write("save the provider's settings", &format!("auth/{mount}/config"), config).await?;
        }
        if stored.role.is_null() {
            if role["oidc_scopes"].is_null() {
                let offered = self.offered_scopes(config.as_ref().unwrap_or(&stored.config)).await?;
                role["oidc_scopes"] = settings::default_scopes(&offered).into();
            }
            api.write_role(&role_step, &role_path, &role, omits_default).await?;
        }
        // Last, so that the login page never offers a provider that is half set up.
        if let Some(visibility) = visibility {
            let tuning = json!({ "listing_visibility": visibility });
            api.write("change the login page", &format!("sys/auth/{mount}/tune"), &tuning).await?;
        }
        Ok(())
    }

    /// Asks the provider of a stored configuration for its scopes. Pass no other: the caller may not be allowed to choose a URL.
    async fn offered_scopes(&self, config: &Value) -> Result<Vec<String>, Status> {
        let url = config[settings::URL].as_str().unwrap_or_default();
        let ca_pem = config[settings::CA].as_str().unwrap_or_default();
        let found = self.0.services.authn.key_sets.discover(url, ca_pem).await;
        let (document, _) =
            found.map_err(|why| Status::invalid_argument(format!("could not ask the provider for its scopes: {why}")))?;
        Ok(document.get("scopes_supported").map(texts).unwrap_or_default())
    }
}

/// Returns the mount as `sys/auth` lists it, or `null`. That request also authenticates the caller.
async fn find_mount(api: &mut ApiClient, mount: &str) -> Result<Value, Status> {
    let mounts = api.read("list the auth mounts", "sys/auth").await?;
    let found = mounts[format!("{mount}/")].clone();
    match found["type"].as_str() {
        Some(kind) if kind != AuthType::Oidc.word() => {
            Err(api.refuse(mount, format!("the auth mount {mount} has the type {kind}, not oidc: name another mount")).await)
        }
        _ => Ok(found),
    }
}

fn not_set_up() -> Status {
    Status::not_found("single sign-on is not set up at this auth mount")
}
