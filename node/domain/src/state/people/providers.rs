//! The identity provider behind a login, and what the next login through it would get.

use crate::areas::entities::Alias;
use crate::areas::people::LoginProfile;
use crate::identity::{GROUPS, Grants, Issuer, LoginSource, PERSON, jwt_principal};
use crate::ids::{PolicyName, PrincipalName, Stamp};
use crate::state::{AuthMount, State};
use crate::token::{Login, Token};

impl State {
    /// The issuer by which a principal logs in.
    #[must_use]
    pub fn issuer_of(&self, principal: &PrincipalName) -> Option<&Issuer> {
        match self.identity.login_source(principal)? {
            LoginSource::Issuer(issuer) => Some(issuer),
            _ => None,
        }
    }

    /// Whether the logins of an issuer get an entity and a profile: they are people's, or named by an email address.
    #[must_use]
    pub fn identifies_people(&self, issuer: &Issuer) -> bool {
        issuer.is_interactive() || self.names_by_email(issuer)
    }

    /// Whether a role's user claim is the email address.
    #[must_use]
    pub fn names_by_email(&self, issuer: &Issuer) -> bool {
        self.user_claim(issuer).is_some_and(|claim| claim.trim_start_matches('/') == "email")
    }

    /// The path of the auth mount at which a principal logs in through an identity provider, or did.
    #[must_use]
    pub fn provider_path(&self, principal: &PrincipalName) -> Option<String> {
        match self.issuer_of(principal) {
            Some(issuer) => Some(self.provider_path_of(issuer)),
            None => self.areas.people.profile(principal).map(|profile| profile.provider.clone()),
        }
    }

    /// The path of an issuer's auth mount. One that belongs to no mount goes by its own name.
    pub(crate) fn provider_path_of(&self, issuer: &Issuer) -> String {
        self.mount_of_role(issuer).map_or_else(|| issuer.name.to_string(), |mount| mount.path)
    }

    /// Whether a login by this issuer can have a second factor.
    #[must_use]
    pub fn proves_mfa(&self, issuer: &Issuer) -> bool {
        self.areas.people.role(&issuer.name).is_some_and(|history| history.proves_mfa)
    }

    /// Whether a user has enrolled a second factor, or a person's last login through a provider proved one. `None` if none is recorded.
    #[must_use]
    pub fn has_second_factor(&self, principal: &PrincipalName) -> Option<bool> {
        match self.identity.login_source(principal)? {
            LoginSource::User(user) => Some(user.totp.is_some()),
            LoginSource::Issuer(issuer) if self.proves_mfa(issuer) => Some(self.areas.people.profile(principal)?.attributes.mfa),
            _ => Some(false),
        }
    }

    /// Whether a login at the provider of a group alias can have a second factor. `provider` is the alias's `mount`.
    #[must_use]
    pub fn provider_proves_mfa(&self, provider: &str) -> bool {
        let mut proving = self.identity.issuers().filter(|issuer| self.proves_mfa(issuer));
        // A replay of the past has no settings of roles, so there any role may be the provider's.
        proving
            .any(|issuer| self.mount_of_role(issuer).is_none() || self.group_providers(issuer).iter().any(|own| own == provider))
    }

    /// Whether the settings of an issuer's role name claims that prove a second factor.
    pub(crate) fn has_mfa_claims(&self, issuer: &Issuer) -> bool {
        let mount = self.auth_mount(Login::Jwt, issuer.name.as_str()).filter(|_| self.user_claim(issuer).is_some());
        mount.and_then(|mount| self.vault_setting(&mount.role_entry)).is_some_and(|role| role.contains_key(AuthMount::MFA_CLAIMS))
    }

    /// Those of these policies that allow something only with a second factor.
    pub fn policies_needing_mfa<'a>(
        &'a self,
        names: impl IntoIterator<Item = &'a PolicyName>,
    ) -> impl Iterator<Item = &'a PolicyName> {
        names.into_iter().filter(|name| {
            self.policy(name).is_some_and(|policy| policy.native_rules().iter().any(|rule| !rule.deny && rule.conditions.mfa))
        })
    }

    /// Whether a missing groups claim can be taken to mean no groups. If one of the provider's groups denies something, the claim must have
    /// arrived at least once: otherwise a wrong claim name or scope would switch the denial off.
    #[must_use]
    pub fn may_omit_groups(&self, issuer: &Issuer) -> bool {
        let entities = &self.areas.entities;
        let providers = self.group_providers(issuer);
        let has_arrived = |profile: &LoginProfile| {
            profile.attributes.groups.is_some() && self.issuer_of(&profile.principal).is_some_and(|own| own.name == issuer.name)
        };
        let mut aliases = providers.iter().flat_map(|provider| entities.group_aliases_at(provider));
        let denies = |alias: &Alias| entities.policies_of(alias.of).iter().any(|name| self.has_denials(name));
        !aliases.any(denies) || self.areas.people.profiles().any(has_arrived)
    }

    /// Whether a principal may be another person than at `since`: its role has another provider, or its LDAP name was reassigned.
    pub(crate) fn may_be_reassigned(&self, principal: &PrincipalName, since: Stamp) -> bool {
        self.issuer_of(principal).is_some_and(|issuer| self.has_other_provider(issuer, since))
            || self.areas.people.profile(principal).is_some_and(|profile| profile.reassigned > Some(since))
    }

    /// Whether an issuer has got another provider or other keys after `since`, so that its subjects may be other people now.
    pub(crate) fn has_other_provider(&self, issuer: &Issuer, since: Stamp) -> bool {
        self.areas.people.role(&issuer.name).is_some_and(|history| history.updated > since)
    }

    /// What the next login of a principal would be granted. An LDAP user is taken to have the groups of their last login.
    #[must_use]
    pub fn next_grants(&self, principal: &PrincipalName) -> Option<Grants> {
        self.grants_assuming(principal, false)
    }

    /// As `next_grants`, but an LDAP user whose groups are unknown is taken to be in all of them.
    pub(crate) fn possible_grants(&self, principal: &PrincipalName) -> Option<Grants> {
        self.grants_assuming(principal, self.has_unknown_groups(principal))
    }

    /// The token that the next login of a principal would get, without a second factor.
    #[must_use]
    pub fn next_login_token(&self, principal: &PrincipalName) -> Option<Token> {
        self.login_token(Some(principal), &self.next_grants(principal)?)
    }

    /// Whether this is an LDAP user whose groups are not recorded: they last logged in under an earlier release, or have too many.
    #[must_use]
    pub fn has_unknown_groups(&self, principal: &PrincipalName) -> bool {
        self.issuer_of(principal).is_some_and(Issuer::is_ldap) && self.last_groups(principal).is_none()
    }

    fn last_groups(&self, principal: &PrincipalName) -> Option<&Vec<String>> {
        self.areas.people.profile(principal)?.attributes.groups.as_ref()
    }

    fn grants_assuming(&self, principal: &PrincipalName, in_all_groups: bool) -> Option<Grants> {
        let directory = match self.identity.login_source(principal)? {
            LoginSource::User(user) => return Some(user.grants.clone()),
            LoginSource::Machine(machine) => return Some(machine.grants.clone()),
            LoginSource::CertRole(role) => return Some(role.grants.clone()),
            LoginSource::Issuer(issuer) if !issuer.is_ldap() => return Some(issuer.grants.clone()),
            LoginSource::Issuer(directory) => directory,
        };
        let groups = self.last_groups(principal);
        let claim_matches = |(claim, wanted): (&String, &String)| match claim.as_str() {
            PERSON => jwt_principal(&directory.name, wanted).is_ok_and(|named| named == *principal),
            GROUPS => in_all_groups || groups.is_some_and(|groups| groups.binary_search(wanted).is_ok()),
            _ => false,
        };
        // The names of a mount's roles differ only after the prefix of the mount.
        let prefix = directory.name.as_str().rsplit_once('.').map_or("", |(prefix, _)| prefix);
        let roles =
            self.identity.issuers_with_prefix(prefix).filter(|role| role.keys == directory.keys && !role.bound_claims.is_empty());
        let mut grants = directory.grants.clone();
        for role in roles.filter(|role| role.bound_claims.iter().all(claim_matches)) {
            grants.add(&role.grants);
        }
        Some(grants)
    }
}
