//! `auth/approle/`: the AppRole auth method. Each role is a Holdfast machine.

mod role_ids;
mod secret_ids;

use super::entities::link_entity;
use super::grants::{add_old_names, grants_to_json, is_unchanged, parse_grants, period_ms, write_reply};
use super::lifetimes::Lifetimes;
use super::network_spelling;
use super::tokens::owner_mount;
use super::{Mount, NAME, auth_reply, ensure_policies, login_error, require_root_namespace, role_updates, token_settings};
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::settings_store::{Entry, encode_flag, encode_number, entry, number, set_field};
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use node_domain::Command;
use node_domain::identity::{IdentityCommand, Machine, RoleUpdate};
use node_domain::ids::{Accessor, IdentityName};
use node_domain::mount_names::is_hashed;
use node_domain::operation::Operation;
use node_domain::policy::vault_settings::{LOGIN_NETWORKS, MACHINE, NO_SECRET_ID};
use node_domain::state::AuthMount;
use node_services::api::{convert, identity};
use proto::v1;
use secret_ids::{destroy, issue, list_secret_ids, lookup};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use storage_crypto::hex;
use tonic::Code;

/// The [spellings](network_spelling) of `secret_id_bound_cidrs`.
const LOGIN_NETWORK_SPELLING: &str = "login_network_spelling";

/// The settings store entry kind for role settings that a machine lacks (`vault_settings::MACHINES` in the domain). `ROLE_IDS` is
/// the one for custom role ids.
pub(super) const ROLES: &str = "approles";
const ROLE_IDS: &str = "role-ids";

/// Marks a role that was created through this API.
const CREATED_BY_VAULT_API: &str = "made_here";
/// Marks a role whose `token_ttl` is not set.
const NO_TTL: &str = AuthMount::NO_TTL;

/// Set on a role with `local_secret_ids`. It changes nothing, because secret ids never leave the cluster.
const LOCAL: &str = "local_secret_ids";

/// The period of a role, in milliseconds: its tokens have to be renewed that often.
const PERIOD: &str = AuthMount::PERIOD_MS;

/// Deprecated setting names, each with its current name. A role written with a deprecated name is read back with both.
const OLD_NAMES: [(&str, &str); 2] = [("period", "token_period"), ("policies", "token_policies")];

/// The well-known secret id of roles with `bind_secret_id=false`. Holdfast requires a secret id for every login, so this API
/// supplies this one.
const PUBLIC_SECRET_ID: &str = "bind_secret_id=false";

const INVALID: &str = "invalid role or secret ID";

/// The role that a request addresses.
struct Role<'a> {
    vault: &'a Vault,
    call: &'a Call,
    name: &'a str,
    /// The name of its machine.
    machine: String,
}

impl Role<'_> {
    fn local_machine(&self) -> Option<Machine> {
        let name = IdentityName::parse(&self.machine).ok()?;
        self.vault.services.view().state.identity().machine(&name).cloned()
    }

    /// Fetches the machine from the service, with the caller's permissions.
    async fn fetch_machine(&self) -> Result<v1::Machine, Refusal> {
        list_machines(self.call).await?.into_iter().find(|machine| machine.name == self.machine).ok_or_else(Refusal::not_found)
    }

    fn settings(&self) -> Entry {
        self.vault.entry(ROLES, &self.machine).unwrap_or_default()
    }

    fn not_found(&self) -> Refusal {
        Refusal::new(StatusCode::NOT_FOUND, vec![format!("role {:?} does not exist", self.name)]).recorded()
    }

    /// Checks that the caller may change the role and that it exists. A denial does not reveal whether it exists.
    async fn check_exists(&self) -> Result<(), Refusal> {
        match list_secret_ids(self).await {
            Err(refusal) if refusal.code == StatusCode::NOT_FOUND => Err(self.not_found()),
            found => found.map(drop),
        }
    }

    fn takes_no_secret_id(&self) -> bool {
        self.settings().contains_key(NO_SECRET_ID)
    }

    /// The accessor of a secret id with this text.
    fn accessor(&self, text: &str) -> Accessor {
        let role_id = self.local_machine().map(|machine| machine.role_id).unwrap_or_default();
        Accessor::from_hash(&self.vault.services.barrier.secret_id_hash(&role_id, text.trim()))
    }
}

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Reply, Refusal> {
    let mut segments = rest.splitn(4, '/');
    let mut next = || segments.next().unwrap_or_default();
    let resource = next();
    let name = next();
    let part = next();
    let action = next();
    let role = Role { vault, call, name, machine: mount.identity(&mount.stored_name(name)) };
    if resource == "role" && !name.is_empty() {
        // Authorize first. Handlers often start with a read, and the record of a denied read would not show the operation that
        // the client requested.
        vault.authorize_any(call, "", &[("identities", role.machine.as_str())]).await?;
        mount.check_ownership(vault, &role.machine)?;
    }
    match (resource, part, action, call.verb) {
        ("login", "", "", Verb::Write) => login(vault, call, mount).await,
        ("tidy", "", "", Verb::Write) if name == "secret-id" => vault.authenticate(call).await.map(|_| Reply::tidy()),
        ("role", "", "", Verb::List) if name.is_empty() => list(vault, call, mount).await,
        ("role", ..) if name.is_empty() => Err(Refusal::invalid("missing role_name")),
        ("role", "", "", Verb::Write) => write(&role).await,
        ("role", "", "", Verb::Read) => read(&role).await,
        ("role", "", "", Verb::Delete) => delete(&role).await,
        ("role", "role-id", "", Verb::Read) => {
            let id = role.fetch_machine().await?.role_id;
            let custom = role.settings().remove("role_id");
            Ok(Reply::data(json!({ "role_id": custom.unwrap_or(id) })))
        }
        ("role", "role-id", "", Verb::Write) => role_ids::set_custom(&role).await,
        ("role", "secret-id", "", Verb::Write) => issue(&role, String::new()).await,
        ("role", "secret-id", "", Verb::List) => {
            let hidden = role.takes_no_secret_id().then(|| role.accessor(PUBLIC_SECRET_ID).to_string());
            let accessors = list_secret_ids(&role).await?.into_iter().map(|secret| secret.accessor);
            Reply::keys(accessors.filter(|accessor| Some(accessor) != hidden.as_ref()).collect())
        }
        ("role", "custom-secret-id", "", Verb::Write) => {
            let id = call.nonempty_text("secret_id")?;
            issue(&role, id.ok_or_else(|| Refusal::invalid("missing secret_id"))?).await
        }
        ("role", "secret-id" | "secret-id-accessor", "lookup", Verb::Write) => lookup(&role, part).await,
        ("role", "secret-id" | "secret-id-accessor", "destroy", Verb::Write | Verb::Delete) => destroy(&role, part).await,
        // Vault policies match on the path, so an alternative spelling of a setting's path could bypass them.
        ("role", ..) if call.acl().is_some() && (part.contains('_') || !action.is_empty()) => Err(Refusal::unsupported_path()),
        ("role", ..) => serve_setting(&role, part).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Finds the machine for a role id. Generated ids take precedence over custom ones, so that a custom id cannot hijack another
/// machine's.
///
/// For a custom id, the role's entry must name the same id. Otherwise permission to write one role id entry would allow logging
/// in as any machine, and some machines need no secret id.
pub(super) fn find_machine(vault: &Vault, role_id: &str) -> Option<Machine> {
    let custom = vault.entry(ROLE_IDS, role_id).and_then(|entry| entry.get(MACHINE).cloned());
    let custom = custom.and_then(|name| IdentityName::parse(&name).ok());
    let view = vault.services.view();
    let identity = view.state.identity();
    let confirms_id = |machine: &&Machine| {
        let settings = vault.entry(ROLES, machine.name.as_str());
        settings.is_some_and(|settings| settings.get("role_id").is_some_and(|lookup| lookup == role_id))
    };
    let by_custom_id = custom.and_then(|name| identity.machine(&name).filter(confirms_id).cloned());
    // Also accept the UUID form, with dashes.
    let lookup = || identity.machine_by_role_id(&hex::decode(&role_id.replace('-', "")).ok()?.try_into().ok()?).cloned();
    lookup().or(by_custom_id)
}

/// Finds the machine for an alias that names a role id. Unlike a login, this ignores case.
pub(super) fn machine_for_alias(vault: &Vault, role_id: &str) -> Option<Machine> {
    find_machine(vault, role_id).or_else(|| {
        let all = vault.entries(ROLE_IDS).into_iter().map(|(custom, _)| custom);
        all.filter(|custom| custom.to_lowercase() == role_id.to_lowercase()).find_map(|custom| find_machine(vault, &custom))
    })
}

/// Returns a machine's role id. A custom id is used only if it resolves to this machine, which would otherwise get another's
/// entity.
fn effective_role_id(vault: &Vault, machine: &Machine) -> String {
    let custom = vault.entry(ROLES, machine.name.as_str()).and_then(|mut settings| settings.remove("role_id"));
    let resolves_here = |custom: &String| find_machine(vault, custom).is_some_and(|found| found.name == machine.name);
    custom.filter(resolves_here).unwrap_or_else(|| hex::encode(&machine.role_id))
}

async fn login(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    let role_id = call.nonempty_text("role_id")?.ok_or_else(|| Refusal::invalid("missing role_id"))?;
    let machine = find_machine(vault, &role_id);
    let settings = machine.as_ref().and_then(|machine| vault.entry(ROLES, machine.name.as_str())).unwrap_or_default();
    let secret_id = call.text("secret_id")?.unwrap_or_default();
    let request = v1::LoginMachineRequest {
        role_id: machine.as_ref().map_or_else(|| role_id.replace('-', ""), |machine| hex::encode(&machine.role_id)),
        secret_id: if settings.contains_key(NO_SECRET_ID) { PUBLIC_SECRET_ID.to_owned() } else { secret_id },
    };
    // Read before the login, because a secret id is deleted with its last use, and its metadata with it.
    let id_metadata = secret_id_metadata(vault, &request);
    let response = client!(call.requester(), login_client::LoginClient).machine(request.clone()).await;
    let response = response.map_err(|status| login_error(status, INVALID))?.into_inner();
    let token = response.details.unwrap_or_default();
    let alias = machine.or_else(|| find_machine(vault, &role_id)).map_or(role_id, |machine| effective_role_id(vault, &machine));
    let role_name = token.principal.strip_prefix("machine/").unwrap_or(&token.principal).to_owned();
    let mounts = vault.auth_mounts_for(&role_name);
    let (owner, stored) = owner_mount(&mounts, mount.kind, &role_name);
    if owner.path != mount.path {
        call.warn(format!(
            "the role belongs to auth/{}, not to auth/{}: the settings of that mount apply",
            owner.path, mount.path
        ));
    }
    link_entity(vault, &owner, &token, &alias).await?;
    let id_metadata = id_metadata.or_else(|| secret_id_metadata(vault, &request)).unwrap_or_default();
    let id_metadata = id_metadata
        .into_iter()
        .filter(|(name, _)| ![secret_ids::NETWORK_FIELDS, secret_ids::NETWORK_SPELLING].contains(&name.as_str()));
    let mut metadata: Map<String, Value> = id_metadata.map(|(name, value)| (name, value.into())).collect();
    metadata.insert("role_name".to_owned(), owner.client_name(vault, stored).into());
    Ok(auth_reply(vault, &response.token, &token, metadata.into(), call.now))
}

/// Returns the metadata that a secret id was issued with, from this node's state.
fn secret_id_metadata(vault: &Vault, request: &v1::LoginMachineRequest) -> Option<BTreeMap<String, String>> {
    let role_id = hex::decode(request.role_id.trim()).ok()?.try_into().ok()?;
    let hash = vault.services.barrier.secret_id_hash(&role_id, request.secret_id.trim());
    let view = vault.services.view();
    view.state.identity().secret_id_options(&hash).map(|limits| limits.metadata.clone())
}

async fn list_machines(call: &Call) -> Result<Vec<v1::Machine>, Refusal> {
    let listed = client!(call.requester(), machines_client::MachinesClient).list(v1::ListMachinesRequest {}).await?;
    Ok(listed.into_inner().machines)
}

async fn list(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Reply, Refusal> {
    let names = list_machines(call).await?.into_iter().filter_map(|machine| mount.stored_name_of(vault, &machine.name));
    Reply::keys(names.map(|name| mount.client_name(vault, &name)).collect())
}

async fn write(role: &Role<'_>) -> Result<Reply, Refusal> {
    let call = role.call;
    require_root_namespace(call)?;
    let was_public = needs_no_secret_id(role).await?;
    let existing = role.local_machine();
    // A new role inherits nothing from a deleted role of the same name.
    let mut settings = match existing {
        Some(_) => role.settings(),
        None => entry([(CREATED_BY_VAULT_API, encode_flag(true)), (NO_TTL, encode_flag(true))]),
    };
    let is_local = call.flag(LOCAL)?;
    if is_local.is_some() && existing.is_some() {
        return Err(Refusal::invalid("local_secret_ids can only be modified during role creation"));
    }
    set_field(&mut settings, LOCAL, is_local.map(encode_flag));
    set_field(&mut settings, NAME, is_hashed(&role.machine).then(|| role.name.to_owned()));
    let before = existing.as_ref().map(|machine| &machine.grants);
    let lifetimes =
        before.map(|grants| Lifetimes::load(&identity::grants_to_proto(grants), &settings)).unwrap_or_default().merge(call)?;
    update_settings(call, &mut settings)?;
    // Do not trust the stored settings for this: they may have been planted before the machine was created, to let anyone log in
    // as it.
    let is_public = call.flag("bind_secret_id")?.map_or(was_public, |is_bound| !is_bound);
    set_field(&mut settings, NO_SECRET_ID, Some(encode_flag(is_public)));
    let mut wanted = parse_grants(&split_login_networks(call, &mut settings)?, before)?;
    token_settings::update(call, &wanted, &mut settings)?;
    lifetimes.apply(&mut wanted, number(&settings, PERIOD));
    lifetimes.store(&wanted, &mut settings);
    if is_public && wanted.networks.is_empty() && !settings.contains_key(LOGIN_NETWORKS) {
        return Err(Refusal::invalid(
            "at least one constraint should be enabled on the role: bind_secret_id, or token_bound_cidrs",
        ));
    }
    ensure_policies(role.vault, call, &mut wanted.policies).await?;
    check_grants(role, existing.as_ref(), &wanted).await?;
    if was_public && !is_public {
        // Revoke the public secret id first. Otherwise, if a later step failed, anyone could still log in, unnoticed.
        set_public(role, false).await?;
    }
    // Save the settings first, so that a role never exists without its limits. But keep the login CIDRs until the token CIDRs
    // replace them.
    let drops_cidrs = was_public && is_public && !settings.contains_key(LOGIN_NETWORKS);
    let old_cidrs =
        role.settings().remove(LOGIN_NETWORKS).filter(|_| drops_cidrs).map(|networks| (LOGIN_NETWORKS.to_owned(), networks));
    save_settings(role, settings.clone().into_iter().chain(old_cidrs.clone()).collect()).await?;
    let mut machines = client!(call.requester(), machines_client::MachinesClient);
    match existing {
        None => {
            let request = v1::CreateMachineRequest { name: role.machine.clone(), grants: Some(wanted), ..Default::default() };
            machines.create(request).await?;
        }
        // Nothing changes, but the service must still check the caller's permission.
        Some(existing) if is_unchanged(&existing.grants, &wanted) => drop(list_secret_ids(role).await?),
        Some(existing) => {
            let update = identity::parse_grants(Some(&wanted)).map(|grants| RoleUpdate::Machine { name: existing.name, grants });
            role_updates::submit(role.vault, call, Operation::MachineGrant, &role.machine, update).await?;
        }
    }
    if old_cidrs.is_some() {
        save_settings(role, settings).await?;
    }
    if is_public && !was_public {
        set_public(role, true).await?;
    }
    write_reply(call)
}

async fn needs_no_secret_id(role: &Role<'_>) -> Result<bool, Refusal> {
    let public = role.accessor(PUBLIC_SECRET_ID).to_string();
    match list_secret_ids(role).await {
        Ok(existing) => Ok(existing.iter().any(|secret| secret.accessor == public)),
        Err(refusal) if refusal.code == StatusCode::NOT_FOUND => Ok(false),
        Err(refusal) => Err(refusal),
    }
}

/// Refuses grants that the service would refuse, before the settings of the role are written.
async fn check_grants(role: &Role<'_>, existing: Option<&Machine>, wanted: &v1::Grants) -> Result<(), Refusal> {
    if existing.is_some_and(|existing| is_unchanged(&existing.grants, wanted)) {
        return Ok(());
    }
    let name = IdentityName::parse(&role.machine).map_err(|error| Refusal::invalid(error.to_string()))?;
    let grants = identity::parse_grants(Some(wanted)).map_err(|why| Refusal::invalid(why.to_string()))?;
    let command = if existing.is_some() {
        IdentityCommand::SetMachineGrants { name, grants }
    } else {
        IdentityCommand::CreateMachine { name, role_id: [0; 16], grants, secret_ttl_ms: 0, secret_uses: 0 }
    };
    role.vault.check_command(role.call, &Command::Identity(Box::new(command))).await
}

/// Applies the request to the TTL and period settings, and notes which deprecated names it uses.
fn update_settings(call: &Call, settings: &mut Entry) -> Result<(), Refusal> {
    let ttl_ms = call.duration_ms("token_ttl")?.or(call.duration_ms("ttl")?);
    set_field(settings, NO_TTL, ttl_ms.map(|ms| encode_flag(ms == 0)));
    set_field(settings, PERIOD, period_ms(call)?.map(encode_number));
    for (old, name) in OLD_NAMES {
        let [is_old, is_new] = [old, name].map(|name| call.field(name).is_some());
        set_field(settings, old, (is_old || is_new).then(|| encode_flag(!is_new)));
    }
    Ok(())
}

/// Moves the secret id CIDRs from the request to the settings, and returns the request without them.
fn split_login_networks(call: &Call, settings: &mut Entry) -> Result<Call, Refusal> {
    let names = ["secret_id_bound_cidrs", "bound_cidr_list"];
    if let Some(cidrs) = call.texts(names[0])?.or(call.texts(names[1])?) {
        let networks = convert::networks(&cidrs).map_err(|why| Refusal::invalid(why.to_string()))?;
        let networks: Vec<String> = networks.iter().map(ToString::to_string).collect();
        set_field(settings, LOGIN_NETWORKS, Some(networks.join(",")));
        set_field(settings, LOGIN_NETWORK_SPELLING, Some(network_spelling::encode(&cidrs)));
    }
    let mut body = call.body.clone();
    body.retain(|name, _| !names.contains(&name.as_str()));
    Ok(call.rewritten(body))
}

/// Returns `secret_id_bound_cidrs`, or null if the role has no separate list for secret ids.
fn login_networks(settings: &Entry) -> Value {
    let mut networks = settings.get(LOGIN_NETWORKS).map_or(Value::Null, |text| text.split(',').collect::<Vec<_>>().into());
    network_spelling::restore(&mut networks, settings.get(LOGIN_NETWORK_SPELLING));
    networks
}

/// Issues or revokes the role's [`PUBLIC_SECRET_ID`].
async fn set_public(role: &Role<'_>, is_public: bool) -> Result<(), Refusal> {
    let mut machines = client!(role.call.requester(), machines_client::MachinesClient);
    let name = role.machine.clone();
    if is_public {
        let request = v1::IssueSecretIdRequest { name, secret_id: PUBLIC_SECRET_ID.to_owned(), ..Default::default() };
        machines.issue_secret_id(request).await?;
    } else {
        let accessor = role.accessor(PUBLIC_SECRET_ID).to_string();
        machines.revoke_secret_id(v1::RevokeSecretIdRequest { name, accessor }).await?;
    }
    Ok(())
}

/// Saves a role's settings, after applying the request's `secret_id_ttl` and `secret_id_num_uses`.
async fn save_settings(role: &Role<'_>, mut settings: Entry) -> Result<(), Refusal> {
    let call = role.call;
    let ttl_ms = call.duration_ms("secret_id_ttl")?;
    let uses = call.number("secret_id_num_uses")?;
    for (name, value) in [("ttl_ms", ttl_ms), ("uses", uses)] {
        value.map(|value| settings.insert(name.to_owned(), value.to_string()));
    }
    if settings == role.settings() {
        return Ok(());
    }
    role.vault.put_entry(call, ROLES, &role.machine, settings, "").await
}

async fn read(role: &Role<'_>) -> Result<Reply, Refusal> {
    Ok(Reply::data(role_to_json(&role.fetch_machine().await?, &role.settings())))
}

fn role_to_json(machine: &v1::Machine, settings: &Entry) -> Value {
    let grants = machine.grants.clone().unwrap_or_default();
    let mut data = grants_to_json(&grants);
    for (name, value) in [
        ("bind_secret_id", json!(!settings.contains_key(NO_SECRET_ID))),
        (LOCAL, json!(settings.contains_key(LOCAL))),
        ("secret_id_bound_cidrs", login_networks(settings)),
        ("secret_id_num_uses", number(settings, "uses").max(machine.secret_id_uses.into()).into()),
        ("secret_id_ttl", (number(settings, "ttl_ms").max(machine.secret_id_ttl_ms) / 1000).into()),
        ("token_period", (number(settings, PERIOD) / 1000).into()),
    ] {
        data[name] = value;
    }
    token_settings::add_to(&mut data, settings);
    Lifetimes::load(&grants, settings).add_to(&mut data);
    add_old_names(&mut data, OLD_NAMES.into_iter().filter(|(old, _)| settings.contains_key(*old)));
    data
}

/// Returns the parameter name and value that reset a setting to its default.
fn default_setting(field: &str) -> Option<(&str, Value)> {
    Some(match field {
        "token_bound_cidrs" => (field, json!([])),
        "secret_id_bound_cidrs" | "bound_cidr_list" => ("secret_id_bound_cidrs", json!([])),
        "policies" => (field, json!([])),
        "bind_secret_id" => (field, json!(true)),
        "token_ttl" | "token_max_ttl" | "token_num_uses" | "secret_id_ttl" | "secret_id_num_uses" | "period" => (field, json!(0)),
        _ => return None,
    })
}

/// Serves the endpoint of a single setting, such as `role/NAME/policies`.
async fn serve_setting(role: &Role<'_>, setting: &str) -> Result<Reply, Refusal> {
    let field = setting.replace('-', "_");
    match role.call.verb {
        Verb::Read => {
            let all = role_to_json(&role.fetch_machine().await?, &role.settings());
            let (name, key) = match field.as_str() {
                "policies" => ("token_policies", "token_policies"),
                "period" => ("token_period", "token_period"),
                name @ "bound_cidr_list" => (name, "secret_id_bound_cidrs"),
                name => (name, name),
            };
            let value = all.get(key).ok_or_else(|| role.not_found().recorded())?;
            let has_no_networks = key == "token_bound_cidrs" && value.as_array().is_some_and(Vec::is_empty);
            Ok(Reply::data(json!({ name: if has_no_networks { &Value::Null } else { value } })))
        }
        Verb::Write => {
            let name = match default_setting(&field) {
                Some((name, _)) => name,
                None if role.call.acl().is_some() => return Err(Refusal::unsupported_path()),
                None => field.as_str(),
            };
            let current = OLD_NAMES.into_iter().find(|(old, _)| *old == name).map_or(name, |(_, current)| current);
            let call = role.call.limited_to(&[field.as_str(), current]);
            role.check_exists().await?;
            write(&Role { vault: role.vault, call: &call, name: role.name, machine: role.machine.clone() }).await
        }
        Verb::Delete => {
            let (name, value) = default_setting(&field).ok_or_else(Refusal::unsupported_path)?;
            match role.check_exists().await {
                // There is nothing to reset.
                Err(refusal) if refusal.code == StatusCode::NOT_FOUND => return Ok(Reply::NoContent),
                checked => checked?,
            }
            let call = role.call.with_body(Map::from_iter([(name.to_owned(), value)]));
            write(&Role { vault: role.vault, call: &call, name: role.name, machine: role.machine.clone() }).await
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn delete(role: &Role<'_>) -> Result<Reply, Refusal> {
    require_root_namespace(role.call)?;
    let request = v1::MachineRequest { name: role.machine.clone() };
    let settings = role.settings();
    ignore_code(client!(role.call.requester(), machines_client::MachinesClient).delete(request).await, Code::NotFound)?;
    if let Some(custom) = settings.get("role_id") {
        role.vault.delete_entry(role.call, ROLE_IDS, custom).await?;
    }
    if !settings.is_empty() {
        role.vault.delete_entry(role.call, ROLES, &role.machine).await?;
    }
    Ok(Reply::NoContent)
}

pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    for machine in list_machines(call).await? {
        let Some(name) = mount.stored_name_of(vault, &machine.name) else { continue };
        let role = Role { vault, call, name: &name, machine: machine.name };
        if mount.path != mount.kind.word() || role.settings().contains_key(CREATED_BY_VAULT_API) {
            delete(&role).await?;
        }
    }
    Ok(())
}
