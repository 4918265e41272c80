//! `auth/ldap/`: the LDAP auth method, with its user and group mappings.
//!
//! Each mapping is a role, which is a Holdfast issuer as in other mounts. The role `people` applies to all users. A login
//! combines all roles that match the user (`node_domain::identity::LdapLogin`).

mod config;

use super::{MOUNTS, PROOF, ROLES, Role, credentials, second_factor};
use crate::vault::auth::grants::parse_policies;
use crate::vault::auth::{Mount, auth_reply, login_error, require_root_namespace, role_updates};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::settings_store::entry;
use crate::vault::{Vault, client};
use node_domain::identity::{GROUPS, IdentityCommand, Issuer, IssuerKeys, NO_AUDIENCE, PERSON, RoleUpdate, jwt_principal};
use node_domain::ids::{IdentityName, PrincipalName, Stamp};
use node_domain::limits::CUSTOM_VALUE_BYTES_MAX;
use node_domain::mount_names::{name_prefix, short_prefix};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection};
use node_services::api::identity::{LdapRequest, LoginService, parse_grants};
use node_services::authn::ldap::{ALL_USERS_ROLE, CASE_SENSITIVE, LOCAL_GROUPS, normalize_name, role_name};
use proto::v1;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use tonic::Code;
use zeroize::Zeroizing;

/// Key in a mapping's entry: the user or group name.
const NAME: &str = "name";
/// Marks a mapping that was written by a caller who has the `root` policy.
const BY_ROOT: &str = "by_root";
/// The error for every rejected login. Clients match on this text.
const BIND_FAILED: &str = "ldap operation failed: failed to bind as user";
/// The error for a login without a password. Clients match on this text.
const NO_PASSWORD: &str = "password cannot be of zero length when passwordless binds are being denied";

/// An LDAP mount, and the request to it.
struct LdapMount<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount<'a>,
}

/// The policies and local groups of a user or group mapping, sorted.
struct Mapping {
    policies: BTreeSet<String>,
    groups: BTreeSet<String>,
}

pub(super) async fn route(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Reply, Refusal> {
    let ldap = LdapMount { vault, call, mount };
    let (kind, name) = rest.split_once('/').unwrap_or((rest, ""));
    match (kind, name, call.verb) {
        ("login", name, Verb::Write) if !name.is_empty() => ldap.log_in(name).await,
        ("config", "", Verb::Read) => config::read(&ldap).await,
        ("config", "", Verb::Write) => config::write(&ldap).await,
        ("groups" | "users", "", Verb::List) => {
            client!(call.requester(), issuers_client::IssuersClient).list(v1::ListIssuersRequest {}).await?;
            Reply::keys(ldap.list_mappings(kind).into_iter().map(|(_, name, _)| name).collect())
        }
        ("groups" | "users", name, verb) if !name.is_empty() => {
            let name = normalize_name(name, ldap.is_case_sensitive());
            match verb {
                Verb::Read => ldap.read(kind, &name).await,
                Verb::Write => ldap.write(kind, &name).await,
                Verb::Delete => ldap.delete(kind, &name).await,
                _ => Err(Refusal::unsupported_path()),
            }
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

impl LdapMount<'_> {
    fn role_prefix(&self) -> String {
        role_prefix(self.vault, self.mount)
    }

    fn keys(&self) -> IssuerKeys {
        IssuerKeys::for_ldap(self.mount.path)
    }

    /// Returns the mount's active roles, including those without stored settings.
    fn active_roles(&self) -> Vec<IdentityName> {
        let view = self.vault.services.view();
        let keys = self.keys();
        view.state.identity().issuers().filter(|role| role.keys == keys).map(|role| role.name.clone()).collect()
    }

    fn is_case_sensitive(&self) -> bool {
        self.vault.entry(MOUNTS, self.mount.path).is_some_and(|attrs| attrs.contains_key(CASE_SENSITIVE))
    }

    /// Returns the role name and the storage key of a mapping. `kind` is `users` or `groups`.
    fn role_and_key(&self, kind: &str, name: &str) -> Result<(IdentityName, String), Refusal> {
        let prefix = format!("{}{kind}.", self.role_prefix());
        let role = role_name(&prefix, name);
        let role =
            role.ok_or_else(|| Refusal::invalid("the path of this mount is too long for such a name: use a shorter path"))?;
        let key = format!("{}/{kind}/{}", self.mount.path, &role.as_str()[prefix.len()..]);
        Ok((role, key))
    }

    /// Lists the user or group mappings: the storage key, the name, and the local groups in the form `,a,b,`.
    fn list_mappings(&self, kind: &str) -> Vec<(String, String, String)> {
        let folder = format!("{}/{kind}", self.mount.path);
        let stored = self.vault.entries(&format!("{ROLES}/{}", to_holdfast(&folder))).into_iter();
        let mappings = stored.map(|(leaf, mut attrs)| {
            let groups = format!(",{},", attrs.remove(LOCAL_GROUPS).unwrap_or_default());
            (format!("{folder}/{leaf}"), attrs.remove(NAME).unwrap_or(leaf), groups)
        });
        mappings.collect()
    }

    /// Returns the [`Role`] that accesses the mapping stored under `key`.
    fn stored_role(&self, key: &str) -> Role<'_> {
        let name = key[self.mount.path.len() + 1..].to_owned();
        Role { vault: self.vault, call: self.call, mount: self.mount, name }
    }

    fn parse_mapping(&self, body: Map<String, Value>) -> Result<Mapping, Refusal> {
        let mapping = self.call.with_body(body);
        let [policies, groups] = ["policies", "groups"].map(|name| mapping.texts(name));
        Ok(Mapping {
            policies: policies?.unwrap_or_default().into_iter().collect(),
            groups: groups?.unwrap_or_default().into_iter().collect(),
        })
    }

    async fn read(&self, kind: &str, name: &str) -> Result<Reply, Refusal> {
        let (_, key) = self.role_and_key(kind, name)?;
        let mapping = self.parse_mapping(self.stored_role(&key).load().await?.ok_or_else(Refusal::not_found)?)?;
        let mut data = json!({ "policies": mapping.policies });
        if kind == "users" {
            data["groups"] = mapping.groups.into_iter().collect::<Vec<_>>().join(",").into();
        }
        Ok(Reply::data(data))
    }

    async fn write(&self, kind: &str, name: &str) -> Result<Reply, Refusal> {
        require_root_namespace(self.call)?;
        let (role, key) = self.role_and_key(kind, name)?;
        self.vault.authorize(self.call, "identities", "", role.as_str()).await?;
        let policies = parse_policies(self.call, &["policies"])?.unwrap_or_default();
        let groups = if kind == "users" { self.call.texts("groups")?.unwrap_or_default() } else { Vec::new() };
        let case_sensitive = self.is_case_sensitive();
        let groups = groups.iter().map(|group| normalize_name(group, case_sensitive)).filter(|group| !group.is_empty());
        let mapping =
            Mapping { policies: policies.into_iter().filter(|name| !name.is_empty()).collect(), groups: groups.collect() };
        let local_groups = mapping.groups.iter().cloned().collect::<Vec<_>>().join(",");
        if local_groups.len() > CUSTOM_VALUE_BYTES_MAX {
            return Err(Refusal::invalid(
                "too many groups are assigned to this user here: assign the others in the LDAP directory",
            )
            .recorded());
        }
        for policy in &mapping.policies {
            self.vault.ensure_policy(self.call, policy).await?;
        }
        let before = self.active_policies(&role);
        let granted = self.grants_for(&mapping)?;
        let stored = self.stored_role(&key);
        let mut body =
            Map::from_iter([("policies".to_owned(), json!(mapping.policies)), ("groups".to_owned(), json!(mapping.groups))]);
        if stored.is_caller_root() {
            body.insert(BY_ROOT.to_owned(), Value::Bool(true));
        }
        let proof = stored.proof(&body, &granted).unwrap_or_default();
        let attrs = entry([
            ("kind", self.mount.kind.word().to_owned()),
            (NAME, name.to_owned()),
            (LOCAL_GROUPS, local_groups),
            (PROOF, proof),
        ]);
        // Store the mapping before activating it, so that no unlisted role grants anything.
        self.vault.put_entry(self.call, ROLES, &key, attrs, &Value::Object(body).to_string()).await?;
        self.activate(kind, name, role, &granted).await?;
        second_factor::warn_if_needed(self.vault, self.call, &granted.policies, second_factor::LDAP_REASON);
        Ok(Reply::done(if kind == "groups" { self.refresh_members(name, &before).await? } else { Vec::new() }))
    }

    /// Returns the policies that a role of this mount grants, or none if it is inactive.
    fn active_policies(&self, role: &IdentityName) -> Vec<String> {
        let view = self.vault.services.view();
        let keys = self.keys();
        let role = view.state.identity().issuer(role).filter(|role| role.keys == keys);
        role.into_iter().flat_map(|role| &role.grants.policies).map(ToString::to_string).collect()
    }

    /// Returns a mapping's grants. A user's own role includes the policies of their local groups, so that adding a user to a
    /// group requires permission to grant its policies.
    fn grants_for(&self, mapping: &Mapping) -> Result<v1::Grants, Refusal> {
        let mut policies = mapping.policies.clone();
        for group in &mapping.groups {
            policies.extend(self.active_policies(&self.role_and_key("groups", group)?.0));
        }
        let ttl_ms = LEASE_SECONDS * 1000;
        Ok(v1::Grants { policies: policies.into_iter().collect(), ttl_ms, ttl_ms_max: ttl_ms, ..Default::default() })
    }

    /// Activates a mapping's role, or deactivates it if it grants no policies.
    async fn activate(&self, kind: &str, name: &str, role: IdentityName, granted: &v1::Grants) -> Result<(), Refusal> {
        if granted.policies.is_empty() {
            return self.deactivate(&role).await;
        }
        let claim = if kind == "users" { PERSON } else { GROUPS };
        self.put_issuer(role, String::new(), Some((claim, name)), granted).await
    }

    /// Updates the roles of a group's local members after its policies have changed from `before`. Returns a warning for each
    /// member who could not be updated.
    async fn refresh_members(&self, group: &str, before: &[String]) -> Result<Vec<String>, Refusal> {
        let mut warnings = Vec::new();
        let needle = format!(",{group},");
        for (key, name, _) in self.list_mappings("users").into_iter().filter(|(_, _, groups)| groups.contains(&needle)) {
            let (role, expected_key) = self.role_and_key("users", &name)?;
            let stored = self.stored_role(&key);
            let Some(body) = stored.load().await? else { continue };
            let granted = if expected_key == key { self.member_grants(&role, &stored, body, group, before)? } else { None };
            let result = match granted {
                Some(granted) => self.activate("users", &name, role, &granted).await,
                None => Err(Refusal::invalid("the last writer of this user may not have had permission to grant that")),
            };
            if let Err(refusal) = result {
                let why = refusal.errors.join("; ");
                warnings.push(format!("{name:?} keeps the group's previous policies until the user is written again: {why}"));
            }
        }
        Ok(warnings)
    }

    /// Returns a member's grants after the policies of `group` have changed from `before`, or `None` if the membership may not
    /// have been authorized.
    ///
    /// Refused writes are stored too, so the mapping needs its author's proof. The author may also have named groups that granted
    /// nothing, or did not exist, at the time. So the user must already hold the group's previous policies, unless the author was
    /// root.
    fn member_grants(
        &self,
        role: &IdentityName,
        stored: &Role<'_>,
        body: Map<String, Value>,
        group: &str,
        before: &[String],
    ) -> Result<Option<v1::Grants>, Refusal> {
        let held = self.active_policies(role);
        // A user without policies may have been deactivated through another API.
        let is_by_root = body.contains_key(BY_ROOT) && (!held.is_empty() || stored.has_caller_proof(&body));
        let is_member = is_by_root || (!before.is_empty() && before.iter().all(|policy| held.contains(policy)));
        if !is_member || !stored.has_author_proof(&body) {
            return Ok(None);
        }
        let current = self.active_policies(&self.role_and_key("groups", group)?.0);
        let mut granted = self.grants_for(&self.parse_mapping(body)?)?;
        // From the user's other groups, keep only policies that the user already holds, unless root wrote the mapping.
        granted.policies.retain(|policy| is_by_root || held.contains(policy) || current.contains(policy));
        Ok(Some(granted))
    }

    async fn delete(&self, kind: &str, name: &str) -> Result<Reply, Refusal> {
        require_root_namespace(self.call)?;
        let (role, key) = self.role_and_key(kind, name)?;
        let before = self.active_policies(&role);
        self.deactivate(&role).await?;
        self.vault.delete_entry(self.call, ROLES, &key).await?;
        Ok(Reply::done(if kind == "groups" { self.refresh_members(name, &before).await? } else { Vec::new() }))
    }

    /// Writes a role's issuer. `claim` selects a user or group; `None` matches all users.
    async fn put_issuer(
        &self,
        name: IdentityName,
        url: String,
        claim: Option<(&str, &str)>,
        granted: &v1::Grants,
    ) -> Result<(), Refusal> {
        let update = self.build_issuer(name.clone(), url, claim, granted)?.map(RoleUpdate::Issuer);
        role_updates::submit(self.vault, self.call, Operation::IssuerPut, name.as_str(), update).await
    }

    /// Refuses a caller who may not grant this to all users, before anything that logins use is stored.
    async fn check_may_grant(&self, name: IdentityName, url: String, granted: &v1::Grants) -> Result<(), Refusal> {
        let request = self.vault.direct_call(self.call, &self.call.token, v1::IssuerRequest { name: name.to_string() });
        let (caller, request) = self.vault.services.receive_change(request, Operation::IssuerPut);
        let issuer = self.build_issuer(name, url, None, granted)?;
        let command = issuer.map(|issuer| Command::Identity(Box::new(IdentityCommand::PutIssuer(Box::new(issuer)))));
        // Other denials may depend on settings that are still to be stored.
        let is_denied = |command: &Command| {
            let predicted = self.vault.services.predict_rejection(&caller, command);
            predicted.and_then(|rejection| rejection.denied_access()).is_some_and(|access| access.capability == "grant")
        };
        if command.as_ref().map_or(true, is_denied) {
            // The leader makes the final decision, and records the refusal.
            self.vault.services.submit(&caller, &request, command).await?;
        }
        Ok(())
    }

    fn build_issuer(
        &self,
        name: IdentityName,
        url: String,
        claim: Option<(&str, &str)>,
        granted: &v1::Grants,
    ) -> Result<Result<Issuer, Rejection>, Refusal> {
        let keys = self.keys();
        let view = self.vault.services.view();
        if view.state.identity().issuer(&name).is_some_and(|existing| existing.keys != keys) {
            let why = format!("{name} already exists and was not created through the Vault API: delete it first");
            return Err(Refusal::invalid(why).recorded());
        }
        Ok(parse_grants(Some(granted)).map(|grants| Issuer {
            name,
            url: if url.is_empty() { self.mount.path.to_owned() } else { url },
            audience: NO_AUDIENCE.to_owned(),
            keys,
            bound_claims: claim.into_iter().map(|(claim, wanted)| (claim.to_owned(), wanted.to_owned())).collect(),
            grants,
            version: 0,
            updated: Stamp(0),
        }))
    }

    async fn deactivate(&self, role: &IdentityName) -> Result<(), Refusal> {
        let request = v1::IssuerRequest { name: role.to_string() };
        ignore_code(client!(self.call.requester(), issuers_client::IssuersClient).delete(request).await, Code::NotFound)
    }

    async fn log_in(&self, name: &str) -> Result<Reply, Refusal> {
        let vault = self.vault;
        let call = self.call;
        let mount = self.mount;
        if vault.entry(MOUNTS, mount.path).is_none() {
            return Err(Refusal::invalid("ldap backend not configured"));
        }
        // Some servers accept any bind with an empty password.
        let password = call.nonempty_text("password")?;
        let password = password.ok_or_else(|| Refusal::invalid(NO_PASSWORD))?;
        let request = LdapRequest {
            mount: mount.path.to_owned(),
            role_prefix: self.role_prefix(),
            settings: format!("{MOUNTS}/{}", to_holdfast(mount.path)),
            secret: credentials::secret_path(mount),
            users: format!("{ROLES}/{}/users", to_holdfast(mount.path)),
            name: name.to_owned(),
            password: Zeroizing::new(password),
        };
        let user = LoginService(vault.services.clone()).ldap(vault.direct_call(call, "", request)).await;
        let user = user.map_err(|refused| login_error(refused.into(), BIND_FAILED))?;
        call.requester().mark_logged_in();
        let token = user.login.details.unwrap_or_default();
        let mut reply = auth_reply(vault, &user.login.token, &token, json!({ "username": user.name }), call.now);
        if let Reply::Enveloped(envelope) = &mut reply
            && !user.has_groups
        {
            envelope.warnings.push("no LDAP groups found; only policies from locally-defined groups available".to_owned());
        }
        Ok(reply)
    }
}

/// Returns the prefix of the mount's role names. A long path is shortened, unless an earlier release has created roles with it.
pub(super) fn role_prefix(vault: &Vault, mount: &Mount<'_>) -> String {
    let full = name_prefix(mount.path);
    let short = short_prefix(mount.path);
    let view = vault.services.view();
    let keys = IssuerKeys::for_ldap(mount.path);
    let uses_full = full == short || view.state.identity().issuers_with_prefix(&full).any(|role| role.keys == keys);
    if uses_full { full } else { short }
}

/// Returns the principal of the user who logs in to the mount under this name.
pub(in crate::vault::auth) fn ldap_principal(vault: &Vault, mount: &Mount<'_>, name: &str) -> Option<PrincipalName> {
    let case_sensitive = vault.entry(MOUNTS, mount.path).is_some_and(|attrs| attrs.contains_key(CASE_SENSITIVE));
    let base_role = IdentityName::parse(&format!("{}{ALL_USERS_ROLE}", role_prefix(vault, mount))).ok()?;
    jwt_principal(&base_role, &normalize_name(name, case_sensitive)).ok()
}

/// Deletes a mount's roles, bind password and configuration, so that the next mount at this path does not inherit them.
pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    let ldap = LdapMount { vault, call, mount };
    for role in ldap.active_roles() {
        ldap.deactivate(&role).await?;
    }
    for kind in ["groups", "users"] {
        for (key, ..) in ldap.list_mappings(kind) {
            vault.delete_entry(call, ROLES, &key).await?;
        }
    }
    // The password is stored before the configuration, so it may exist without one.
    credentials::destroy(vault, call, mount).await?;
    if vault.entry(MOUNTS, mount.path).is_none() {
        return Ok(());
    }
    vault.delete_entry(call, ROLES, &format!("{}/{ALL_USERS_ROLE}", mount.path)).await?;
    vault.delete_entry(call, MOUNTS, mount.path).await
}
