//! Deleting a namespace with everything in it.
//!
//! Each part is deleted as a client would delete it, in the caller's name. The namespace is marked as deleted afterwards, so a deletion that
//! failed halfway can be repeated.

use super::{HAS_NATIVE_DATA, Namespace};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{DATABASE, Mount, PKI, SSH};
use crate::vault::namespaces::DELETED;
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{VAULT_ENV, encode_flag, entry};
use crate::vault::stored::unconfirmed_policies;
use crate::vault::{Vault, auth, client, database, kv, mounts, pki, quotas, ssh, transit};
use futures::FutureExt as _;
use node_domain::secret::VersionState;
use node_domain::token::Token;
use proto::v1;
use serde_json::Map;
use std::collections::BTreeSet;
use uuid::Uuid;

/// Kinds of entries whose names begin with the environment of their namespace.
const NAMESPACED_KINDS: [&str; 6] =
    [auth::TOKEN_ROLES, mounts::MOUNT_KIND, "built-in-mounts", "config", "password-policies", "written"];

pub(super) async fn delete(namespace: &Namespace<'_>, call: &Call) -> Result<Reply, Refusal> {
    let vault = namespace.vault;
    let environment = namespace.environment.as_str();
    vault.authorize(call, "environments", "", environment).await?;
    check_deletable(namespace)?;
    unconfirmed_policies::refuse_change(vault, call).await?;
    let root_call = &call.with_namespace(None);
    purge(vault, root_call, environment).await?;
    namespace.store(call, entry([(DELETED, encode_flag(true))])).await?;
    // Requests that were under way may have written more.
    purge(vault, root_call, environment).await?;
    let request = v1::DeleteEnvironmentRequest { name: environment.to_owned() };
    // Native objects, such as pipelines, may still need the environment. The namespace is gone either way.
    if let Err(status) = client!(root_call.requester(), environments_client::EnvironmentsClient).delete(request).await {
        call.warn(format!("its environment remains until `holdfast env delete {environment}`: {}", status.message()));
    }
    Ok(Reply::NoContent)
}

fn check_deletable(namespace: &Namespace<'_>) -> Result<(), Refusal> {
    let vault = namespace.vault;
    let name = &namespace.environment;
    let view = namespace.vault.services.view();
    let refused = |why: &str| Err(Refusal::invalid(format!("the namespace {:?} cannot be deleted: {why}", namespace.path)));
    let env =
        vault.environment(name).filter(|env| env.namespace_path().is_some() && !namespace.entry().contains_key(HAS_NATIVE_DATA));
    let Some(env) = env else {
        return refused("it is an environment that was not created as a namespace. Use `holdfast env delete`");
    };
    if namespace.is_default() {
        return refused("its secrets are also those of secret/ without a namespace");
    }
    let prefix = format!("{}/", namespace.path);
    let mut children =
        view.state.environments().filter(|other| other.namespace_path().is_some_and(|path| path.starts_with(&prefix)));
    if children.any(|child| vault.has_namespace(child.metadata.name.as_str())) {
        return refused("it contains child namespaces. Delete them first");
    }
    // A deletion would spread to the other store, and a new namespace of this name would be synced with it.
    if !view.state.areas().stores.of(&env.metadata.name).stores.is_empty() {
        return refused(&format!("the environment {name} is connected to other secret stores. Remove them first"));
    }
    Ok(())
}

/// Whether an environment has secrets, keys, CAs or connections.
pub(super) fn has_contents(vault: &Vault, environment: &str) -> bool {
    let (view, Some(env)) = (vault.services.view(), vault.environment(environment)) else { return false };
    let areas = view.state.areas();
    let name = &env.metadata.name;
    let mut versions = env.secrets.values().flat_map(|secret| secret.versions.iter());
    versions.any(|version| version.state != VersionState::Destroyed)
        || areas.transit.keys(name).next().is_some()
        || areas.pki.authorities(name).next().is_some()
        || areas.ssh.authorities(name).next().is_some()
        || !view.state.rotation().environment(name).connections.is_empty()
}

/// Deletes a namespace's contents. `call` has no namespace. Auth methods go first, so that no new logins happen meanwhile.
async fn purge(vault: &Vault, call: &Call, environment: &str) -> Result<(), Refusal> {
    let prefix = format!("{environment}/");
    remove_auth_methods(vault, call, &prefix).await?;
    remove_identities(vault, call, &prefix).await?;
    remove_engines(vault, call, environment).await?;
    let policies: Vec<String> = vault.services.view().state.policies().map(|policy| policy.name().to_string()).collect();
    for policy in policies.iter().filter(|policy| policy.starts_with(&prefix)) {
        remove(vault, call, format!("sys/policies/acl/{policy}")).await?;
    }
    for (name, _) in vault.quotas().all.iter().filter(|(_, quota)| quota.path.starts_with(&prefix)) {
        vault.delete_entry(call, quotas::QUOTA_KIND, name).await?;
    }
    for kind in NAMESPACED_KINDS {
        let folder = format!("{kind}/{}", to_holdfast(environment));
        for (name, _) in vault.entries(&folder) {
            vault.delete_entry(call, &folder, &name).await?;
        }
    }
    revoke_tokens(vault, call, environment).await
}

async fn remove_auth_methods(vault: &Vault, call: &Call, prefix: &str) -> Result<(), Refusal> {
    for (path, settings) in vault.auth_mounts().into_iter().filter(|(path, _)| path.starts_with(prefix)) {
        // A new mount at this path has the same accessor, so its users would get the entities and groups of these aliases.
        let accessor = mounts::accessor(settings.get("type").map_or("", String::as_str), &format!("auth/{path}/"));
        let view = vault.services.view();
        let aliases = view.state.areas().entities.entries().filter_map(|entry| {
            let kind = if entry.alias().filter(|alias| alias.mount == accessor)?.is_of_group { "group" } else { "entity" };
            Some(format!("identity/{kind}-alias/id/{}", Uuid::from_bytes(entry.id.0)))
        });
        let aliases: Vec<String> = aliases.collect();
        for alias in aliases {
            remove(vault, call, alias).await?;
        }
        remove(vault, call, format!("sys/auth/{path}")).await?;
    }
    Ok(())
}

async fn remove_identities(vault: &Vault, call: &Call, prefix: &str) -> Result<(), Refusal> {
    for (kind, is_group) in [("group", true), ("entity", false)] {
        let ids: Vec<_> =
            vault.services.view().state.areas().entities.by_name(is_group, prefix, "").map(|entry| entry.id).collect();
        for id in ids {
            remove(vault, call, format!("identity/{kind}/id/{}", Uuid::from_bytes(id.0))).await?;
        }
    }
    Ok(())
}

async fn remove_engines(vault: &Vault, call: &Call, environment: &str) -> Result<(), Refusal> {
    let prefix = format!("{environment}/");
    for (path, _) in vault.mounts(call).into_iter().filter(|(path, mount)| mount.is_user_created() && path.starts_with(&prefix)) {
        remove(vault, call, format!("sys/mounts/{path}")).await?;
    }
    let scoped = &call.with_namespace(Some(environment.to_owned()));
    // Delete KV secrets last, because the other engines need passwords that are stored as secrets.
    for mount in Mount::for_namespace(environment).iter().rev() {
        match mount.engine() {
            Some(DATABASE) => database::remove_all(vault, scoped, mount).boxed().await.map(drop)?,
            Some(SSH) => ssh::remove_all(vault, scoped, mount).boxed().await?,
            Some(PKI) => pki::remove_all(vault, scoped, mount).boxed().await?,
            Some(_) => transit::remove_all(vault, scoped, mount).boxed().await?,
            None => kv::remove_all(vault, scoped, mount).boxed().await?,
        }
    }
    if has_contents(vault, environment) {
        let why =
            format!("the environment {environment} still has secrets, keys, CAs or connections: delete them with holdfast first");
        return Err(Refusal::invalid(why).recorded());
    }
    Ok(())
}

/// Revokes the tokens that were created in the namespace, or have one of its policies.
async fn revoke_tokens(vault: &Vault, call: &Call, environment: &str) -> Result<(), Refusal> {
    let prefix = format!("{environment}/");
    let belongs = |token: &Token| {
        let bound = token.terms.environments.iter().map(|name| name.as_str()).filter(|name| *name != VAULT_ENV);
        bound.eq([environment]) || token.policies.iter().any(|policy| policy.as_str().starts_with(&prefix))
    };
    let accessors: BTreeSet<_> =
        vault.services.view().state.tokens().filter(|token| belongs(token)).map(|token| token.accessor).collect();
    for accessor in accessors {
        auth::revoke(call, accessor.to_string()).await?;
    }
    Ok(())
}

/// Sends `DELETE` to a path outside any namespace.
fn remove<'a>(vault: &'a Vault, call: &Call, path: String) -> futures::future::BoxFuture<'a, Result<(), Refusal>> {
    let mut request = call.with_body(Map::new());
    request.verb = Verb::Delete;
    request.path = path;
    async move { vault.route(&request).await.map(drop) }.boxed()
}
