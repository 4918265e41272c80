//! Logins of those who are known elsewhere: by a signed token (`jwt`, `kubernetes`), in a browser (`oidc`), by a client certificate (`cert`), or by a
//! password that a directory knows (`ldap`).
//!
//! A role is an issuer or a certificate role of Holdfast. What a client says of roles and mounts is kept beside that, and comes back as it was.

mod authors;
mod browsers;
mod certificates;
mod config_validation;
mod directories;
mod issuers;
mod keys;
mod kubernetes;
mod logins;
mod naming;
mod responses;
mod role_names;
mod schema;
mod secrets;

pub(super) use directories::principal_of;
pub(super) use naming::{principals_of, warning_for_alias};

use super::grants::{grants_of_role, named_networks, show_as_older, show_role, written};
use super::{DEFAULT, LDAP, Mount, NAME, await_policies, has_browsers, only_without_namespace, role_updates, token_settings};
use crate::vault::answer::{Answer, Refusal, done_or};
use crate::vault::call::{Call, Verb};
use crate::vault::paths::to_holdfast;
use crate::vault::shelf::{entry, mark};
use crate::vault::{Vault, client};
use authors::PROOF;
use node_domain::identity::{Grants, Issuer, NONCE};
use node_domain::ids::{IdentityName, PolicyName};
use node_domain::mount_names::is_hashed;
use node_domain::operation::{ACL_LEVEL, Operation};
use node_domain::state::AuthMount;
use node_services::api::{convert, identity};
use proto::v1;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use tonic::Code;

/// The kinds of entries that keep what clients say of roles and of mounts.
pub(super) const ROLES: &str = "roles-elsewhere";
const MOUNTS: &str = "logins-elsewhere";

/// Older names of settings, each with the current one. A role that was written by an older name is shown with both.
const OLD_NAMES: [(&str, &str); 4] =
    [("max_ttl", "token_max_ttl"), ("period", "token_period"), ("policies", "token_policies"), ("ttl", "token_ttl")];

/// The current name of the setting for policies, and the older one.
const POLICIES: [&str; 2] = ["token_policies", "policies"];

/// The names of the setting for networks, the current one first.
const NETWORKS: [&str; 4] = ["token_bound_cidrs", "bound_cidrs", "secret_id_bound_cidrs", "bound_cidr_list"];

/// One role.
struct Role<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount<'a>,
    /// Its [stored name](role_names::stored).
    name: String,
}

impl Role<'_> {
    /// Its name in Holdfast.
    fn identity(&self) -> String {
        match self.mount.kind {
            LDAP => format!("{}{}", directories::start(self.vault, self.mount), self.name),
            _ => self.mount.identity(&self.name),
        }
    }

    fn kept_at(&self) -> String {
        format!("{}/{}", self.mount.path, self.name)
    }

    /// All settings that clients have written for it.
    async fn said(&self) -> Result<Option<Map<String, Value>>, Refusal> {
        said_of(self.vault, self.call, ROLES, &self.kept_at()).await
    }

    /// What was `said` of the role, for a caller who writes it again in his own name. The policies and networks are those that the role gives:
    /// whoever wrote others down may not have been allowed to change them. Where nobody can log in by the role, policies are left out, unless the
    /// caller named them himself and could give them.
    fn confirmed(&self, said: Map<String, Value>) -> Result<Map<String, Value>, Refusal> {
        match self.given() {
            Some(given) => as_given(self.call, said, &given),
            None if self.is_word_of_caller(&said) => Ok(said),
            None => only_given(self.call, said, &[]),
        }
    }

    /// What the role gives; `None` where nobody can log in by it.
    fn given(&self) -> Option<Grants> {
        let name = IdentityName::parse(&self.identity()).ok()?;
        let view = self.vault.door.view();
        let identity = view.state.identity();
        let grants = match self.mount.kind {
            "cert" => &identity.cert_role(&name)?.grants,
            _ => &identity.issuer(&name)?.grants,
        };
        Some(grants.clone())
    }

    /// Whether the role in force lets in others than `said`, under each of these settings of its mount. Then it was made or changed by other means.
    /// What is kept under its name may have been written before that, by somebody who could not give what the role gives.
    ///
    /// Settings that refuse `said` have never put it in force. The last ones are those of the mount from here on, so their refusal is an error.
    fn is_other(&self, mounts: &[Call], said: &Call) -> Result<bool, Refusal> {
        let Ok(name) = IdentityName::parse(&self.identity()) else { return Ok(false) };
        let view = self.vault.door.view();
        let identity = view.state.identity();
        if self.mount.kind == "cert" {
            let Some(known) = identity.cert_role(&name) else { return Ok(false) };
            return certificates::is_said(said, known).map(|is_said| !is_said);
        }
        let Some(known) = identity.issuer(&name) else { return Ok(false) };
        for (at, mount) in mounts.iter().enumerate() {
            match issuers::is_said(self.mount.kind, mount, said, known) {
                Ok(true) => return Ok(false),
                Err(refusal) if at + 1 == mounts.len() => return Err(refusal),
                Ok(false) | Err(_) => {}
            }
        }
        Ok(true)
    }

    /// What a login by the role is to give, after all that is said of the role. Policies that nobody has written yet are there after this, as far as
    /// the caller may write them.
    async fn wanted(&self, said: &Call) -> Result<v1::Grants, Refusal> {
        let mut grants = grants_of_role(said)?;
        await_policies(self.vault, self.call, &mut grants.policies).await?;
        Ok(grants)
    }

    /// Puts the role in force, as an issuer or a certificate role of Holdfast. `said` has all its settings, and
    /// `grants` is what a login gives by them ([`Role::wanted`]). The answer is a warning where strangers may come in with a browser.
    async fn put(&self, said: &Call, mut grants: v1::Grants) -> Result<Option<String>, Refusal> {
        // Clients of Vault cannot name roles and environments of Holdfast, so those of the role stay.
        if let Some(given) = self.given().as_ref().map(identity::show_grants) {
            (grants.roles, grants.environments) = (given.roles, given.environments);
        }
        if self.mount.kind == "cert" {
            let role = certificates::role(self.vault, self.identity(), said, grants)?;
            role_updates::submit(self.vault, self.call, (Operation::CertRolePut, &role.name), certificates::update(&role))
                .await?;
            return Ok(None);
        }
        // The role is kept by now. So if somebody else changes the mount at this moment, either its new settings are read here, or that
        // request finds the role and puts it again.
        let about = said_of(self.vault, self.call, MOUNTS, self.mount.path).await?.map(|about| self.call.with_body(about));
        let issuer = issuers::issuer(self.mount.kind, self.identity(), about.as_ref(), said, grants)?;
        let Some(issuer) = issuer else {
            // These settings let nobody in. The role may still let somebody in by earlier ones.
            return self.shut_out().await.map(|()| None);
        };
        let parsed = identity::parse_issuer(&issuer);
        // Whoever binds nobody in a role for tokens means everybody.
        let of_browser = parsed.as_ref().ok().filter(|issuer| issuer.bound_claims.contains_key(NONCE));
        let warning = of_browser.and_then(|issuer| issuer.warnings().into_iter().next());
        let update = self.vault.door.issuer_update(parsed, &issuer.groups_claim).await;
        role_updates::submit(self.vault, self.call, (Operation::IssuerPut, &issuer.name), update).await?;
        Ok(warning)
    }

    /// Takes the role out of force: nobody can log in by it.
    async fn shut_out(&self) -> Result<(), Refusal> {
        if role_names::is_issuer_of_other(self.vault, self.mount, &self.name) {
            return Ok(());
        }
        let (name, call) = (self.identity(), self.call);
        let ended = match self.mount.kind {
            "cert" => {
                client!(call.asker(), cert_roles_client::CertRolesClient).delete(v1::CertRoleRequest { name }).await.map(drop)
            }
            _ => client!(call.asker(), issuers_client::IssuersClient).delete(v1::IssuerRequest { name }).await.map(drop),
        };
        done_or(ended, Code::NotFound)
    }
}

pub(super) async fn answer(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Answer, Refusal> {
    if mount.kind == LDAP {
        return directories::answer(vault, call, mount, rest).await;
    }
    let (area, name) = rest.split_once('/').unwrap_or((rest, ""));
    let of_roles = if mount.kind == "cert" { "certs" } else { "role" };
    match (area, name.trim_end_matches('/'), call.verb) {
        ("login", "", Verb::Write) => logins::log_in(vault, call, mount).await,
        ("config", "", Verb::Read) => {
            let said = said_of(vault, call, MOUNTS, mount.path).await?.ok_or_else(Refusal::missing)?;
            Ok(Answer::data(responses::shown(mount.kind, said)))
        }
        ("config", "", Verb::Write) => set_mount(vault, call, mount).await,
        (area, "", Verb::List) if area == of_roles => {
            client!(call.asker(), issuers_client::IssuersClient).list(v1::ListIssuersRequest {}).await?;
            Answer::keys(names(vault, mount).iter().map(|name| mount.written_name(vault, name)).collect())
        }
        (area, name, _) if area == of_roles && !name.is_empty() && !name.contains('/') => one(vault, call, mount, name).await,
        ("oidc", part, _) if has_browsers(mount.kind) => browsers::answer(vault, call, mount, part).await,
        ("crls", ..) => Err(Refusal::bad("certificate revocation is configured on each node in Holdfast: set tls.client_crl")),
        _ => Err(Refusal::unsupported_path()),
    }
}

/// The roles of a mount.
fn names(vault: &Vault, mount: &Mount<'_>) -> Vec<String> {
    let kept = vault.shelf(&format!("{ROLES}/{}", to_holdfast(mount.path)));
    kept.into_iter().map(|(name, _)| name).filter(|name| !name.contains('/')).collect()
}

/// Whether the mount has a role that clients call `name`.
pub(super) fn has_role(vault: &Vault, mount: &Mount<'_>, name: &str) -> bool {
    role_names::has_role(vault, mount.path, &role_names::stored(vault, mount, name))
}

async fn one(vault: &Vault, call: &Call, mount: &Mount<'_>, name: &str) -> Result<Answer, Refusal> {
    let role = &Role { vault, call, mount, name: role_names::stored(vault, mount, name) };
    mount.check_own(vault, &role.identity())?;
    match role.call.verb {
        Verb::Read => {
            let said = role.said().await?.ok_or_else(Refusal::missing)?;
            let whole = role.call.with_body(said.clone());
            let mut shown = show_role(&whole)?;
            token_settings::show_limits(&mut shown, &role.vault.shelved(ROLES, &role.kept_at()).unwrap_or_default());
            let is_older = |(old, name): &(&str, &str)| said.contains_key(*old) && !said.contains_key(*name);
            show_as_older(&mut shown, OLD_NAMES.into_iter().filter(is_older));
            let own =
                if mount.kind == "cert" { certificates::shown(name, said) } else { responses::shown_role(mount.kind, said) };
            for (name, value) in own {
                shown[name] = value;
            }
            Ok(Answer::data(shown))
        }
        Verb::Write => {
            let is_new = !role_names::has_role(vault, mount.path, &role.name);
            match write(role, name).await {
                // The other built-in mount took the name at the same moment.
                Err(refusal) if is_new && (refusal.is_mismatch || role_names::is_taken(vault, mount, &role.name)) => {
                    write(&Role { vault, call, mount, name: mount.hashed(name) }, name).await
                }
                written => written,
            }
        }
        Verb::Delete => {
            only_without_namespace(role.call)?;
            role.shut_out().await?;
            role.vault.unshelve(role.call, ROLES, &role.kept_at()).await?;
            Ok(Answer::Nothing)
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// What was written of a role, without the policies that it does not give. The policy `default` stays: everybody has it in Vault.
fn only_given(call: &Call, mut said: Map<String, Value>, given: &[PolicyName]) -> Result<Map<String, Value>, Refusal> {
    let is_given = |name: &String| name == DEFAULT || given.iter().any(|policy| policy.as_str() == name);
    for field in POLICIES {
        let named = call.with_body(said.clone()).texts(field)?.unwrap_or_default();
        if !named.iter().all(is_given) {
            said.insert(field.to_owned(), named.into_iter().filter(is_given).collect::<Vec<_>>().into());
        }
    }
    Ok(said)
}

/// What was written of a role, with the policies and networks that it gives.
fn as_given(call: &Call, said: Map<String, Value>, given: &Grants) -> Result<Map<String, Value>, Refusal> {
    let mut said = only_given(call, said, &given.policies)?;
    let whole = call.with_body(said.clone());
    let field = POLICIES.into_iter().find(|field| whole.field(field).is_some()).unwrap_or(POLICIES[0]);
    let mut named = whole.texts(field)?.unwrap_or_default();
    let mut missing: Vec<String> = given.policies.iter().map(ToString::to_string).collect();
    missing.retain(|policy| !named.contains(policy));
    // A role for which no policy is named gives the policy `default`.
    let is_usual = named.is_empty() && missing.iter().all(|policy| policy == DEFAULT);
    if !missing.is_empty() && !is_usual {
        named.extend(missing);
        said.insert(field.to_owned(), named.into());
    }
    let networks = named_networks(&whole).ok().and_then(|named| convert::networks(&named.unwrap_or_default()).ok());
    let in_force = given.networks.iter().copied().collect::<BTreeSet<_>>();
    if networks.is_none_or(|networks| networks.into_iter().collect::<BTreeSet<_>>() != in_force) {
        said.retain(|name, _| !NETWORKS.contains(&name.as_str()));
        let networks: Vec<String> = given.networks.iter().map(ToString::to_string).collect();
        said.insert(NETWORKS[0].to_owned(), networks.into());
    }
    Ok(said)
}

/// The settings `before`, with those that a request changes or adds. A request that has a setting by one of its names replaces it under both.
fn added(call: &Call, before: Option<Map<String, Value>>) -> Map<String, Value> {
    let mut said = before.unwrap_or_default();
    let is_new = |name: &str| call.body.get(name).is_some_and(|value| !value.is_null());
    for (old, name) in OLD_NAMES.into_iter().chain([("bound_cidrs", "token_bound_cidrs")]) {
        if is_new(old) || is_new(name) {
            said.retain(|known, _| known != old && known != name);
        }
    }
    let news = call.body.iter().filter(|(_, value)| !value.is_null());
    said.extend(news.map(|(name, value)| (name.clone(), value.clone())));
    said
}

/// `name` is the name in the request.
async fn write(role: &Role<'_>, name: &str) -> Result<Answer, Refusal> {
    let Role { vault, call, .. } = *role;
    only_without_namespace(call)?;
    vault.check_may(call, "identities", "", &role.identity()).await?;
    let call = &schema::role(role.mount.kind, call).map_err(Refusal::recorded)?;
    let about = said_of(vault, call, MOUNTS, role.mount.path).await?.map(|about| call.with_body(about));
    let kept = role.said().await?.unwrap_or_default();
    let before = role.confirmed(kept.clone())?;
    let is_cut = added(call, Some(before.clone())) != added(call, Some(kept));
    let is_other = role.is_other(about.as_slice(), &call.with_body(before.clone())).unwrap_or(true);
    // A role that was made by other means is not taken over. One that was changed by them has to be written whole.
    let says_whom = ["cert", "kubernetes"].contains(&role.mount.kind) || call.field("role_type").is_some();
    if is_other && !(says_whom && vault.shelved(ROLES, &role.kept_at()).is_some()) {
        let name = role.identity();
        let why = format!(
            "{name:?} already exists and was created or changed outside the Vault API: delete it first, or choose another name"
        );
        return Err(Refusal::bad(why).recorded());
    }
    let said = added(call, Some(before).filter(|_| !is_other));
    let whole = call.with_body(said.clone());
    check(role, about.as_ref(), &whole)?;
    if whole.number("token_num_uses")?.is_some_and(|uses| uses > 0) {
        vault.check_level(ACL_LEVEL, "this auth method supports token_num_uses").await?;
    }
    let mut limits = token_settings::of_role(&whole).map_err(Refusal::recorded)?;
    if has_browsers(role.mount.kind) {
        schema::warn_of_jwt_role(call, &whole).map_err(Refusal::recorded)?;
    }
    if ["token_period", "period", "token_max_ttl", "max_ttl"].iter().any(|name| whole.span_ms(name).is_ok_and(|ms| ms > Some(0)))
    {
        limits.insert(AuthMount::RENEWABLE.to_owned(), mark(true));
    }
    let named_by = whole.text(if role.mount.kind == "kubernetes" { "alias_name_source" } else { "user_claim" })?;
    let named_by = named_by.unwrap_or_default();
    let warning = match role.mount.kind {
        "cert" => certificates::warning(vault, &whole),
        "kubernetes" => kubernetes::warning(about.as_ref(), &whole),
        _ => naming::warning(&named_by).filter(|_| naming::has_aliases(vault, role.mount)),
    };
    let wanted = role.wanted(&whole).await?;
    let proof = role.proof(&said, &wanted).unwrap_or_default();
    let mut about = entry([("kind", role.mount.kind.to_owned()), (naming::NAMED_BY, named_by), (PROOF, proof)]);
    about.extend(limits);
    about.extend(is_hashed(&role.name).then(|| (NAME.to_owned(), name.to_owned())));
    let is_new = !role_names::has_role(vault, role.mount.path, &role.name);
    // The role is kept before it is in force: nobody is let in by a role that is not listed.
    vault.shelve(call, ROLES, &role.kept_at(), about, &Value::Object(said).to_string()).await?;
    if is_new && role_names::is_taken(vault, role.mount, &role.name) {
        vault.unshelve(call, ROLES, &role.kept_at()).await?;
        return Err(Refusal::mismatched());
    }
    let warning = warning.into_iter().chain(role.put(&whole, wanted).await?);
    let cut = "policies or networks that were set for this role earlier are not applied, because they never took effect: set them \
         again";
    let cut = (is_cut && !is_other).then(|| cut.to_owned());
    let warnings: Vec<String> = warning.chain(cut).collect();
    if warnings.is_empty() { written(call) } else { Ok(Answer::done(warnings)) }
}

/// What can be found wrong before anything is changed.
fn check(role: &Role<'_>, mount: Option<&Call>, said: &Call) -> Result<(), Refusal> {
    let grants = grants_of_role(said)?;
    let checked = match role.mount.kind {
        "cert" => certificates::role(role.vault, role.identity(), said, grants).map(drop),
        kind => issuers::issuer(kind, role.identity(), mount, said, grants).map(drop),
    };
    checked.map_err(Refusal::recorded)
}

/// What clients have said of a role ([`ROLES`]) or of a mount ([`MOUNTS`]), as one request with all of it.
async fn said_of(vault: &Vault, call: &Call, kind: &str, name: &str) -> Result<Option<Map<String, Value>>, Refusal> {
    let text = vault.shelved_text(call, kind, name).await?;
    Ok(text.and_then(|text| serde_json::from_str(&text).ok()))
}

async fn set_mount(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Answer, Refusal> {
    only_without_namespace(call)?;
    vault.check_may(call, "identities", "", mount.path).await?;
    let call = &schema::mount(mount.kind, call).map_err(Refusal::recorded)?;
    let has_before = mount.kind == "cert" || !names(vault, mount).is_empty();
    let before = if has_before { said_of(vault, call, MOUNTS, mount.path).await? } else { None };
    let said = match mount.kind {
        "cert" => added(call, before.clone()),
        // As in Vault, all of it is said anew.
        kind => config_validation::checked(vault, kind, call).await.map_err(Refusal::recorded)?,
    };
    // Some roles may have the new settings already, if an earlier request ended halfway.
    let settings: Vec<Call> = before.into_iter().chain([said.clone()]).map(|about| call.with_body(about)).collect();
    let whole = call.with_body(said.clone());
    let usual = whole.text("default_role").map_err(Refusal::recorded)?;
    let source = issuers::source(mount.kind, &whole).map_err(Refusal::recorded)?;
    let about = entry([("default_role", usual.unwrap_or_default()), (Issuer::SOURCE, source.unwrap_or_default())]);
    let is_first = vault.shelved(MOUNTS, mount.path).is_none();
    if has_browsers(mount.kind) {
        browsers::keep_secret(vault, call, mount).await?;
    }
    if mount.kind == "kubernetes" {
        kubernetes::check_ca(call)?;
        kubernetes::store_reviewer(vault, call, mount).await?;
    }
    vault.shelve(call, MOUNTS, mount.path, about, &Value::Object(said).to_string()).await?;
    if mount.kind == "cert" {
        return Ok(Answer::Nothing);
    }
    let mut warnings = Vec::new();
    for name in names(vault, mount) {
        warnings.extend(put_again(&Role { vault, call, mount, name }, &settings, is_first).await?);
    }
    Ok(Answer::done(warnings))
}

/// Puts a role in force under the new settings of its mount. Returns a warning where nobody can log in by the role then, or where it
/// was not changed.
///
/// The role may have been put under each of `settings`: the old ones and the new ones. `is_first` says that the mount had none before.
async fn put_again(role: &Role<'_>, settings: &[Call], is_first: bool) -> Result<Option<String>, Refusal> {
    let kept = role.said().await?.unwrap_or_default();
    let is_own = role.is_word_of_caller(&kept);
    let said = role.call.with_body(role.confirmed(kept)?);
    // If the new settings refuse what was said, `put` refuses it below, too, and the role ends.
    if role.is_other(settings, &said).unwrap_or(false) {
        let name = &role.name;
        return Ok(Some(format!("role {name:?} was created or changed outside the Vault API, and was left unchanged")));
    }
    // Some settings let nobody in by it: its people may come with a browser, and this cluster may be no client of their issuer.
    let lets_in = |mount: Option<&Call>| {
        let issuer = issuers::issuer(role.mount.kind, role.identity(), mount, &said, v1::Grants::default());
        !matches!(issuer, Ok(None))
    };
    let is_out = role.given().is_none() && lets_in(settings.last());
    let is_first = is_first || !lets_in(settings.first());
    let why = if is_out && !is_first {
        "it already allowed no logins before".to_owned()
    } else if is_out && !is_own {
        "it was written by someone else or by an earlier release, and its author's permission to grant it has not been checked"
            .to_owned()
    } else {
        let put = async { role.put(&said, role.wanted(&said).await?).await };
        match put.await {
            Ok(warning) => return Ok(warning),
            // It was kept by a release that took what this one refuses.
            Err(refusal) if refusal.is_own => {
                role.shut_out().await?;
                refusal.errors.join("; ")
            }
            Err(refusal) => return Err(refusal),
        }
    };
    Ok(Some(format!("role {:?} allows no logins until it is written again: {why}", role.name)))
}

/// Takes a mount away with all its roles.
pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    if mount.kind == LDAP {
        return directories::remove_all(vault, call, mount).await;
    }
    for name in names(vault, mount) {
        let role = Role { vault, call, mount, name };
        role.shut_out().await?;
        vault.unshelve(call, ROLES, &role.kept_at()).await?;
    }
    secrets::destroy(vault, call, mount).await?;
    if vault.shelved(MOUNTS, mount.path).is_none() {
        return Ok(());
    }
    vault.unshelve(call, MOUNTS, mount.path).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[tokio::test]
    async fn policies_that_a_role_does_not_give_are_not_taken_for_said() {
        let (call, app) = (Call::writing(json!({})).await, [PolicyName::parse("app").unwrap()]);
        for (said, left) in [
            (json!({ "token_policies": "app,default", "ttl": "1h" }), json!({ "token_policies": "app,default", "ttl": "1h" })),
            (json!({ "token_policies": ["app", "admin"] }), json!({ "token_policies": ["app"] })),
            (json!({ "policies": "root" }), json!({ "policies": [] })),
        ] {
            let said = said.as_object().unwrap().clone();
            assert_eq!(Value::Object(only_given(&call, said, &app).unwrap()), left);
        }
    }

    #[tokio::test]
    async fn a_text_takes_no_policy_and_no_network_from_a_role() {
        let call = Call::writing(json!({})).await;
        let policies = ["staff", "no-payroll"].map(|name| PolicyName::parse(name).unwrap()).to_vec();
        let given = Grants { policies, networks: vec!["10.0.0.0/8".parse().unwrap()], ..Default::default() };
        let whole = json!({ "token_policies": ["staff", "no-payroll"], "token_bound_cidrs": ["10.0.0.0/8"] });
        let older = json!({ "policies": "no-payroll,staff", "bound_cidrs": "10.0.0.0/8" });
        for (said, left) in [
            (json!({ "token_policies": "staff", "token_bound_cidrs": "" }), whole.clone()),
            (json!({}), whole),
            (older.clone(), older),
        ] {
            let said = said.as_object().unwrap().clone();
            assert_eq!(Value::Object(as_given(&call, said, &given).unwrap()), left);
        }
    }

    #[tokio::test]
    async fn a_setting_is_replaced_by_each_of_its_names() {
        let call = Call::writing(json!({ "policies": "a", "token_max_ttl": null })).await;
        let before = json!({ "token_policies": "a,b", "max_ttl": "1h" }).as_object().cloned();
        assert_eq!(Value::Object(added(&call, before)), json!({ "policies": "a", "max_ttl": "1h" }));
    }
}
