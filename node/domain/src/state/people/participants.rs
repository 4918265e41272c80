//! Resolves the names in a list of people who get a duty, such as the approvers of a break-glass profile.

use super::groups::reference_to;
use crate::areas::entities::{Entry, group_name};
use crate::identity::Issuer;
use crate::ids::PrincipalName;
use crate::limits;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;

impl State {
    /// The name itself, if it needs no resolving: it is a user, or a principal with a slash.
    #[must_use]
    pub fn exact_login(&self, name: &str) -> Option<PrincipalName> {
        PrincipalName::parse(name).ok().filter(|principal| name.contains('/') || self.identity.login_source(principal).is_some())
    }

    /// The entries that a list stores for a name.
    ///
    /// An exact principal or user name is unchanged. A group is stored as a reference, so that the list follows its members. Any other
    /// name is a person's, and gives their enabled logins that are local users, or come from an issuer that `qualifies` accepts.
    ///
    /// # Errors
    /// If the name is unknown or ambiguous, if users can choose it themselves, or if the person has no such login.
    pub fn participants_named(&self, name: &str, qualifies: fn(&Issuer) -> bool) -> Result<Vec<PrincipalName>, Rejection> {
        if let Some(group) = self.group_meant_by(name)? {
            return Ok(vec![reference_to(group)?]);
        }
        if let Some(exact) = self.exact_login(name) {
            return Ok(vec![exact]);
        }
        let is_eligible = |login: &PrincipalName| {
            self.can_log_in(login) && (!login.as_str().contains('/') || self.issuer_of(login).is_some_and(qualifies))
        };
        let found: Vec<PrincipalName> = self.person_to_trust(name)?.principals.into_iter().filter(is_eligible).collect();
        if found.is_empty() {
            return Err(Rejection::invalid(format!(
                "{name} cannot take part: that needs an enabled user, or an OIDC or LDAP login"
            )));
        }
        Ok(found)
    }

    /// The group that a name stands for. Without `group:`, a person with that name comes first.
    fn group_meant_by(&self, name: &str) -> Result<Option<&Entry>, Rejection> {
        let Some(name) = group_name(name) else {
            let group = self.areas.entities.find(true, name.trim());
            return Ok(group.filter(|_| matches!(self.find_person(name), Ok(None))).map(|group| &**group));
        };
        let missing = || Rejection::missing(ObjectKind::Group, limits::truncate(name.to_owned(), limits::ENTITY_NAME_BYTES_MAX));
        self.find_group(name).map(|group| Some(&**group)).ok_or_else(missing)
    }
}
