//! What a policy can be granted to.

use crate::areas::entities::Entry;
use crate::ids::{IdentityName, PrincipalName};
use crate::limits;
use crate::rejection::Rejection;
use crate::token_text::contains_token;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A holder of policies, which need not exist yet. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Grantee {
    User(IdentityName),
    Machine(IdentityName),
    Entity(String),
    Group(String),
    Issuer(IdentityName),
    CertRole(IdentityName),
}

impl Grantee {
    /// Parses `KIND/NAME`.
    ///
    /// # Errors
    /// When the kind is unknown or the name is invalid.
    pub fn parse(text: &str) -> Result<Grantee, Rejection> {
        let is_name = |name: &str| (1..=limits::ENTITY_NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control);
        match text.split_once('/').filter(|(_, name)| is_name(name) && !contains_token(name)) {
            Some(("user", name)) => Ok(Grantee::User(IdentityName::parse(name)?)),
            Some(("machine", name)) => Ok(Grantee::Machine(IdentityName::parse(name)?)),
            Some(("entity", name)) => Ok(Grantee::Entity(name.to_owned())),
            Some(("group", name)) => Ok(Grantee::Group(name.to_owned())),
            Some(("issuer", name)) => Ok(Grantee::Issuer(IdentityName::parse(name)?)),
            Some(("cert-role", name)) => Ok(Grantee::CertRole(IdentityName::parse(name)?)),
            _ => Err(Rejection::invalid(
                "name who gets the policies as user/NAME, machine/NAME, entity/NAME, group/NAME, issuer/NAME or cert-role/NAME, \
                 or by the email address of a person who has logged in",
            )),
        }
    }

    /// The user, machine or login role through which a principal logs in.
    pub(crate) fn from_principal(principal: &PrincipalName) -> Option<Grantee> {
        let mut parts = principal.as_str().split('/');
        let grantee = match (parts.next()?, parts.next()) {
            (name, None) => IdentityName::parse(name).map(Grantee::User),
            ("machine", Some(name)) => IdentityName::parse(name).map(Grantee::Machine),
            ("cert", Some(name)) => IdentityName::parse(name).map(Grantee::CertRole),
            ("jwt", Some(name)) => IdentityName::parse(name).map(Grantee::Issuer),
            _ => return None,
        };
        grantee.ok()
    }

    pub(crate) fn from_entry(entry: &Entry) -> Grantee {
        let name = entry.name().to_owned();
        if entry.group().is_some() { Grantee::Group(name) } else { Grantee::Entity(name) }
    }

    /// Its kind and its name.
    pub(crate) fn parts(&self) -> (&'static str, &str) {
        match self {
            Grantee::User(name) => ("user", name.as_str()),
            Grantee::Machine(name) => ("machine", name.as_str()),
            Grantee::Entity(name) => ("entity", name.as_str()),
            Grantee::Group(name) => ("group", name.as_str()),
            Grantee::Issuer(name) => ("issuer", name.as_str()),
            Grantee::CertRole(name) => ("cert-role", name.as_str()),
        }
    }

    /// The path on which the `identities` capability is checked for this grantee.
    #[must_use]
    pub fn subject(&self) -> String {
        if matches!(self, Grantee::Entity(_) | Grantee::Group(_)) { self.to_string() } else { self.parts().1.to_owned() }
    }
}

impl fmt::Display for Grantee {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, name) = self.parts();
        write!(formatter, "{kind}/{name}")
    }
}
