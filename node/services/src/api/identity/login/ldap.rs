//! Logging in with a password that a directory (LDAP) knows.

use super::{Checked, Drawn, LoginService, TRIES, is_reworded, statement};
use crate::authn::ldap::{CASE, EVERYBODY, OWN_GROUPS, compared, directory, role_name, roles_of};
use crate::authn::own_credentials;
use crate::authn::queue::Unchecked;
use crate::authn::trust;
use crate::authn::user_claim::is_of_journal;
use crate::request::{Asked, Call, Caller, Reply, ServiceContext};
use node_adapters::ldap::{Directory, Person};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::identity::{Attributes, DirectoryLogin, FailedBy, IssuerKeys, JwtLogin, LoginCommand, Statement};
use node_domain::ids::IdentityName;
use node_domain::operation::{Operation, RECOVERY_LEVEL};
use node_domain::policy::vault_settings::{BARE, TOKEN_USES};
use node_domain::state::AuthMount;
use node_domain::vault_paths::to_holdfast;
use proto::v1;
use serde_json::{Map, Value};
use std::sync::Arc;
use zeroize::Zeroizing;

/// How long it counts that a directory has taken a password, in milliseconds. The login follows at once.
const COUNTS_MS: u64 = 60_000;
/// The longest account name that a failed login records.
const NAME_BYTES_MAX: usize = 128;

/// A password that somebody shows at a mount for a directory.
pub struct ShownToDirectory {
    /// The path of the mount.
    pub mount: String,
    /// How the names in Holdfast of all roles of the mount begin: `ldap.`
    pub start: String,
    /// Where the settings of the mount are kept, and the password of `binddn`.
    pub settings: String,
    pub secret: String,
    /// The folder of the mount's own entries for users.
    pub users: String,
    /// Who he says he is.
    pub name: String,
    pub password: Zeroizing<String>,
}

impl Asked for ShownToDirectory {
    /// People type passwords where their names belong, so only what looks like an account's name is recorded.
    fn subject(&self) -> &str {
        let name = self.name.trim();
        let is_name =
            name.len() <= NAME_BYTES_MAX && name.chars().all(|sign| sign.is_alphanumeric() || " '-.@\\_".contains(sign));
        if is_name { name } else { "(not an account name)" }
    }
}

/// Somebody who has logged in, and how his directory knows him.
pub struct Known {
    pub login: v1::LoginResponse,
    /// His name, which nobody else has there.
    pub name: String,
    /// Whether the directory lists the user in a group.
    pub has_groups: bool,
    /// What the directory stated, if the login's decision could not apply it yet.
    pub pending: Option<Statement>,
}

/// What the directory has said of somebody.
#[derive(Default)]
struct Said {
    name: String,
    has_groups: bool,
}

impl LoginService {
    /// Lets in whoever shows a password that the directory knows as his.
    pub async fn directory(&self, call: Call<ShownToDirectory>) -> Reply<Known> {
        let (caller, shown) = self.receive_queued(call, Operation::LoginLdap);
        let drawn = self.draw();
        let mut tries = TRIES;
        loop {
            tries -= 1;
            let (command, pending, instead, said) = match self.0.look_up(&shown, &caller, &drawn).await {
                Ok((Checked { command, pending, instead }, said)) => (Ok(command), pending, instead, said),
                Err(unchecked) => (Err(unchecked.into_rejection()?), None, None, Said::default()),
            };
            // A directory may answer later than a call's deadline, such as when the first of its servers is away. So the record has its own.
            match self.log_in(&caller.again(), &shown, command, &drawn).await? {
                // Its settings have changed meanwhile.
                Err(Rejection::Conflict { .. }) if tries > 0 => {}
                Err(rejection) if is_reworded(&rejection, instead.as_ref()) => {
                    return Err(instead.unwrap_or_else(|| rejection.into()));
                }
                outcome => return Ok(Known { login: outcome?, name: said.name, has_groups: said.has_groups, pending }),
            }
        }
    }
}

impl ServiceContext {
    async fn look_up(&self, shown: &ShownToDirectory, caller: &Caller, drawn: &Drawn) -> Result<(Checked, Said), Unchecked> {
        caller.admitted()?;
        let (view, issuer) = (self.view(), IdentityName::parse(&format!("{}{EVERYBODY}", shown.start))?);
        let known = view.state.identity().issuer(&issuer);
        let version = known.map_or(0, |known| known.version);
        let (custom, settings) = self.opened_setting(&view, &shown.settings).await?.unwrap_or_default();
        let has_case = custom.contains_key(CASE);
        let refused = |cause| {
            if view.state.members().level() < RECOVERY_LEVEL {
                return LoginCommand::JwtRefused { issuer: issuer.clone(), version, cause };
            }
            LoginCommand::DirectoryRefused { issuer: issuer.clone(), version, cause, name: compared(shown.subject(), has_case) }
        };
        // Roles of `team/ldap` and of `team.ldap` have the same names. The directory of one says nothing of the people of the other.
        if known.is_some_and(|known| known.keys != IssuerKeys::of_directory(&shown.mount)) {
            return Ok((Checked::plain(refused(FailedBy::Keys)), Said::default()));
        }
        let settings: Map<String, Value> =
            settings.get("text").and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        // A configuration that was overwritten as a secret would change who logs in, unseen by the two-person rule.
        let has_other_url = known.is_some_and(|known| settings.get("url").and_then(Value::as_str) != Some(known.url.as_str()));
        if custom.get(AuthMount::TRUST).is_some_and(|stored| has_other_url || *stored != trust::digest(&settings)) {
            return Ok((Checked::plain(refused(FailedBy::Keys)), Said::default()));
        }
        let secret = self.opened_setting(&view, &shown.secret).await?.and_then(|(_, mut fields)| fields.remove("password"));
        let is_called_so = settings.get("username_as_alias").and_then(Value::as_bool).unwrap_or(false);
        let (asked, name) = ((shown.start.as_str(), directory(&settings, secret)), compared(&shown.name, has_case));
        let found = self.authn.directories.ask(asked, (&name, &shown.password), caller.waiter()).await?;
        Ok(match found {
            Ok(Some(person)) => {
                let name = compared(&person.name, has_case);
                // What the directory calls a group counts as the mount compares names.
                let groups: Vec<String> = person.groups.iter().map(|group| compared(group, has_case)).collect();
                let roles = roles_of(&shown.start, &name, &groups);
                let (subject, expires) = (name.clone(), self.authn.clock.now().plus_ms(COUNTS_MS));
                let id = String::new();
                let person_login = JwtLogin { issuer, version, subject, id, expires, token: drawn.hash };
                let uses = custom.get(TOKEN_USES).and_then(|uses| uses.parse().ok()).unwrap_or(0);
                let login = DirectoryLogin {
                    person: person_login,
                    groups: groups.clone(),
                    roles,
                    uses,
                    is_bare: custom.contains_key(BARE),
                };
                let said = Said { name, has_groups: !groups.is_empty() };
                let local_groups = self.local_groups(&view, shown, &said.name).await?;
                let stated = Statement { ignores_case: !has_case, local_groups, ..stated(person, groups, is_called_so) };
                (Checked::accepted(&view.state, LoginCommand::Directory(Box::new(login)), stated), said)
            }
            Ok(None) => {
                let cause = "the directory has no single user of this name, or the password is wrong";
                (Checked::refused(&view.state, refused(FailedBy::Secret), cause, None), Said::default())
            }
            Err(fault) => {
                tracing::warn!(%issuer, %fault, "an LDAP login could not be checked with the server");
                if Directory::rejected_own_login(&fault) {
                    own_credentials::report_rejection(&self.engine, &view.state, &shown.secret, &fault.to_string()).await;
                }
                let told = Refused::unavailable("the LDAP server is not reachable: try again");
                (Checked::refused(&view.state, refused(FailedBy::Keys), &fault.to_string(), Some(told)), Said::default())
            }
        })
    }

    /// The groups that the mount itself lists for a user. As in Vault, they also match group aliases.
    async fn local_groups(&self, view: &Arc<View>, shown: &ShownToDirectory, name: &str) -> Result<Vec<String>, Rejection> {
        let start = format!("{}users.", shown.start);
        let Some(role) = role_name(&start, name) else { return Ok(Vec::new()) };
        let path = format!("{}/{}", shown.users, to_holdfast(&role.as_str()[start.len()..]));
        let listed = self.opened_setting(view, &path).await?.and_then(|(mut settings, _)| settings.remove(OWN_GROUPS));
        Ok(listed.unwrap_or_default().split_terminator(',').map(str::to_owned).collect())
    }
}

/// `is_alias_username` is the mount's `username_as_alias`.
fn stated(person: Person, groups: Vec<String>, is_alias_username: bool) -> Statement {
    // No directory gives anybody the name of somebody who comes by an issuer.
    let alias_name = Some(if is_alias_username { person.name.clone() } else { person.alias }).filter(|name| !is_of_journal(name));
    let attributes = Attributes {
        entry_id: person.contact.entry_id,
        name: person.contact.full_name,
        username: person.name,
        email: person.contact.email,
        groups: Some(groups),
        ..Attributes::default()
    };
    Statement { attributes, alias_name, ids: statement::new_ids(), ..Statement::default() }
}
