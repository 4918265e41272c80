//! The names by which people know a login, as opposed to its principal, which may be an opaque subject.

use crate::identity::{LoginSource, user_principal};
use crate::ids::PrincipalName;
use crate::state::State;
use std::collections::BTreeSet;

/// The names of one login. Those that it lacks are empty.
#[derive(Clone, Copy, Default)]
pub(super) struct LoginNames<'a> {
    /// The name of a user, or the name at the auth mount. An administrator has chosen it, or the claim that it comes from.
    pub(super) account: &'a str,
    pub(super) email: &'a str,
    /// The provider says that it has not verified `email`.
    pub(super) is_unverified: bool,
    pub(super) username: &'a str,
    pub(super) full_name: &'a str,
    /// Earlier email addresses and usernames.
    pub(super) former: &'a [String],
    /// The subject of an OIDC login, as its principal spells it.
    pub(super) subject: &'a str,
}

impl State {
    /// How to show a principal that logs in through an identity provider, such as `ana@example.org (oidc)`. `None` for all others.
    #[must_use]
    pub fn display_name(&self, principal: &str) -> Option<String> {
        let principal = principal.starts_with("jwt/").then(|| PrincipalName::parse(principal).ok()).flatten()?;
        let names = self.login_names(&principal)?;
        let name = [names.email, names.username, names.full_name, names.account].into_iter().find(|name| !name.is_empty())?;
        let provider = self.areas.people.profile(&principal).map(|profile| profile.provider.clone());
        let provider = provider.or_else(|| self.provider_path(&principal)).unwrap_or_else(|| "removed provider".to_owned());
        let name = name.replace(char::is_control, "");
        Some(if names.is_unverified { format!("{name} ({provider}, unverified)") } else { format!("{name} ({provider})") })
    }

    /// The display name of a principal, or else the principal itself.
    #[must_use]
    pub fn label(&self, principal: &PrincipalName) -> String {
        self.display_name(principal.as_str()).unwrap_or_else(|| principal.to_string())
    }

    /// The principals of all users, and of everyone who has logged in through an identity provider.
    pub(super) fn personal_logins(&self) -> impl Iterator<Item = (PrincipalName, LoginNames<'_>)> {
        let users = self.identity.users().map(|user| user_principal(&user.name));
        let profiles = self.areas.people.profiles().map(|profile| profile.principal.clone());
        let aliased = self.areas.entities.entries().filter_map(|entry| entry.alias()).flat_map(|alias| &alias.principals);
        let aliased = aliased.filter(|principal| principal.as_str().starts_with("jwt/")).cloned();
        let all: BTreeSet<PrincipalName> = users.chain(profiles).chain(aliased).collect();
        all.into_iter().filter_map(|principal| self.login_names(&principal).map(|names| (principal, names)))
    }

    /// `None` if the principal is not known as a person's.
    pub(super) fn login_names(&self, principal: &PrincipalName) -> Option<LoginNames<'_>> {
        let issuer = match self.identity.login_source(principal) {
            Some(LoginSource::User(user)) => {
                // A user of another userpass mount has the mount's path before the name by which people know them.
                let username = self.areas.entities.alias_for(principal).map_or("", |(_, alias)| alias.name.as_str());
                return Some(LoginNames { account: user.name.as_str(), username, ..LoginNames::default() });
            }
            Some(LoginSource::Issuer(issuer)) => Some(issuer),
            None if principal.as_str().starts_with("jwt/") => None,
            _ => return None,
        };
        let alias = self.areas.entities.alias_for(principal);
        let profile = self.areas.people.profile(principal);
        let account = alias.map(|(_, alias)| alias.name.as_str()).filter(|name| !name.starts_with("jwt/")).unwrap_or_default();
        // The state's own copy of the principal outlives the caller's.
        let stored = alias.and_then(|(_, alias)| alias.principals.iter().find(|own| *own == principal));
        let stored = stored.or(profile.map(|profile| &profile.principal))?;
        let subject = stored.as_str().splitn(3, '/').nth(2).unwrap_or_default();
        let is_directory = issuer.is_some_and(|issuer| issuer.is_ldap());
        let names = LoginNames { account, subject: if is_directory { "" } else { subject }, ..LoginNames::default() };
        let Some(profile) = profile else {
            // They last logged in under an earlier release.
            let is_person = issuer.map_or(account.contains('@'), |issuer| self.identifies_people(issuer));
            return is_person.then_some(LoginNames { username: if is_directory { subject } else { "" }, ..names });
        };
        let attributes = &profile.attributes;
        Some(LoginNames {
            email: &attributes.email,
            is_unverified: attributes.email_verified == Some(false) && !attributes.email.is_empty(),
            username: &attributes.username,
            full_name: &attributes.name,
            former: &profile.former_names,
            ..names
        })
    }
}
