//! `auth/approle/`: roles are machines, and their logins those of machines.

mod role_ids;
mod secret_ids;

use super::entities::meet;
use super::grants::{grants, is_given, period_ms, show_as_older, show_grants, written};
use super::lifetimes::Lifetimes;
use super::network_spelling;
use super::tokens::place_of;
use super::{Mount, NAME, await_policies, granted, not_logged_in, only_without_namespace, role_updates, token_settings};
use crate::vault::call::{Call, Verb};
use crate::vault::reply::{Answer, Refusal, done_or};
use crate::vault::settings_store::{Entry, count, entry, mark, number, put};
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use node_domain::Command;
use node_domain::identity::{IdentityCommand, Machine, RoleUpdate};
use node_domain::ids::{Accessor, IdentityName};
use node_domain::mount_names::is_hashed;
use node_domain::operation::{ENTITIES_LEVEL, Operation};
use node_domain::policy::vault_settings::{LOGIN_NETWORKS, MACHINE, NO_SECRET_ID};
use node_domain::state::AuthMount;
use node_services::api::{convert, identity};
use proto::v1;
use secret_ids::{destroy, find, issue, secret_ids};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use storage_crypto::hex;
use tonic::Code;

/// The [spellings](network_spelling) of `secret_id_bound_cidrs`.
const LOGIN_NETWORK_SPELLING: &str = "login_network_spelling";

/// The kinds of entries for settings of a role that its machine does not have (`vault_settings::MACHINES` in the domain), and for role
/// ids that somebody chose.
pub(super) const ROLES: &str = "approles";
const ROLE_IDS: &str = "role-ids";

/// Says of a role that it was made by this API.
const MADE_HERE: &str = "made_here";
/// Says of a role that its tokens have no time of their own: they last as long as they may.
const NO_TTL: &str = AuthMount::NO_TTL;

/// Set on a role with `local_secret_ids`. It changes nothing, because secret ids never leave the cluster.
const LOCAL: &str = "local_secret_ids";

/// The period of a role, in milliseconds: its tokens have to be renewed that often.
const PERIOD: &str = AuthMount::PERIOD_MS;

/// Older names of settings, each with the current one. A role that was written by an older name is shown with both.
const OLD_NAMES: [(&str, &str); 2] = [("period", "token_period"), ("policies", "token_policies")];

/// The secret id of every role that takes none. Holdfast wants one at each login, so this API shows one that is no secret.
const OPEN: &str = "bind_secret_id=false";

const INVALID: &str = "invalid role or secret ID";

/// One role.
struct Role<'a> {
    vault: &'a Vault,
    call: &'a Call,
    name: &'a str,
    /// Its name in Holdfast.
    machine: String,
}

impl Role<'_> {
    fn known(&self) -> Option<Machine> {
        let name = IdentityName::parse(&self.machine).ok()?;
        self.vault.door.view().state.identity().machine(&name).cloned()
    }

    /// The machine, as the service shows it to the caller.
    async fn listed(&self) -> Result<v1::Machine, Refusal> {
        machines(self.call).await?.into_iter().find(|machine| machine.name == self.machine).ok_or_else(Refusal::missing)
    }

    fn settings(&self) -> Entry {
        self.vault.shelved(ROLES, &self.machine).unwrap_or_default()
    }

    fn missing(&self) -> Refusal {
        Refusal::new(StatusCode::NOT_FOUND, vec![format!("role {:?} does not exist", self.name)]).recorded()
    }

    /// Refuses a caller who may not change the role, in the same words whether it exists or not. Other callers are refused if it does not.
    async fn check(&self) -> Result<(), Refusal> {
        match secret_ids(self).await {
            Err(refusal) if refusal.code == StatusCode::NOT_FOUND => Err(self.missing()),
            found => found.map(drop),
        }
    }

    fn takes_no_secret_id(&self) -> bool {
        self.settings().contains_key(NO_SECRET_ID)
    }

    /// The accessor of a secret id with this text.
    fn accessor(&self, text: &str) -> Accessor {
        let role_id = self.known().map(|machine| machine.role_id).unwrap_or_default();
        Accessor::of(&self.vault.door.sealing.secret_id_hash(&role_id, text.trim()))
    }
}

pub(super) async fn answer(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Answer, Refusal> {
    let mut segments = rest.splitn(4, '/');
    let mut next = || segments.next().unwrap_or_default();
    let (area, name, part, more) = (next(), next(), next(), next());
    let role = Role { vault, call, name, machine: mount.identity(&mount.stored_name(name)) };
    if area == "role" && !name.is_empty() {
        // The first call of a service is often a read, and its denial would not say what the client wanted.
        vault.check_any(call, "", &[("identities", role.machine.as_str())]).await?;
        mount.check_own(vault, &role.machine)?;
    }
    match (area, part, more, call.verb) {
        ("login", "", "", Verb::Write) => login(vault, call, mount).await,
        ("tidy", "", "", Verb::Write) if name == "secret-id" => vault.recognize(call).await.map(|_| Answer::tidied()),
        ("role", "", "", Verb::List) if name.is_empty() => list(vault, call, mount).await,
        ("role", ..) if name.is_empty() => Err(Refusal::bad("missing role_name")),
        ("role", "", "", Verb::Write) => write(&role).await,
        ("role", "", "", Verb::Read) => read(&role).await,
        ("role", "", "", Verb::Delete) => delete(&role).await,
        ("role", "role-id", "", Verb::Read) => {
            let own = role.listed().await?.role_id;
            let chosen = role.settings().remove("role_id");
            Ok(Answer::data(json!({ "role_id": chosen.unwrap_or(own) })))
        }
        ("role", "role-id", "", Verb::Write) => role_ids::choose(&role).await,
        ("role", "secret-id", "", Verb::Write) => issue(&role, String::new()).await,
        ("role", "secret-id", "", Verb::List) => {
            let hidden = role.takes_no_secret_id().then(|| role.accessor(OPEN).to_string());
            let accessors = secret_ids(&role).await?.into_iter().map(|secret| secret.accessor);
            Answer::keys(accessors.filter(|accessor| Some(accessor) != hidden.as_ref()).collect())
        }
        ("role", "custom-secret-id", "", Verb::Write) => {
            let own = call.nonempty_text("secret_id")?;
            issue(&role, own.ok_or_else(|| Refusal::bad("missing secret_id"))?).await
        }
        ("role", "secret-id" | "secret-id-accessor", "lookup", Verb::Write) => find(&role, part).await,
        ("role", "secret-id" | "secret-id-accessor", "destroy", Verb::Write | Verb::Delete) => destroy(&role, part).await,
        // A Vault policy decides on the path, so a setting must not have a second one.
        ("role", ..) if call.acl().is_some() && (part.contains('_') || !more.is_empty()) => Err(Refusal::unsupported_path()),
        ("role", ..) => one_setting(&role, part).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// The machine with this role id: its own, or else the one that somebody chose. So nobody takes the own role id of another machine.
///
/// The entry of the role has to name the same role id. Otherwise whoever may write one entry for a role id could make it log in
/// as any machine, and some machines need no secret id.
pub(super) fn machine_of(vault: &Vault, role_id: &str) -> Option<Machine> {
    let chosen = vault.shelved(ROLE_IDS, role_id).and_then(|entry| entry.get(MACHINE).cloned());
    let chosen = chosen.and_then(|name| IdentityName::parse(&name).ok());
    let view = vault.door.view();
    let identity = view.state.identity();
    let says_so = |machine: &&Machine| {
        let settings = vault.shelved(ROLES, machine.name.as_str());
        settings.is_some_and(|settings| settings.get("role_id").is_some_and(|own| own == role_id))
    };
    let by_choice = chosen.and_then(|name| identity.machine(&name).filter(says_so).cloned());
    // Others write it with dashes.
    let own = || identity.machine_by_role_id(&hex::decode(&role_id.replace('-', "")).ok()?.try_into().ok()?).cloned();
    own().or(by_choice)
}

/// The machine that an alias with this role id is about. Case makes no difference there, and in a login it does.
pub(super) fn machine_called(vault: &Vault, role_id: &str) -> Option<Machine> {
    machine_of(vault, role_id).or_else(|| {
        let all = vault.shelf(ROLE_IDS).into_iter().map(|(chosen, _)| chosen);
        all.filter(|chosen| chosen.to_lowercase() == role_id.to_lowercase()).find_map(|chosen| machine_of(vault, &chosen))
    })
}

/// The role id by which a machine is known. The one in its entry counts only if it leads to this machine. Otherwise the machine would get the
/// entity of another.
fn role_id_of(vault: &Vault, machine: &Machine) -> String {
    let chosen = vault.shelved(ROLES, machine.name.as_str()).and_then(|mut settings| settings.remove("role_id"));
    let leads_here = |chosen: &String| machine_of(vault, chosen).is_some_and(|found| found.name == machine.name);
    chosen.filter(leads_here).unwrap_or_else(|| hex::encode(&machine.role_id))
}

async fn login(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Answer, Refusal> {
    let role_id = call.nonempty_text("role_id")?.ok_or_else(|| Refusal::bad("missing role_id"))?;
    let machine = machine_of(vault, &role_id);
    let settings = machine.as_ref().and_then(|machine| vault.shelved(ROLES, machine.name.as_str())).unwrap_or_default();
    let shown = call.text("secret_id")?.unwrap_or_default();
    let asked = v1::LoginMachineRequest {
        role_id: machine.as_ref().map_or_else(|| role_id.replace('-', ""), |machine| hex::encode(&machine.role_id)),
        secret_id: if settings.contains_key(NO_SECRET_ID) { OPEN.to_owned() } else { shown },
    };
    // Read before the login, because a secret id is deleted with its last use, and its metadata with it.
    let said = metadata_of(vault, &asked);
    let made = client!(call.asker(), login_client::LoginClient).machine(asked.clone()).await;
    let made = made.map_err(|status| not_logged_in(status, INVALID))?.into_inner();
    let token = made.details.unwrap_or_default();
    let known_as = machine.or_else(|| machine_of(vault, &role_id)).map_or(role_id, |machine| role_id_of(vault, &machine));
    let role_name = token.principal.strip_prefix("machine/").unwrap_or(&token.principal).to_owned();
    let logins = vault.logins_naming(&role_name);
    let (own, stored) = place_of(&logins, mount.kind, &role_name);
    if own.path != mount.path {
        call.warn(format!("the role belongs to auth/{}, not to auth/{}: the settings of that mount apply", own.path, mount.path));
    }
    meet(vault, &own, &token, &known_as).await?;
    let said = said.or_else(|| metadata_of(vault, &asked)).unwrap_or_default();
    let said =
        said.into_iter().filter(|(name, _)| ![secret_ids::NETWORK_FIELDS, secret_ids::NETWORK_SPELLING].contains(&name.as_str()));
    let mut metadata: Map<String, Value> = said.map(|(name, value)| (name, value.into())).collect();
    metadata.insert("role_name".to_owned(), own.written_name(vault, stored).into());
    Ok(granted(vault, &made.token, &token, metadata.into(), call.now))
}

/// What was said of a secret id when it was issued, as this node knows it.
fn metadata_of(vault: &Vault, asked: &v1::LoginMachineRequest) -> Option<BTreeMap<String, String>> {
    let role_id = hex::decode(asked.role_id.trim()).ok()?.try_into().ok()?;
    let hash = vault.door.sealing.secret_id_hash(&role_id, asked.secret_id.trim());
    let view = vault.door.view();
    view.state.identity().secret_id_terms(&hash).map(|terms| terms.metadata.clone())
}

async fn machines(call: &Call) -> Result<Vec<v1::Machine>, Refusal> {
    let listed = client!(call.asker(), machines_client::MachinesClient).list(v1::ListMachinesRequest {}).await?;
    Ok(listed.into_inner().machines)
}

async fn list(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Answer, Refusal> {
    let names = machines(call).await?.into_iter().filter_map(|machine| mount.name_of(vault, &machine.name));
    Answer::keys(names.map(|name| mount.written_name(vault, &name)).collect())
}

async fn write(role: &Role<'_>) -> Result<Answer, Refusal> {
    let call = role.call;
    only_without_namespace(call)?;
    let was_open = needs_no_secret_id(role).await?;
    let known = role.known();
    // A new role takes nothing over from a deleted one of the same name.
    let mut settings = match known {
        Some(_) => role.settings(),
        None => entry([(MADE_HERE, mark(true)), (NO_TTL, mark(true))]),
    };
    let is_local = call.flag(LOCAL)?;
    if is_local.is_some() && known.is_some() {
        return Err(Refusal::bad("local_secret_ids can only be modified during role creation"));
    }
    put(&mut settings, LOCAL, is_local.map(mark));
    put(&mut settings, NAME, is_hashed(&role.machine).then(|| role.name.to_owned()));
    let before = known.as_ref().map(|machine| &machine.grants);
    let lifetimes =
        before.map(|grants| Lifetimes::of(&identity::show_grants(grants), &settings)).unwrap_or_default().updated(call)?;
    update_settings(call, &mut settings)?;
    // The kept settings do not decide this. Somebody may have written them before the machine was made, and everybody could log in as it.
    let is_open = call.flag("bind_secret_id")?.map_or(was_open, |is_bound| !is_bound);
    put(&mut settings, NO_SECRET_ID, Some(mark(is_open)));
    // Nodes of an older release know one list of networks for both secret ids and tokens.
    let is_apart = role.vault.door.view().state.members().level() >= ENTITIES_LEVEL;
    let of_tokens = if is_apart { Some(apart(call, &mut settings)?) } else { None };
    let mut wanted = grants(of_tokens.as_ref().unwrap_or(call), before)?;
    token_settings::update(call, &wanted, &mut settings)?;
    lifetimes.apply(&mut wanted, number(&settings, PERIOD));
    lifetimes.store(&wanted, &mut settings);
    if is_open && wanted.networks.is_empty() && !settings.contains_key(LOGIN_NETWORKS) {
        return Err(Refusal::bad("at least one constraint should be enabled on the role: bind_secret_id, or token_bound_cidrs"));
    }
    await_policies(role.vault, call, &mut wanted.policies).await?;
    check_grants(role, known.as_ref(), &wanted).await?;
    if was_open && !is_open {
        // First of all changes. If a later one failed, everybody could still log in, and nobody would notice.
        set_open(role, false).await?;
    }
    // Settings come first, so that no role is there without its limits. But networks for logins go only once those for tokens stand in for them.
    let is_unbound = was_open && is_open && !settings.contains_key(LOGIN_NETWORKS);
    let lasting =
        role.settings().remove(LOGIN_NETWORKS).filter(|_| is_unbound).map(|networks| (LOGIN_NETWORKS.to_owned(), networks));
    keep_limits(role, settings.clone().into_iter().chain(lasting.clone()).collect()).await?;
    let mut machines = client!(call.asker(), machines_client::MachinesClient);
    match known {
        None => {
            let asked = v1::CreateMachineRequest { name: role.machine.clone(), grants: Some(wanted), ..Default::default() };
            machines.create(asked).await?;
        }
        // Nothing changes. Whether the caller may ask for it is for the service to say.
        Some(known) if is_given(&known.grants, &wanted) => drop(secret_ids(role).await?),
        Some(known) => {
            let update = identity::grants(Some(&wanted)).map(|grants| RoleUpdate::Machine { name: known.name, grants });
            role_updates::submit(role.vault, call, (Operation::MachineGrant, &role.machine), update).await?;
        }
    }
    if lasting.is_some() {
        keep_limits(role, settings).await?;
    }
    if is_open && !was_open {
        set_open(role, true).await?;
    }
    written(call)
}

async fn needs_no_secret_id(role: &Role<'_>) -> Result<bool, Refusal> {
    let open = role.accessor(OPEN).to_string();
    match secret_ids(role).await {
        Ok(known) => Ok(known.iter().any(|secret| secret.accessor == open)),
        Err(refusal) if refusal.code == StatusCode::NOT_FOUND => Ok(false),
        Err(refusal) => Err(refusal),
    }
}

/// Refuses grants that the service would refuse, before the settings of the role are written.
async fn check_grants(role: &Role<'_>, known: Option<&Machine>, wanted: &v1::Grants) -> Result<(), Refusal> {
    if known.is_some_and(|known| is_given(&known.grants, wanted)) {
        return Ok(());
    }
    let name = IdentityName::parse(&role.machine).map_err(|bad| Refusal::bad(bad.to_string()))?;
    let grants = identity::grants(Some(wanted)).map_err(|why| Refusal::bad(why.to_string()))?;
    let command = if known.is_some() {
        IdentityCommand::SetMachineGrants { name, grants }
    } else {
        IdentityCommand::CreateMachine { name, role_id: [0; 16], grants, secret_ttl_ms: 0, secret_uses: 0 }
    };
    role.vault.check_command(role.call, &Command::Identity(Box::new(command))).await
}

/// Changes the settings that a machine does not have itself, as the request says.
fn update_settings(call: &Call, settings: &mut Entry) -> Result<(), Refusal> {
    let ttl_ms = call.span_ms("token_ttl")?.or(call.span_ms("ttl")?);
    put(settings, NO_TTL, ttl_ms.map(|ms| mark(ms == 0)));
    put(settings, PERIOD, period_ms(call)?.map(count));
    for (old, name) in OLD_NAMES {
        let [is_old, is_new] = [old, name].map(|name| call.field(name).is_some());
        put(settings, old, (is_old || is_new).then(|| mark(!is_new)));
    }
    Ok(())
}

/// Moves the networks for secret ids from the request to the settings. The request that is left is about tokens.
fn apart(call: &Call, settings: &mut Entry) -> Result<Call, Refusal> {
    let names = ["secret_id_bound_cidrs", "bound_cidr_list"];
    if let Some(said) = call.texts(names[0])?.or(call.texts(names[1])?) {
        let networks = convert::networks(&said).map_err(|why| Refusal::bad(why.to_string()))?;
        let networks: Vec<String> = networks.iter().map(ToString::to_string).collect();
        put(settings, LOGIN_NETWORKS, Some(networks.join(",")));
        put(settings, LOGIN_NETWORK_SPELLING, Some(network_spelling::of(&said)));
    }
    let mut body = call.body.clone();
    body.retain(|name, _| !names.contains(&name.as_str()));
    Ok(call.rewritten(body))
}

/// The networks for secret ids; null where they are those for tokens.
fn login_networks(settings: &Entry) -> Value {
    let mut networks = settings.get(LOGIN_NETWORKS).map_or(Value::Null, |text| text.split(',').collect::<Vec<_>>().into());
    network_spelling::restore(&mut networks, settings.get(LOGIN_NETWORK_SPELLING));
    networks
}

/// Creates or revokes the secret id that is no secret ([`OPEN`]).
async fn set_open(role: &Role<'_>, is_open: bool) -> Result<(), Refusal> {
    let mut machines = client!(role.call.asker(), machines_client::MachinesClient);
    let name = role.machine.clone();
    if is_open {
        let asked = v1::IssueSecretIdRequest { name, secret_id: OPEN.to_owned(), ..Default::default() };
        machines.issue_secret_id(asked).await?;
    } else {
        let accessor = role.accessor(OPEN).to_string();
        machines.revoke_secret_id(v1::RevokeSecretIdRequest { name, accessor }).await?;
    }
    Ok(())
}

/// Keeps the settings of a role. The request may change two of them: how long new secret ids last, and for how many logins.
async fn keep_limits(role: &Role<'_>, mut settings: Entry) -> Result<(), Refusal> {
    let call = role.call;
    let (ttl_ms, uses) = (call.span_ms("secret_id_ttl")?, call.number("secret_id_num_uses")?);
    for (name, value) in [("ttl_ms", ttl_ms), ("uses", uses)] {
        value.map(|value| settings.insert(name.to_owned(), value.to_string()));
    }
    if settings == role.settings() {
        return Ok(());
    }
    role.vault.shelve(call, ROLES, &role.machine, settings, "").await
}

async fn read(role: &Role<'_>) -> Result<Answer, Refusal> {
    Ok(Answer::data(shown(&role.listed().await?, &role.settings())))
}

fn shown(machine: &v1::Machine, settings: &Entry) -> Value {
    let grants = machine.grants.clone().unwrap_or_default();
    let mut shown = show_grants(&grants);
    for (name, value) in [
        ("bind_secret_id", json!(!settings.contains_key(NO_SECRET_ID))),
        (LOCAL, json!(settings.contains_key(LOCAL))),
        ("secret_id_bound_cidrs", login_networks(settings)),
        ("secret_id_num_uses", number(settings, "uses").max(machine.secret_id_uses.into()).into()),
        ("secret_id_ttl", (number(settings, "ttl_ms").max(machine.secret_id_ttl_ms) / 1000).into()),
        ("token_period", (number(settings, PERIOD) / 1000).into()),
    ] {
        shown[name] = value;
    }
    token_settings::show(&mut shown, settings);
    Lifetimes::of(&grants, settings).show(&mut shown);
    show_as_older(&mut shown, OLD_NAMES.into_iter().filter(|(old, _)| settings.contains_key(*old)));
    shown
}

/// A setting as it is when nobody has said anything of it: what a client would send, and under which name.
fn unsaid(field: &str) -> Option<(&str, Value)> {
    Some(match field {
        "token_bound_cidrs" => (field, json!([])),
        "secret_id_bound_cidrs" | "bound_cidr_list" => ("secret_id_bound_cidrs", json!([])),
        "policies" => (field, json!([])),
        "bind_secret_id" => (field, json!(true)),
        "token_ttl" | "token_max_ttl" | "token_num_uses" | "secret_id_ttl" | "secret_id_num_uses" | "period" => (field, json!(0)),
        _ => return None,
    })
}

/// `role/NAME/policies` and the like: one of its settings.
async fn one_setting(role: &Role<'_>, setting: &str) -> Result<Answer, Refusal> {
    let field = setting.replace('-', "_");
    match role.call.verb {
        Verb::Read => {
            let all = shown(&role.listed().await?, &role.settings());
            let (name, at) = match field.as_str() {
                "policies" => ("token_policies", "token_policies"),
                "period" => ("token_period", "token_period"),
                name @ "bound_cidr_list" => (name, "secret_id_bound_cidrs"),
                name => (name, name),
            };
            let value = all.get(at).ok_or_else(|| role.missing().recorded())?;
            let has_no_networks = at == "token_bound_cidrs" && value.as_array().is_some_and(Vec::is_empty);
            Ok(Answer::data(json!({ name: if has_no_networks { &Value::Null } else { value } })))
        }
        Verb::Write => {
            let name = match unsaid(&field) {
                Some((name, _)) => name,
                None if role.call.acl().is_some() => return Err(Refusal::unsupported_path()),
                None => field.as_str(),
            };
            let current = OLD_NAMES.into_iter().find(|(old, _)| *old == name).map_or(name, |(_, current)| current);
            let call = role.call.limited_to(&[field.as_str(), current]);
            role.check().await?;
            write(&Role { vault: role.vault, call: &call, name: role.name, machine: role.machine.clone() }).await
        }
        Verb::Delete => {
            let (name, value) = unsaid(&field).ok_or_else(Refusal::unsupported_path)?;
            match role.check().await {
                // There is nothing to take away.
                Err(refusal) if refusal.code == StatusCode::NOT_FOUND => return Ok(Answer::Nothing),
                checked => checked?,
            }
            let call = role.call.with_body(Map::from_iter([(name.to_owned(), value)]));
            write(&Role { vault: role.vault, call: &call, name: role.name, machine: role.machine.clone() }).await
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn delete(role: &Role<'_>) -> Result<Answer, Refusal> {
    only_without_namespace(role.call)?;
    let asked = v1::MachineRequest { name: role.machine.clone() };
    let settings = role.settings();
    done_or(client!(role.call.asker(), machines_client::MachinesClient).delete(asked).await, Code::NotFound)?;
    if let Some(chosen) = settings.get("role_id") {
        role.vault.unshelve(role.call, ROLE_IDS, chosen).await?;
    }
    if !settings.is_empty() {
        role.vault.unshelve(role.call, ROLES, &role.machine).await?;
    }
    Ok(Answer::Nothing)
}

pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    for machine in machines(call).await? {
        let Some(name) = mount.name_of(vault, &machine.name) else { continue };
        let role = Role { vault, call, name: &name, machine: machine.name };
        if mount.path != mount.kind || role.settings().contains_key(MADE_HERE) {
            delete(&role).await?;
        }
    }
    Ok(())
}
