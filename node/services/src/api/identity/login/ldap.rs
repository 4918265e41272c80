//! LDAP login: verifies a password with the directory.

use super::{ATTEMPTS_MAX, CheckedLogin, LoginService, NewToken, is_overridden, statement};
use crate::authn::ldap::{ALL_USERS_ROLE, CASE_SENSITIVE, LOCAL_GROUPS, directory, normalize_name, role_name, role_names};
use crate::authn::mount_credentials;
use crate::authn::queue::AttemptError;
use crate::authn::trust_digest;
use crate::authn::user_claim::is_reserved_name;
use crate::request::{Call, Caller, Reply, RequestScope, ServiceContext};
use node_adapters::ldap::{LdapError, LdapUser};
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::identity::{Attributes, Issuer, IssuerKeys, JwtLogin, LdapLogin, LoginCommand, LoginFailure, ProviderAssertion};
use node_domain::ids::IdentityName;
use node_domain::operation::Operation;
use node_domain::policy::vault_settings::{NO_DEFAULT_POLICY, TOKEN_USES};
use node_domain::state::AuthMount;
use node_domain::vault_paths::to_holdfast;
use node_domain::{Rejection, RejectionKind};
use proto::v1;
use serde_json::{Map, Value};
use std::sync::Arc;
use zeroize::Zeroizing;

/// How long a successful bind stays valid. It can be short, because the login is submitted immediately.
const VALID_MS: u64 = 60_000;
/// The longest account name that a failed login records.
const NAME_BYTES_MAX: usize = 128;

/// A login request at an LDAP mount.
pub struct LdapRequest {
    /// The path of the mount.
    pub mount: String,
    /// The prefix of the Holdfast names of the mount's roles, such as `ldap.`.
    pub role_prefix: String,
    /// The paths of the mount's settings and of the password of `binddn`.
    pub settings: String,
    pub secret: String,
    /// The folder of the mount's own entries for users.
    pub users: String,
    /// The user name as entered.
    pub name: String,
    pub password: Zeroizing<String>,
}

impl RequestScope for LdapRequest {
    /// People type passwords where their names belong, so only what looks like an account's name is recorded.
    fn subject(&self) -> &str {
        let name = self.name.trim();
        let is_name = name.len() <= NAME_BYTES_MAX
            && name.chars().all(|character| character.is_alphanumeric() || " '-.@\\_".contains(character));
        if is_name { name } else { "(not an account name)" }
    }
}

/// A successful LDAP login, with the user's directory details.
pub struct LdapOutcome {
    pub login: v1::LoginResponse,
    /// The user's unique name in the directory.
    pub name: String,
    /// Whether the directory lists the user in a group.
    pub has_groups: bool,
}

/// The account that the directory returned.
#[derive(Default)]
struct LdapAccount {
    name: String,
    has_groups: bool,
}

impl LoginService {
    /// Logs a user in with their LDAP password.
    pub async fn ldap(&self, call: Call<LdapRequest>) -> Reply<LdapOutcome> {
        let (caller, request) = self.receive_queued(call, Operation::LoginLdap);
        let token = self.generate_token();
        let mut tries = ATTEMPTS_MAX;
        loop {
            tries -= 1;
            let (command, client_error, account) = match self.0.check_ldap(&request, &caller, &token).await {
                Ok((CheckedLogin { command, client_error }, account)) => (Ok(command), client_error, account),
                Err(unchecked) => (Err(unchecked.into_rejection()?), None, LdapAccount::default()),
            };
            // The directory may have used up the call's deadline, for example if its first server is down, so the login is
            // submitted with a fresh one.
            match self.log_in(&caller.follow_up(), &request, command, &token).await? {
                // The mount's settings have changed meanwhile.
                Err(rejection) if rejection.kind() == RejectionKind::Conflict && tries > 0 => {}
                Err(rejection) if is_overridden(&rejection, client_error.as_ref()) => {
                    return Err(client_error.unwrap_or_else(|| rejection.into()));
                }
                outcome => {
                    return Ok(LdapOutcome { login: outcome?, name: account.name, has_groups: account.has_groups });
                }
            }
        }
    }
}

impl ServiceContext {
    async fn check_ldap(
        &self,
        request: &LdapRequest,
        caller: &Caller,
        token: &NewToken,
    ) -> Result<(CheckedLogin, LdapAccount), AttemptError> {
        caller.check_admitted()?;
        let view = self.view();
        let issuer = IdentityName::parse(&format!("{}{ALL_USERS_ROLE}", request.role_prefix))?;
        let existing = view.state.identity().issuer(&issuer);
        let version = existing.map_or(0, |existing| existing.version);
        let (custom, settings) = self.read_setting(&view, &request.settings).await?.unwrap_or_default();
        let case_sensitive = custom.contains_key(CASE_SENSITIVE);
        let refused = |cause| {
            let name = normalize_name(request.subject(), case_sensitive);
            LoginCommand::DirectoryRefused { issuer: issuer.clone(), version, cause, name }
        };
        let settings: Map<String, Value> =
            settings.get("text").and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        if !is_trusted(existing, &request.mount, &settings, custom.get(AuthMount::TRUST)) {
            return Ok((CheckedLogin::plain(refused(LoginFailure::Keys)), LdapAccount::default()));
        }
        let secret = self.read_setting(&view, &request.secret).await?.and_then(|(_, mut fields)| fields.remove("password"));
        let username_as_alias = settings.get("username_as_alias").and_then(Value::as_bool).unwrap_or(false);
        let server = directory(&settings, secret);
        let name = normalize_name(&request.name, case_sensitive);
        let found = self.authn.ldap.authenticate(&request.role_prefix, server, &name, &request.password, caller.waiter()).await?;
        Ok(match found {
            Ok(Some(person)) => {
                let name = normalize_name(&person.name, case_sensitive);
                // Group names follow the mount's case sensitivity.
                let groups: Vec<String> = person.groups.iter().map(|group| normalize_name(group, case_sensitive)).collect();
                let roles = role_names(&request.role_prefix, &name, &groups);
                let subject = name.clone();
                let expires = self.authn.clock.now().plus_ms(VALID_MS);
                let id = String::new();
                let person_login = JwtLogin { issuer, version, subject, id, expires, token: token.hash };
                let uses = custom.get(TOKEN_USES).and_then(|uses| uses.parse().ok()).unwrap_or(0);
                let login = LdapLogin {
                    person: person_login,
                    groups: groups.clone(),
                    roles,
                    uses,
                    is_bare: custom.contains_key(NO_DEFAULT_POLICY),
                };
                let account = LdapAccount { name, has_groups: !groups.is_empty() };
                let local_groups = self.local_groups(&view, request, &account.name).await?;
                let statement = ProviderAssertion {
                    ignores_case: !case_sensitive,
                    local_groups,
                    ..build_statement(person, groups, username_as_alias)
                };
                (CheckedLogin::accepted(LoginCommand::Directory(Box::new(login)), statement), account)
            }
            Ok(None) => {
                let cause = "the directory has no single user of this name, or the password is wrong";
                (CheckedLogin::refused(refused(LoginFailure::Secret), cause, None), LdapAccount::default())
            }
            Err(fault) => {
                tracing::warn!(%issuer, %fault, "an LDAP login could not be checked with the server");
                if matches!(fault, LdapError::BindRejected { .. }) {
                    mount_credentials::report_rejection(&self.engine, &view.state, &request.secret, &fault.to_string()).await;
                }
                let client_error = Refused::unavailable("the LDAP server is not reachable: try again");
                (
                    CheckedLogin::refused(refused(LoginFailure::Keys), &fault.to_string(), Some(client_error)),
                    LdapAccount::default(),
                )
            }
        })
    }

    /// The groups that the mount itself lists for a user. As in Vault, they also match group aliases.
    async fn local_groups(&self, view: &Arc<View>, request: &LdapRequest, name: &str) -> Result<Vec<String>, Rejection> {
        let prefix = format!("{}users.", request.role_prefix);
        let Some(role) = role_name(&prefix, name) else { return Ok(Vec::new()) };
        let path = format!("{}/{}", request.users, to_holdfast(&role.as_str()[prefix.len()..]));
        let listed = self.read_setting(view, &path).await?.and_then(|(mut settings, _)| settings.remove(LOCAL_GROUPS));
        Ok(listed.unwrap_or_default().split_terminator(',').map(str::to_owned).collect())
    }
}

/// Whether the mount's directory may authenticate the users of `issuer`.
fn is_trusted(issuer: Option<&Issuer>, mount: &str, settings: &Map<String, Value>, stored_digest: Option<&String>) -> bool {
    // Roles of `team/ldap` and of `team.ldap` have the same names. One mount's directory must not authenticate the other's users.
    if issuer.is_some_and(|issuer| issuer.keys != IssuerKeys::for_ldap(mount)) {
        return false;
    }
    // A configuration that was overwritten as a secret would change who logs in, unseen by the two-person rule.
    let has_other_url = issuer.is_some_and(|issuer| settings.get("url").and_then(Value::as_str) != Some(issuer.url.as_str()));
    stored_digest.is_none_or(|stored| !has_other_url && *stored == trust_digest::digest(settings))
}

/// `is_alias_username` is the mount's `username_as_alias`.
fn build_statement(person: LdapUser, groups: Vec<String>, is_alias_username: bool) -> ProviderAssertion {
    // A directory must not claim the name of a certificate or JWT principal.
    let alias_name =
        Some(if is_alias_username { person.name.clone() } else { person.alias }).filter(|name| !is_reserved_name(name));
    let attributes = Attributes {
        entry_id: person.contact.entry_id,
        name: person.contact.full_name,
        username: person.name,
        email: person.contact.email,
        groups: Some(groups),
        ..Attributes::default()
    };
    ProviderAssertion { attributes, alias_name, ids: statement::new_ids(), ..ProviderAssertion::default() }
}
