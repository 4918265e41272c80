//! `auth/ldap/`: people whom a directory knows, and the groups that they are in there.
//!
//! What a group or a person gets is a role, which is an issuer of Holdfast as those of other mounts are. `people` is the role that all of them have.
//! At a login all roles count that are about somebody (`node_domain::identity::DirectoryLogin`).

mod config;

use super::{MOUNTS, PROOF, ROLES, Role, credentials, second_factor};
use crate::vault::auth::entities::meet;
use crate::vault::auth::grants::named_policies;
use crate::vault::auth::{Mount, granted, not_logged_in, only_without_namespace, role_updates};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Answer, Refusal, done_or};
use crate::vault::settings_store::entry;
use crate::vault::{Vault, client};
use node_domain::identity::{GROUPS, IdentityCommand, Issuer, IssuerKeys, NO_AUDIENCE, PERSON, RoleUpdate, jwt_principal};
use node_domain::ids::{IdentityName, PrincipalName, Stamp};
use node_domain::limits::CUSTOM_VALUE_BYTES_MAX;
use node_domain::mount_names::{short_start, start_of_names};
use node_domain::operation::{DIRECTORIES_LEVEL, Operation};
use node_domain::{Command, Rejection};
use node_services::api::identity::{LoginService, ShownToDirectory, grants};
use node_services::authn::ldap::{CASE, EVERYBODY, OWN_GROUPS, compared, role_name};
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
const NOT_BOUND: &str = "ldap operation failed: failed to bind as user";
/// The same, for whoever shows no password.
const NO_PASSWORD: &str = "password cannot be of zero length when passwordless binds are being denied";

/// A mount, and a request to it.
struct Desk<'a> {
    vault: &'a Vault,
    call: &'a Call,
    mount: &'a Mount<'a>,
}

/// What is said of a group or a person, in the order of the alphabet.
struct Said {
    policies: BTreeSet<String>,
    groups: BTreeSet<String>,
}

pub(super) async fn answer(vault: &Vault, call: &Call, mount: &Mount<'_>, rest: &str) -> Result<Answer, Refusal> {
    let desk = Desk { vault, call, mount };
    let (area, name) = rest.split_once('/').unwrap_or((rest, ""));
    match (area, name, call.verb) {
        ("login", name, Verb::Write) if !name.is_empty() => desk.log_in(name).await,
        ("config", "", Verb::Read) => config::read(&desk).await,
        ("config", "", Verb::Write) => config::write(&desk).await,
        ("groups" | "users", "", Verb::List) => {
            client!(call.asker(), issuers_client::IssuersClient).list(v1::ListIssuersRequest {}).await?;
            Answer::keys(desk.known(area).into_iter().map(|(_, name, _)| name).collect())
        }
        ("groups" | "users", name, verb) if !name.is_empty() => {
            let name = compared(name, desk.has_case());
            match verb {
                Verb::Read => desk.read(area, &name).await,
                Verb::Write => desk.write(area, &name).await,
                Verb::Delete => desk.delete(area, &name).await,
                _ => Err(Refusal::unsupported_path()),
            }
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

impl Desk<'_> {
    /// How the names of all roles of the mount begin.
    fn start(&self) -> String {
        start(self.vault, self.mount)
    }

    fn keys(&self) -> IssuerKeys {
        IssuerKeys::of_directory(self.mount.path)
    }

    /// All roles of the mount that are in force, also those of which nothing is kept any more.
    fn roles(&self) -> Vec<IdentityName> {
        let (view, keys) = (self.vault.door.view(), self.keys());
        view.state.identity().issuers().filter(|role| role.keys == keys).map(|role| role.name.clone()).collect()
    }

    /// Refuses what a node of an earlier release would take part in: it reads no such login, and shows the password of `binddn` to whoever may read
    /// all secrets.
    fn check_level(&self) -> Result<(), Refusal> {
        self.vault.check_level(DIRECTORIES_LEVEL, "LDAP login is available")
    }

    fn has_case(&self) -> bool {
        self.vault.shelved(MOUNTS, self.mount.path).is_some_and(|about| about.contains_key(CASE))
    }

    /// The role about a group or a person, and where it is kept.
    fn role(&self, area: &str, name: &str) -> Result<(IdentityName, String), Refusal> {
        let start = format!("{}{area}.", self.start());
        let role = role_name(&start, name);
        let role = role.ok_or_else(|| Refusal::bad("the path of this mount is too long for such a name: use a shorter path"))?;
        let kept_at = format!("{}/{area}/{}", self.mount.path, &role.as_str()[start.len()..]);
        Ok((role, kept_at))
    }

    /// The groups or people that something is said of: where each is kept, its name, and the groups that somebody has here, with commas around each.
    fn known(&self, area: &str) -> Vec<(String, String, String)> {
        let folder = format!("{}/{area}", self.mount.path);
        let kept = self.vault.shelf(&format!("{ROLES}/{}", to_holdfast(&folder))).into_iter();
        let known = kept.map(|(leaf, mut about)| {
            let groups = format!(",{},", about.remove(OWN_GROUPS).unwrap_or_default());
            (format!("{folder}/{leaf}"), about.remove(NAME).unwrap_or(leaf), groups)
        });
        known.collect()
    }

    /// What is kept of a group or a person, as of a role of another mount.
    fn kept(&self, kept_at: &str) -> Role<'_> {
        let name = kept_at[self.mount.path.len() + 1..].to_owned();
        Role { vault: self.vault, call: self.call, mount: self.mount, name }
    }

    fn parsed(&self, text: Map<String, Value>) -> Result<Said, Refusal> {
        let said = self.call.with_body(text);
        let [policies, groups] = ["policies", "groups"].map(|name| said.texts(name));
        Ok(Said {
            policies: policies?.unwrap_or_default().into_iter().collect(),
            groups: groups?.unwrap_or_default().into_iter().collect(),
        })
    }

    async fn read(&self, area: &str, name: &str) -> Result<Answer, Refusal> {
        let (_, kept_at) = self.role(area, name)?;
        let said = self.parsed(self.kept(&kept_at).said().await?.ok_or_else(Refusal::missing)?)?;
        let mut shown = json!({ "policies": said.policies });
        if area == "users" {
            shown["groups"] = said.groups.into_iter().collect::<Vec<_>>().join(",").into();
        }
        Ok(Answer::data(shown))
    }

    async fn write(&self, area: &str, name: &str) -> Result<Answer, Refusal> {
        only_without_namespace(self.call)?;
        let (role, kept_at) = self.role(area, name)?;
        self.vault.check_may(self.call, "identities", "", role.as_str()).await?;
        self.check_level()?;
        let policies = named_policies(self.call, &["policies"])?.unwrap_or_default();
        let groups = if area == "users" { self.call.texts("groups")?.unwrap_or_default() } else { Vec::new() };
        let has_case = self.has_case();
        let groups = groups.iter().map(|group| compared(group, has_case)).filter(|group| !group.is_empty());
        let said = Said { policies: policies.into_iter().filter(|name| !name.is_empty()).collect(), groups: groups.collect() };
        let own_groups = said.groups.iter().cloned().collect::<Vec<_>>().join(",");
        if own_groups.len() > CUSTOM_VALUE_BYTES_MAX {
            return Err(Refusal::bad("too many groups are assigned to this user here: assign the others in the LDAP directory")
                .recorded());
        }
        for policy in &said.policies {
            self.vault.await_policy(self.call, policy).await?;
        }
        let (before, given, kept) = (self.policies_of(&role), self.given_by(&said)?, self.kept(&kept_at));
        let mut text = Map::from_iter([("policies".to_owned(), json!(said.policies)), ("groups".to_owned(), json!(said.groups))]);
        if kept.is_asked_by_root() {
            text.insert(BY_ROOT.to_owned(), Value::Bool(true));
        }
        let proof = kept.proof(&text, &given).unwrap_or_default();
        let about =
            entry([("kind", self.mount.kind.to_owned()), (NAME, name.to_owned()), (OWN_GROUPS, own_groups), (PROOF, proof)]);
        // It is kept before it is in force: nobody gets anything by a role that is not listed.
        self.vault.shelve(self.call, ROLES, &kept_at, about, &Value::Object(text).to_string()).await?;
        self.put(area, name, role, &given).await?;
        second_factor::warn_if_needed(self.vault, self.call, &given.policies, second_factor::NOT_BY_LDAP);
        Ok(Answer::done(if area == "groups" { self.renew_people_in(name, &before).await? } else { Vec::new() }))
    }

    /// The policies that a role of this mount gives; none where it is not in force.
    fn policies_of(&self, role: &IdentityName) -> Vec<String> {
        let (view, keys) = (self.vault.door.view(), self.keys());
        let role = view.state.identity().issuer(role).filter(|role| role.keys == keys);
        role.into_iter().flat_map(|role| &role.grants.policies).map(ToString::to_string).collect()
    }

    /// What a role gives. Whoever has groups here gets their policies by his own role: so nobody is put into a group by somebody who could not give
    /// him what it gives.
    fn given_by(&self, said: &Said) -> Result<v1::Grants, Refusal> {
        let mut policies = said.policies.clone();
        for group in &said.groups {
            policies.extend(self.policies_of(&self.role("groups", group)?.0));
        }
        let ttl_ms = LEASE_SECONDS * 1000;
        Ok(v1::Grants { policies: policies.into_iter().collect(), ttl_ms, ttl_ms_max: ttl_ms, ..Default::default() })
    }

    /// Puts a role in force.
    async fn put(&self, area: &str, name: &str, role: IdentityName, given: &v1::Grants) -> Result<(), Refusal> {
        if given.policies.is_empty() {
            return self.shut_out(&role).await;
        }
        let claim = if area == "users" { PERSON } else { GROUPS };
        self.put_issuer(role, String::new(), Some((claim, name)), given).await
    }

    /// Gives people who have this group here what it gives now, and not what it gave `before`. The answer is a warning for each whose role cannot be
    /// written.
    async fn renew_people_in(&self, group: &str, before: &[String]) -> Result<Vec<String>, Refusal> {
        let (mut warnings, named) = (Vec::new(), format!(",{group},"));
        for (kept_at, name, _) in self.known("users").into_iter().filter(|(_, _, groups)| groups.contains(&named)) {
            let ((role, own), kept) = (self.role("users", &name)?, self.kept(&kept_at));
            let Some(text) = kept.said().await? else { continue };
            let given = if own == kept_at { self.renewed(&role, &kept, text, (group, before))? } else { None };
            let renewed = match given {
                Some(given) => self.put("users", &name, role, &given).await,
                None => Err(Refusal::bad("the last writer of this user may not have had permission to grant that")),
            };
            if let Err(refusal) = renewed {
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
    fn renewed(
        &self,
        role: &IdentityName,
        kept: &Role<'_>,
        text: Map<String, Value>,
        (group, before): (&str, &[String]),
    ) -> Result<Option<v1::Grants>, Refusal> {
        let own = self.policies_of(role);
        // Somebody who has nothing may have been shut out by other means.
        let is_by_root = text.contains_key(BY_ROOT) && (!own.is_empty() || kept.is_word_of_caller(&text));
        let is_in = is_by_root || (!before.is_empty() && before.iter().all(|policy| own.contains(policy)));
        if !is_in || !kept.is_word_of_author(&text) {
            return Ok(None);
        }
        let (now, mut given) = (self.policies_of(&self.role("groups", group)?.0), self.given_by(&self.parsed(text)?)?);
        // The same goes for his other groups.
        given.policies.retain(|policy| is_by_root || own.contains(policy) || now.contains(policy));
        Ok(Some(given))
    }

    async fn delete(&self, area: &str, name: &str) -> Result<Answer, Refusal> {
        only_without_namespace(self.call)?;
        let (role, kept_at) = self.role(area, name)?;
        let before = self.policies_of(&role);
        self.shut_out(&role).await?;
        self.vault.unshelve(self.call, ROLES, &kept_at).await?;
        Ok(Answer::done(if area == "groups" { self.renew_people_in(name, &before).await? } else { Vec::new() }))
    }

    /// Writes the issuer that is a role. `claim` says whom it is about, unless that is everybody.
    async fn put_issuer(
        &self,
        name: IdentityName,
        url: String,
        claim: Option<(&str, &str)>,
        given: &v1::Grants,
    ) -> Result<(), Refusal> {
        let update = self.issuer(name.clone(), url, claim, given)?.map(RoleUpdate::Issuer);
        role_updates::submit(self.vault, self.call, (Operation::IssuerPut, name.as_str()), update).await
    }

    /// Refuses a caller who may not give this to everybody, before anything is stored that logins would use.
    async fn check_may_give(&self, name: IdentityName, url: String, given: &v1::Grants) -> Result<(), Refusal> {
        let asked = self.vault.asked_by(self.call, &self.call.token, v1::IssuerRequest { name: name.to_string() });
        let (caller, asked) = self.vault.door.receive_change(asked, Operation::IssuerPut);
        let issuer = self.issuer(name, url, None, given)?;
        let command = issuer.map(|issuer| Command::Identity(Box::new(IdentityCommand::PutIssuer(Box::new(issuer)))));
        // Other denials may depend on settings that are still to be stored.
        let is_denied = |command: &Command| {
            let foreseen = self.vault.door.foresee(&caller, command);
            matches!(foreseen, Some(Rejection::Denied { capability, .. }) if capability == "grant")
        };
        if command.as_ref().map_or(true, is_denied) {
            // The leader has the last word, and records the refusal.
            self.vault.door.submit(&caller, &asked, command).await?;
        }
        Ok(())
    }

    fn issuer(
        &self,
        name: IdentityName,
        url: String,
        claim: Option<(&str, &str)>,
        given: &v1::Grants,
    ) -> Result<Result<Issuer, Rejection>, Refusal> {
        let (keys, view) = (self.keys(), self.vault.door.view());
        if view.state.identity().issuer(&name).is_some_and(|known| known.keys != keys) {
            let why = format!("{name} already exists and was not created through the Vault API: delete it first");
            return Err(Refusal::bad(why).recorded());
        }
        Ok(grants(Some(given)).map(|grants| Issuer {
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

    async fn shut_out(&self, role: &IdentityName) -> Result<(), Refusal> {
        let asked = v1::IssuerRequest { name: role.to_string() };
        done_or(client!(self.call.asker(), issuers_client::IssuersClient).delete(asked).await, Code::NotFound)
    }

    async fn log_in(&self, name: &str) -> Result<Answer, Refusal> {
        let (vault, call, mount) = (self.vault, self.call, self.mount);
        if vault.shelved(MOUNTS, mount.path).is_none() {
            return Err(Refusal::bad("ldap backend not configured"));
        }
        // Some servers let in everybody who shows no password.
        let password = call.nonempty_text("password")?;
        let password = password.ok_or_else(|| Refusal::bad(NO_PASSWORD))?;
        self.check_level()?;
        let shown = ShownToDirectory {
            mount: mount.path.to_owned(),
            start: self.start(),
            settings: format!("{MOUNTS}/{}", to_holdfast(mount.path)),
            secret: credentials::path_of(mount),
            users: format!("{ROLES}/{}/users", to_holdfast(mount.path)),
            name: name.to_owned(),
            password: Zeroizing::new(password),
        };
        let known = LoginService(vault.door.clone()).directory(vault.asked_by(call, "", shown)).await;
        let known = known.map_err(|refused| not_logged_in(refused.into(), NOT_BOUND))?;
        call.asker().mark_logged_in();
        let token = known.login.details.unwrap_or_default();
        if let Some(stated) = known.pending {
            let known_as = stated.alias_name.as_ref().unwrap_or(&token.principal);
            // Directories find people in any case. So an alias that differs from his name in nothing else is his.
            let view = vault.door.view();
            let written = view.state.areas().entities.login(false, &mount.accessor(), known_as).filter(|_| stated.ignores_case);
            meet(vault, mount, &token, written.map_or(known_as, |(_, alias)| &alias.name)).await?;
            let groups = stated.attributes.groups.into_iter().flatten().chain(stated.local_groups);
            vault.door.sync_groups(&token, None, Some(groups.collect())).await?;
        }
        let mut answer = granted(vault, &known.login.token, &token, json!({ "username": known.name }), call.now);
        if let Answer::Enveloped(envelope) = &mut answer
            && !known.has_groups
        {
            envelope.warnings.push("no LDAP groups found; only policies from locally-defined groups available".to_owned());
        }
        Ok(answer)
    }
}

/// How the names of all roles of a mount begin. A long path is shortened, unless an earlier release has created roles with it.
pub(super) fn start(vault: &Vault, mount: &Mount<'_>) -> String {
    let (whole, short) = (start_of_names(mount.path), short_start(mount.path));
    let (view, keys) = (vault.door.view(), IssuerKeys::of_directory(mount.path));
    let is_whole = whole == short || view.state.identity().issuers_from(&whole).any(|role| role.keys == keys);
    if is_whole { whole } else { short }
}

/// Who logs in under this name at a mount, as the journal calls him.
pub(in crate::vault::auth) fn principal_of(vault: &Vault, mount: &Mount<'_>, name: &str) -> Option<PrincipalName> {
    let has_case = vault.shelved(MOUNTS, mount.path).is_some_and(|about| about.contains_key(CASE));
    let everybody = IdentityName::parse(&format!("{}{EVERYBODY}", start(vault, mount))).ok()?;
    jwt_principal(&everybody, &compared(name, has_case)).ok()
}

/// Takes a mount away with all its roles and the password of `binddn`. Otherwise the next mount at this path would have them.
pub(super) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<(), Refusal> {
    let desk = Desk { vault, call, mount };
    for role in desk.roles() {
        desk.shut_out(&role).await?;
    }
    for area in ["groups", "users"] {
        for (kept_at, ..) in desk.known(area) {
            vault.unshelve(call, ROLES, &kept_at).await?;
        }
    }
    // It is kept before the settings, which may have been refused.
    credentials::destroy(vault, call, mount).await?;
    if vault.shelved(MOUNTS, mount.path).is_none() {
        return Ok(());
    }
    vault.unshelve(call, ROLES, &format!("{}/{EVERYBODY}", mount.path)).await?;
    vault.unshelve(call, MOUNTS, mount.path).await
}
