//! Logins of those who are known elsewhere: by a signed token (`jwt`, `kubernetes`), in a browser (`oidc`), by a client certificate (`cert`), by a
//! password that a directory knows (`ldap`), or by a request signed with AWS credentials (`aws`).
//!
//! A role is an issuer or a certificate role of Holdfast. What a client says of roles and mounts is kept beside that, and comes back as it was.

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

pub(super) use alias_names::{principals_of, warning_for_alias};
pub(super) use ldap::principal_of;

use super::grants::{grants_of_role, show_as_older, show_role, written};
use super::{AWS, LDAP, Mount, NAME, await_policies, has_browsers, only_without_namespace, role_updates, token_settings};
use crate::vault::call::{Call, Verb};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Answer, Refusal, done_or};
use crate::vault::settings_store::{entry, mark};
use crate::vault::{Vault, client};
use authorship::PROOF;
use mount_config::set_mount;
use node_domain::identity::{Grants, NONCE};
use node_domain::ids::IdentityName;
use node_domain::mount_names::is_hashed;
use node_domain::operation::{ACL_LEVEL, Operation};
use node_domain::state::AuthMount;
use node_services::api::identity;
use proto::v1;
use role_settings::{OLD_NAMES, added, as_given, only_given};
use serde_json::{Map, Value};
use tonic::Code;

/// The kinds of entries that keep what clients say of roles and of mounts.
pub(super) const ROLES: &str = "roles-elsewhere";
const MOUNTS: &str = "logins-elsewhere";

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
            LDAP => format!("{}{}", ldap::start(self.vault, self.mount), self.name),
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
        if !self.omits_default(said, &grants) {
            await_policies(self.vault, self.call, &mut grants.policies).await?;
        }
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
        let update = self.vault.door.issuer_update(parsed, &issuer.groups_claim);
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
        return ldap::answer(vault, call, mount, rest).await;
    }
    if mount.kind == AWS {
        return aws::answer(vault, call, mount, rest).await;
    }
    let (area, name) = rest.split_once('/').unwrap_or((rest, ""));
    let of_roles = if mount.kind == "cert" { "certs" } else { "role" };
    match (area, name.trim_end_matches('/'), call.verb) {
        ("login", "", Verb::Write) => login::log_in(vault, call, mount).await,
        ("config", "", Verb::Read) => read_config(vault, call, mount).await,
        ("config", "", Verb::Write) => set_mount(vault, call, mount).await,
        (area, "", Verb::List) if area == of_roles => list_roles(vault, call, mount).await,
        (area, name, _) if area == of_roles && !name.is_empty() && !name.contains('/') => one(vault, call, mount, name).await,
        ("oidc", part, _) if has_browsers(mount.kind) => oidc::answer(vault, call, mount, part).await,
        ("crls", ..) => Err(Refusal::bad("certificate revocation is configured on each node in Holdfast: set tls.client_crl")),
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn read_config(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Answer, Refusal> {
    let said = said_of(vault, call, MOUNTS, mount.path).await?.ok_or_else(Refusal::missing)?;
    Ok(Answer::data(responses::shown(mount.kind, said)))
}

async fn list_roles(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Answer, Refusal> {
    client!(call.asker(), issuers_client::IssuersClient).list(v1::ListIssuersRequest {}).await?;
    Answer::keys(names(vault, mount).iter().map(|name| mount.written_name(vault, name)).collect())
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
            let mut said = role.said().await?.ok_or_else(Refusal::missing)?;
            // A client that writes back what it has read must neither drop a granted policy nor bring back an expired one.
            if let Some(given) = role.given() {
                said = as_given(call, said, &given)?;
            }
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
    let says_whom = ["cert", "kubernetes", AWS].contains(&role.mount.kind) || call.field("role_type").is_some();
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
        vault.check_level(ACL_LEVEL, "this auth method supports token_num_uses")?;
    }
    let mut limits = token_settings::of_role(&whole).map_err(Refusal::recorded)?;
    if has_browsers(role.mount.kind) {
        schema::warn_of_jwt_role(call, &whole).map_err(Refusal::recorded)?;
    }
    limits.insert(AuthMount::RENEWABLE.to_owned(), mark(true));
    let named_by = whole.text(if role.mount.kind == "kubernetes" { "alias_name_source" } else { "user_claim" })?;
    let named_by = named_by.unwrap_or_default();
    let warning = match role.mount.kind {
        "cert" => certificates::warning(vault, &whole),
        AWS => aws::warning(about.as_ref(), &whole),
        "kubernetes" => kubernetes::warning(about.as_ref(), &whole),
        _ => alias_names::warning(&named_by).filter(|_| alias_names::has_aliases(vault, role.mount)),
    };
    let wanted = role.wanted(&whole).await?;
    if has_browsers(role.mount.kind) {
        limits.extend(second_factor::of_role(vault, call, &said, &wanted.policies)?);
    }
    let proof = role.proof(&said, &wanted).unwrap_or_default();
    let mut about = entry([("kind", role.mount.kind.to_owned()), (alias_names::NAMED_BY, named_by), (PROOF, proof)]);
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
    let cut = "the role keeps its current policies and networks; those that were written here earlier never took effect, or have \
         been changed since";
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

/// Takes a mount away with all its roles.
pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    if mount.kind == LDAP {
        return ldap::remove_all(vault, call, mount).await;
    }
    for name in names(vault, mount) {
        let role = Role { vault, call, mount, name };
        role.shut_out().await?;
        vault.unshelve(call, ROLES, &role.kept_at()).await?;
    }
    credentials::destroy(vault, call, mount).await?;
    if vault.shelved(MOUNTS, mount.path).is_none() {
        return Ok(());
    }
    vault.unshelve(call, MOUNTS, mount.path).await
}
