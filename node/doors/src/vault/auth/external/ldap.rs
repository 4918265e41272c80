//! `auth/ldap/`: people whom a directory knows, and the groups that they are in there.
//!
//! What a group or a person gets is a role, which is an issuer of Holdfast as those of other mounts are. `people` is the role that all of them have.
//! At a login all roles count that are about somebody (`node_domain::identity::DirectoryLogin`).

mod config;

use super::{MOUNTS, PROOF, ROLES, Role, credentials, second_factor};
use crate::vault::auth::entities::link_entity;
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
use node_domain::operation::{LDAP_LEVEL, Operation};
use node_domain::{Command, Rejection};
use node_services::api::identity::{LdapRequest, LoginService, parse_grants};
use node_services::authn::ldap::{ALL_USERS_ROLE, CASE_SENSITIVE, LOCAL_GROUPS, normalize_name, role_name};
use proto::v1;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use tonic::Code;
use zeroize::Zeroizing;

/// Text in the entry of a group or a person: the name as it was written.
const NAME: &str = "name";
/// Says in what is kept of a group or a person that whoever wrote it could give everything.
const BY_ROOT: &str = "by_root";
/// What everybody is told whom the directory does not let in. Clients look for these words.
const BIND_FAILED: &str = "ldap operation failed: failed to bind as user";
/// The same, for whoever shows no password.
const NO_PASSWORD: &str = "password cannot be of zero length when passwordless binds are being denied";

/// A mount, and a request to it.
struct LdapMount<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount<'a>,
}

/// What is said of a group or a person, in the order of the alphabet.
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
    /// How the names of all roles of the mount begin.
    fn role_prefix(&self) -> String {
        role_prefix(self.vault, self.mount)
    }

    fn keys(&self) -> IssuerKeys {
        IssuerKeys::for_ldap(self.mount.path)
    }

    /// All roles of the mount that are in force, also those of which nothing is kept any more.
    fn active_roles(&self) -> Vec<IdentityName> {
        let (view, keys) = (self.vault.services.view(), self.keys());
        view.state.identity().issuers().filter(|role| role.keys == keys).map(|role| role.name.clone()).collect()
    }

    /// Refuses what a node of an earlier release would take part in: it reads no such login, and shows the password of `binddn` to whoever may read
    /// all secrets.
    fn check_level(&self) -> Result<(), Refusal> {
        self.vault.check_level(LDAP_LEVEL, "LDAP login is available")
    }

    fn is_case_sensitive(&self) -> bool {
        self.vault.entry(MOUNTS, self.mount.path).is_some_and(|attrs| attrs.contains_key(CASE_SENSITIVE))
    }

    /// The role about a group or a person, and where it is kept.
    fn role_and_key(&self, kind: &str, name: &str) -> Result<(IdentityName, String), Refusal> {
        let prefix = format!("{}{kind}.", self.role_prefix());
        let role = role_name(&prefix, name);
        let role =
            role.ok_or_else(|| Refusal::invalid("the path of this mount is too long for such a name: use a shorter path"))?;
        let key = format!("{}/{kind}/{}", self.mount.path, &role.as_str()[prefix.len()..]);
        Ok((role, key))
    }

    /// The groups or people that something is said of: where each is kept, its name, and the groups that somebody has here, with commas around each.
    fn list_mappings(&self, kind: &str) -> Vec<(String, String, String)> {
        let folder = format!("{}/{kind}", self.mount.path);
        let stored = self.vault.entries(&format!("{ROLES}/{}", to_holdfast(&folder))).into_iter();
        let mappings = stored.map(|(leaf, mut attrs)| {
            let groups = format!(",{},", attrs.remove(LOCAL_GROUPS).unwrap_or_default());
            (format!("{folder}/{leaf}"), attrs.remove(NAME).unwrap_or(leaf), groups)
        });
        mappings.collect()
    }

    /// What is kept of a group or a person, as of a role of another mount.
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
        self.check_level()?;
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
        let (before, granted, stored) = (self.active_policies(&role), self.grants_for(&mapping)?, self.stored_role(&key));
        let mut body =
            Map::from_iter([("policies".to_owned(), json!(mapping.policies)), ("groups".to_owned(), json!(mapping.groups))]);
        if stored.is_caller_root() {
            body.insert(BY_ROOT.to_owned(), Value::Bool(true));
        }
        let proof = stored.proof(&body, &granted).unwrap_or_default();
        let attrs =
            entry([("kind", self.mount.kind.to_owned()), (NAME, name.to_owned()), (LOCAL_GROUPS, local_groups), (PROOF, proof)]);
        // It is kept before it is in force: nobody gets anything by a role that is not listed.
        self.vault.put_entry(self.call, ROLES, &key, attrs, &Value::Object(body).to_string()).await?;
        self.activate(kind, name, role, &granted).await?;
        second_factor::warn_if_needed(self.vault, self.call, &granted.policies, second_factor::LDAP_REASON);
        Ok(Reply::done(if kind == "groups" { self.refresh_members(name, &before).await? } else { Vec::new() }))
    }

    /// The policies that a role of this mount gives; none where it is not in force.
    fn active_policies(&self, role: &IdentityName) -> Vec<String> {
        let (view, keys) = (self.vault.services.view(), self.keys());
        let role = view.state.identity().issuer(role).filter(|role| role.keys == keys);
        role.into_iter().flat_map(|role| &role.grants.policies).map(ToString::to_string).collect()
    }

    /// What a role gives. Whoever has groups here gets their policies by his own role: so nobody is put into a group by somebody who could not give
    /// him what it gives.
    fn grants_for(&self, mapping: &Mapping) -> Result<v1::Grants, Refusal> {
        let mut policies = mapping.policies.clone();
        for group in &mapping.groups {
            policies.extend(self.active_policies(&self.role_and_key("groups", group)?.0));
        }
        let ttl_ms = LEASE_SECONDS * 1000;
        Ok(v1::Grants { policies: policies.into_iter().collect(), ttl_ms, ttl_ms_max: ttl_ms, ..Default::default() })
    }

    /// Puts a role in force.
    async fn activate(&self, kind: &str, name: &str, role: IdentityName, granted: &v1::Grants) -> Result<(), Refusal> {
        if granted.policies.is_empty() {
            return self.deactivate(&role).await;
        }
        let claim = if kind == "users" { PERSON } else { GROUPS };
        self.put_issuer(role, String::new(), Some((claim, name)), granted).await
    }

    /// Gives people who have this group here what it gives now, and not what it gave `before`. The answer is a warning for each whose role cannot be
    /// written.
    async fn refresh_members(&self, group: &str, before: &[String]) -> Result<Vec<String>, Refusal> {
        let (mut warnings, needle) = (Vec::new(), format!(",{group},"));
        for (key, name, _) in self.list_mappings("users").into_iter().filter(|(_, _, groups)| groups.contains(&needle)) {
            let ((role, expected_key), stored) = (self.role_and_key("users", &name)?, self.stored_role(&key));
            let Some(body) = stored.load().await? else { continue };
            let granted = if expected_key == key { self.member_grants(&role, &stored, body, (group, before))? } else { None };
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

    /// What somebody gets in the name of the caller once `group` gives something else than `before`. `None` where he may not be in it by right.
    ///
    /// A request that was refused is kept, too, so its author has to be one who could give all of it. He may also have named groups that gave nothing
    /// then, or that nobody had made. So whoever is in a group has what it gave, unless the author could give everything.
    fn member_grants(
        &self,
        role: &IdentityName,
        stored: &Role<'_>,
        body: Map<String, Value>,
        (group, before): (&str, &[String]),
    ) -> Result<Option<v1::Grants>, Refusal> {
        let held = self.active_policies(role);
        // Somebody who has nothing may have been shut out by other means.
        let is_by_root = body.contains_key(BY_ROOT) && (!held.is_empty() || stored.has_caller_proof(&body));
        let is_member = is_by_root || (!before.is_empty() && before.iter().all(|policy| held.contains(policy)));
        if !is_member || !stored.has_author_proof(&body) {
            return Ok(None);
        }
        let (current, mut granted) =
            (self.active_policies(&self.role_and_key("groups", group)?.0), self.grants_for(&self.parse_mapping(body)?)?);
        // The same goes for his other groups.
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

    /// Writes the issuer that is a role. `claim` says whom it is about, unless that is everybody.
    async fn put_issuer(
        &self,
        name: IdentityName,
        url: String,
        claim: Option<(&str, &str)>,
        granted: &v1::Grants,
    ) -> Result<(), Refusal> {
        let update = self.build_issuer(name.clone(), url, claim, granted)?.map(RoleUpdate::Issuer);
        role_updates::submit(self.vault, self.call, (Operation::IssuerPut, name.as_str()), update).await
    }

    /// Refuses a caller who may not give this to everybody, before anything is stored that logins would use.
    async fn check_may_grant(&self, name: IdentityName, url: String, granted: &v1::Grants) -> Result<(), Refusal> {
        let request = self.vault.direct_call(self.call, &self.call.token, v1::IssuerRequest { name: name.to_string() });
        let (caller, request) = self.vault.services.receive_change(request, Operation::IssuerPut);
        let issuer = self.build_issuer(name, url, None, granted)?;
        let command = issuer.map(|issuer| Command::Identity(Box::new(IdentityCommand::PutIssuer(Box::new(issuer)))));
        // Other denials may depend on settings that are still to be stored.
        let is_denied = |command: &Command| {
            let predicted = self.vault.services.predict_rejection(&caller, command);
            matches!(predicted, Some(Rejection::Denied { capability, .. }) if capability == "grant")
        };
        if command.as_ref().map_or(true, is_denied) {
            // The leader has the last word, and records the refusal.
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
        let (keys, view) = (self.keys(), self.vault.services.view());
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
        let (vault, call, mount) = (self.vault, self.call, self.mount);
        if vault.entry(MOUNTS, mount.path).is_none() {
            return Err(Refusal::invalid("ldap backend not configured"));
        }
        // Some servers let in everybody who shows no password.
        let password = call.nonempty_text("password")?;
        let password = password.ok_or_else(|| Refusal::invalid(NO_PASSWORD))?;
        self.check_level()?;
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
        if let Some(profile) = user.pending {
            let alias_name = profile.alias_name.as_ref().unwrap_or(&token.principal);
            // Directories find people in any case. So an alias that differs from his name in nothing else is his.
            let view = vault.services.view();
            let existing =
                view.state.areas().entities.alias_at(false, &mount.accessor(), alias_name).filter(|_| profile.ignores_case);
            link_entity(vault, mount, &token, existing.map_or(alias_name, |(_, alias)| &alias.name)).await?;
            let groups = profile.attributes.groups.into_iter().flatten().chain(profile.local_groups);
            vault.services.sync_groups(&token, None, Some(groups.collect())).await?;
        }
        let mut reply = auth_reply(vault, &user.login.token, &token, json!({ "username": user.name }), call.now);
        if let Reply::Enveloped(envelope) = &mut reply
            && !user.has_groups
        {
            envelope.warnings.push("no LDAP groups found; only policies from locally-defined groups available".to_owned());
        }
        Ok(reply)
    }
}

/// How the names of all roles of a mount begin. A long path is shortened, unless an earlier release has created roles with it.
pub(super) fn role_prefix(vault: &Vault, mount: &Mount<'_>) -> String {
    let (full, short) = (name_prefix(mount.path), short_prefix(mount.path));
    let (view, keys) = (vault.services.view(), IssuerKeys::for_ldap(mount.path));
    let uses_full = full == short || view.state.identity().issuers_with_prefix(&full).any(|role| role.keys == keys);
    if uses_full { full } else { short }
}

/// Who logs in under this name at a mount, as the journal calls him.
pub(in crate::vault::auth) fn ldap_principal(vault: &Vault, mount: &Mount<'_>, name: &str) -> Option<PrincipalName> {
    let case_sensitive = vault.entry(MOUNTS, mount.path).is_some_and(|attrs| attrs.contains_key(CASE_SENSITIVE));
    let base_role = IdentityName::parse(&format!("{}{ALL_USERS_ROLE}", role_prefix(vault, mount))).ok()?;
    jwt_principal(&base_role, &normalize_name(name, case_sensitive)).ok()
}

/// Takes a mount away with all its roles and the password of `binddn`. Otherwise the next mount at this path would have them.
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
    // It is kept before the settings, which may have been refused.
    credentials::destroy(vault, call, mount).await?;
    if vault.entry(MOUNTS, mount.path).is_none() {
        return Ok(());
    }
    vault.delete_entry(call, ROLES, &format!("{}/{ALL_USERS_ROLE}", mount.path)).await?;
    vault.delete_entry(call, MOUNTS, mount.path).await
}
