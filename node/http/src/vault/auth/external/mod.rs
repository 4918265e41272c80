//! Auth methods that rely on an external identity provider: `jwt`, `kubernetes`, `oidc`, `cert`, `ldap` and `aws`.
//!
//! Each role is a Holdfast issuer or certificate role, and is *active* while that exists. The settings that clients write for
//! roles and mounts are stored separately, so that they can be read back as written.

mod alias_names;
mod authorship;
mod aws;
mod certificates;
mod config_validation;
mod credentials;
mod issuers;
mod kubernetes;
mod ldap;
mod login;
mod mount_config;
mod oidc;
mod pem_keys;
mod responses;
mod role_names;
mod role_settings;
mod schema;
mod second_factor;

pub(super) use alias_names::{alias_principals, warning_for_alias};
pub(super) use ldap::ldap_principal;
pub(in crate::vault) use oidc::is_browser_role_active;

use super::grants::{add_old_names, role_grants, token_fields, write_reply};
use super::{Mount, NAME, ensure_policies, require_root_namespace, role_updates, supports_oidc, token_settings};
use crate::vault::call::{Call, Verb};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::settings_store::{encode_flag, entry};
use crate::vault::{Vault, client};
use authorship::PROOF;
use mount_config::write_config;
use node_domain::auth_type::AuthType;
use node_domain::identity::{Grants, NONCE};
use node_domain::ids::IdentityName;
use node_domain::mount_names::is_hashed;
use node_domain::operation::Operation;
use node_domain::state::AuthMount;
use node_services::api::identity;
use proto::v1;
use role_settings::{OLD_NAMES, align_with_grants, merge_settings, retain_granted};
use serde_json::{Map, Value};
use tonic::Code;

/// The settings store entry kind for roles. `MOUNTS` is the one for mount configurations.
pub(super) const ROLES: &str = "roles-elsewhere";
const MOUNTS: &str = "logins-elsewhere";

/// The role that a request addresses.
struct Role<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount<'a>,
    /// Its [stored name](role_names::stored_name).
    name: String,
}

impl Role<'_> {
    /// The name of its issuer or certificate role.
    fn identity(&self) -> String {
        match self.mount.kind {
            AuthType::Ldap => format!("{}{}", ldap::role_prefix(self.vault, self.mount), self.name),
            _ => self.mount.identity(&self.name),
        }
    }

    fn storage_key(&self) -> String {
        format!("{}/{}", self.mount.path, self.name)
    }

    /// Loads the settings that clients have written for the role.
    async fn load(&self) -> Result<Option<Map<String, Value>>, Refusal> {
        load_settings(self.vault, self.call, ROLES, &self.storage_key()).await
    }

    /// Sanitizes stored settings before the caller rewrites them under their own authority. Policies and networks are replaced
    /// with those that the role really grants, because the last writer may not have been allowed to change them. If the role is
    /// inactive, policies other than `default` are dropped, unless the caller wrote them and could grant them.
    fn sanitize(&self, settings: Map<String, Value>) -> Result<Map<String, Value>, Refusal> {
        match self.active_grants() {
            Some(active) => align_with_grants(self.call, settings, &active),
            None if self.has_caller_proof(&settings) => Ok(settings),
            None => retain_granted(self.call, settings, &[]),
        }
    }

    /// Returns what the role grants, or `None` if it is inactive.
    fn active_grants(&self) -> Option<Grants> {
        let name = IdentityName::parse(&self.identity()).ok()?;
        let view = self.vault.services.view();
        let identity = view.state.identity();
        let grants = match self.mount.kind {
            AuthType::Cert => &identity.cert_role(&name)?.grants,
            _ => &identity.issuer(&name)?.grants,
        };
        Some(grants.clone())
    }

    /// Whether the active role differs from `settings` in who may log in, under every one of these mount configurations. If so,
    /// it was created or changed through another API, and the stored settings may come from an earlier writer who could not grant
    /// what the role grants.
    ///
    /// A configuration that rejects `settings` never activated them. The last configuration applies from now on, so its rejection
    /// is an error.
    fn has_diverged(&self, configs: &[Call], settings: &Call) -> Result<bool, Refusal> {
        let Ok(name) = IdentityName::parse(&self.identity()) else { return Ok(false) };
        let view = self.vault.services.view();
        let identity = view.state.identity();
        if self.mount.kind == AuthType::Cert {
            let Some(existing) = identity.cert_role(&name) else { return Ok(false) };
            return certificates::matches_settings(settings, existing).map(|is_match| !is_match);
        }
        let Some(existing) = identity.issuer(&name) else { return Ok(false) };
        for (at, config) in configs.iter().enumerate() {
            match issuers::matches_settings(self.mount.kind, config, settings, existing) {
                Ok(true) => return Ok(false),
                Err(refusal) if at + 1 == configs.len() => return Err(refusal),
                Ok(false) | Err(_) => {}
            }
        }
        Ok(true)
    }

    /// Returns the grants that the settings request, and creates placeholders for missing policies as far as the caller may.
    async fn prepare_grants(&self, settings: &Call) -> Result<v1::Grants, Refusal> {
        let mut grants = role_grants(settings)?;
        if !self.omits_default(settings, &grants) {
            ensure_policies(self.vault, self.call, &mut grants.policies).await?;
        }
        Ok(grants)
    }

    /// Activates the role by writing its issuer or certificate role. `settings` must be complete, and `grants` comes from
    /// [`Role::prepare_grants`]. Returns a warning if an OIDC role may admit unintended users.
    async fn activate(&self, settings: &Call, mut grants: v1::Grants) -> Result<Option<String>, Refusal> {
        // Vault clients cannot set Holdfast roles and environments, so keep the existing ones.
        if let Some(active) = self.active_grants().as_ref().map(identity::grants_to_proto) {
            grants.roles = active.roles;
            grants.environments = active.environments;
        }
        if self.mount.kind == AuthType::Cert {
            let role = certificates::build_role(self.vault, self.identity(), settings, grants)?;
            role_updates::submit(self.vault, self.call, Operation::CertRolePut, &role.name, certificates::to_update(&role))
                .await?;
            return Ok(None);
        }
        // The role is already stored. So if the mount is reconfigured concurrently, either its new configuration is read here, or
        // that request finds the role and activates it again.
        let config =
            load_settings(self.vault, self.call, MOUNTS, self.mount.path).await?.map(|config| self.call.with_body(config));
        let issuer = issuers::build_issuer(self.mount.kind, self.identity(), config.as_ref(), settings, grants)?;
        let Some(issuer) = issuer else {
            // These settings allow no logins, but the role may still be active with earlier ones.
            return self.deactivate().await.map(|()| None);
        };
        let parsed = identity::parse_issuer(&issuer);
        // Warn only for OIDC roles: a JWT role without bound claims is meant to admit everyone.
        let oidc_issuer = parsed.as_ref().ok().filter(|issuer| issuer.bound_claims.contains_key(NONCE));
        let warning = oidc_issuer.and_then(|issuer| issuer.warnings().into_iter().next());
        let update = parsed.map(|parsed| identity::issuer_update(parsed, &issuer.groups_claim));
        role_updates::submit(self.vault, self.call, Operation::IssuerPut, &issuer.name, update).await?;
        Ok(warning)
    }

    /// Deletes the role's issuer or certificate role, so that it allows no logins.
    async fn deactivate(&self) -> Result<(), Refusal> {
        if role_names::is_issuer_of_other(self.vault, self.mount, &self.name) {
            return Ok(());
        }
        let name = self.identity();
        let call = self.call;
        let deleted = match self.mount.kind {
            AuthType::Cert => {
                client!(call.requester(), cert_roles_client::CertRolesClient).delete(v1::CertRoleRequest { name }).await.map(drop)
            }
            _ => client!(call.requester(), issuers_client::IssuersClient).delete(v1::IssuerRequest { name }).await.map(drop),
        };
        ignore_code(deleted, Code::NotFound)
    }
}

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Reply, Refusal> {
    if mount.kind == AuthType::Ldap {
        return ldap::route(vault, call, mount, rest).await;
    }
    if mount.kind == AuthType::Aws {
        return aws::route(vault, call, mount, rest).await;
    }
    let (resource, name) = rest.split_once('/').unwrap_or((rest, ""));
    let roles_path = if mount.kind == AuthType::Cert { "certs" } else { "role" };
    match (resource, name.trim_end_matches('/'), call.verb) {
        ("login", "", Verb::Write) => login::log_in(vault, call, mount).await,
        ("config", "", Verb::Read) => read_config(vault, call, mount).await,
        ("config", "", Verb::Write) => write_config(vault, call, mount).await,
        (resource, "", Verb::List) if resource == roles_path => list_roles(vault, call, mount).await,
        (resource, name, _) if resource == roles_path && !name.is_empty() && !name.contains('/') => {
            serve_role(vault, call, mount, name).await
        }
        ("oidc", part, _) if supports_oidc(mount.kind) => oidc::route(vault, call, mount, part).await,
        ("crls", ..) => {
            Err(Refusal::invalid("certificate revocation is configured on each node in Holdfast: set tls.client_crl"))
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn read_config(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    let settings = load_settings(vault, call, MOUNTS, mount.path).await?.ok_or_else(Refusal::not_found)?;
    Ok(Reply::data(responses::config_to_json(mount.kind, settings)))
}

async fn list_roles(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    client!(call.requester(), issuers_client::IssuersClient).list(v1::ListIssuersRequest {}).await?;
    Reply::keys(stored_roles(vault, mount).iter().map(|name| mount.client_name(vault, name)).collect())
}

/// Returns the stored names of a mount's roles.
fn stored_roles(vault: &Vault, mount: &Mount<'_>) -> Vec<String> {
    let stored = vault.entries(&format!("{ROLES}/{}", to_holdfast(mount.path)));
    stored.into_iter().map(|(name, _)| name).filter(|name| !name.contains('/')).collect()
}

/// Whether the mount has a role that clients call `name`.
pub(super) fn has_role(vault: &Vault, mount: &Mount<'_>, name: &str) -> bool {
    role_names::has_role(vault, mount.path, &role_names::stored_name(vault, mount, name))
}

async fn serve_role(vault: &Vault, call: &Call, mount: &Mount<'_>, name: &str) -> Result<Reply, Refusal> {
    let role = &Role { vault, call, mount, name: role_names::stored_name(vault, mount, name) };
    mount.check_ownership(vault, &role.identity())?;
    match role.call.verb {
        Verb::Read => {
            let mut settings = role.load().await?.ok_or_else(Refusal::not_found)?;
            // A client that writes back what it has read must neither drop a granted policy nor bring back an expired one.
            if let Some(active) = role.active_grants() {
                settings = align_with_grants(call, settings, &active)?;
            }
            let merged = role.call.with_body(settings.clone());
            let mut data = token_fields(&merged)?;
            token_settings::add_limits(&mut data, &role.vault.entry(ROLES, &role.storage_key()).unwrap_or_default());
            let is_deprecated = |(old, name): &(&str, &str)| settings.contains_key(*old) && !settings.contains_key(*name);
            add_old_names(&mut data, OLD_NAMES.into_iter().filter(is_deprecated));
            let specific = if mount.kind == AuthType::Cert {
                certificates::role_to_json(name, settings)
            } else {
                responses::role_to_json(mount.kind, settings)
            };
            for (name, value) in specific {
                data[name] = value;
            }
            Ok(Reply::data(data))
        }
        Verb::Write => {
            let is_new = !role_names::has_role(vault, mount.path, &role.name);
            match write(role, name).await {
                // The other one of the built-in mounts `jwt/` and `kubernetes/` created a role with this name concurrently. Retry
                // under a hashed name.
                Err(refusal) if is_new && (refusal.is_cas_mismatch || role_names::is_taken(vault, mount, &role.name)) => {
                    write(&Role { vault, call, mount, name: mount.hashed(name) }, name).await
                }
                written => written,
            }
        }
        Verb::Delete => {
            require_root_namespace(role.call)?;
            role.deactivate().await?;
            role.vault.delete_entry(role.call, ROLES, &role.storage_key()).await?;
            Ok(Reply::NoContent)
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Creates or updates a role. `name` is the client's name for it, which may differ from its stored name.
async fn write(role: &Role<'_>, name: &str) -> Result<Reply, Refusal> {
    let Role { vault, call, .. } = *role;
    require_root_namespace(call)?;
    vault.authorize(call, "identities", "", &role.identity()).await?;
    let call = &schema::filter_role(role.mount.kind, call).map_err(Refusal::recorded)?;
    let fields = load_settings(vault, call, MOUNTS, role.mount.path).await?.map(|fields| call.with_body(fields));
    let stored = role.load().await?.unwrap_or_default();
    let before = role.sanitize(stored.clone())?;
    let was_sanitized = merge_settings(call, Some(before.clone())) != merge_settings(call, Some(stored));
    let has_diverged = role.has_diverged(fields.as_slice(), &call.with_body(before.clone())).unwrap_or(true);
    // Never take over a role that was created through another API. One that was changed there must be rewritten in full.
    let is_complete =
        [AuthType::Cert, AuthType::Kubernetes, AuthType::Aws].contains(&role.mount.kind) || call.field("role_type").is_some();
    if has_diverged && !(is_complete && vault.entry(ROLES, &role.storage_key()).is_some()) {
        let name = role.identity();
        let why = format!(
            "{name:?} already exists and was created or changed outside the Vault API: delete it first, or choose another name"
        );
        return Err(Refusal::invalid(why).recorded());
    }
    let settings = merge_settings(call, (!has_diverged).then_some(before));
    let merged = call.with_body(settings.clone());
    validate(role, fields.as_ref(), &merged)?;
    let mut limits = token_settings::role_entry(&merged).map_err(Refusal::recorded)?;
    if supports_oidc(role.mount.kind) {
        schema::warn_about_jwt_role(call, &merged).map_err(Refusal::recorded)?;
    }
    limits.insert(AuthMount::RENEWABLE.to_owned(), encode_flag(true));
    let alias_source = merged.text(if role.mount.kind == AuthType::Kubernetes { "alias_name_source" } else { "user_claim" })?;
    let alias_source = alias_source.unwrap_or_default();
    let warning = match role.mount.kind {
        AuthType::Cert => certificates::warning(vault, &merged),
        AuthType::Aws => aws::warning(fields.as_ref(), &merged),
        AuthType::Kubernetes => kubernetes::warning(fields.as_ref(), &merged),
        _ => alias_names::claim_warning(&alias_source).filter(|_| alias_names::has_aliases(vault, role.mount)),
    };
    let wanted = role.prepare_grants(&merged).await?;
    if supports_oidc(role.mount.kind) {
        limits.extend(second_factor::check_mfa_claims(vault, call, &settings, &wanted.policies)?);
    }
    let proof = role.proof(&settings, &wanted).unwrap_or_default();
    let mut fields =
        entry([("kind", role.mount.kind.word().to_owned()), (alias_names::ALIAS_SOURCE, alias_source), (PROOF, proof)]);
    fields.extend(limits);
    fields.extend(is_hashed(&role.name).then(|| (NAME.to_owned(), name.to_owned())));
    let is_new = !role_names::has_role(vault, role.mount.path, &role.name);
    // Store the role before activating it, so that no unlisted role allows logins.
    vault.put_entry(call, ROLES, &role.storage_key(), fields, &Value::Object(settings).to_string()).await?;
    if is_new && role_names::is_taken(vault, role.mount, &role.name) {
        vault.delete_entry(call, ROLES, &role.storage_key()).await?;
        return Err(Refusal::cas_mismatch());
    }
    let warning = warning.into_iter().chain(role.activate(&merged, wanted).await?);
    let notice = "the role keeps its current policies and networks; those that were written here earlier never took effect, or have \
         been changed since";
    let notice = (was_sanitized && !has_diverged).then(|| notice.to_owned());
    let warnings: Vec<String> = warning.chain(notice).collect();
    if warnings.is_empty() { write_reply(call) } else { Ok(Reply::done(warnings)) }
}

/// Validates the role before anything is changed.
fn validate(role: &Role<'_>, mount: Option<&Call>, settings: &Call) -> Result<(), Refusal> {
    let grants = role_grants(settings)?;
    let checked = match role.mount.kind {
        AuthType::Cert => certificates::build_role(role.vault, role.identity(), settings, grants).map(drop),
        kind => issuers::build_issuer(kind, role.identity(), mount, settings, grants).map(drop),
    };
    checked.map_err(Refusal::recorded)
}

/// Loads the settings that clients have written for a role ([`ROLES`]) or a mount ([`MOUNTS`]), as one request body.
async fn load_settings(vault: &Vault, call: &Call, kind: &str, name: &str) -> Result<Option<Map<String, Value>>, Refusal> {
    let text = vault.entry_text(call, kind, name).await?;
    Ok(text.and_then(|text| serde_json::from_str(&text).ok()))
}

/// Deletes a mount's roles, credential and configuration.
pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    if mount.kind == AuthType::Ldap {
        return ldap::remove_all(vault, call, mount).await;
    }
    for name in stored_roles(vault, mount) {
        let role = Role { vault, call, mount, name };
        role.deactivate().await?;
        vault.delete_entry(call, ROLES, &role.storage_key()).await?;
    }
    credentials::destroy(vault, call, mount).await?;
    if vault.entry(MOUNTS, mount.path).is_none() {
        return Ok(());
    }
    vault.delete_entry(call, MOUNTS, mount.path).await
}
