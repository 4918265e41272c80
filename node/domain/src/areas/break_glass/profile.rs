//! Profiles: who may request emergency access, to what, and who approves it.

use crate::areas::entities::is_group_reference;
use crate::ids::{IdentityName, PolicyName, PrincipalName, RoleName, Stamp};
use crate::limits;
use crate::policy::ROOT;
use crate::rejection::Rejection;
use crate::token_text::contains_token;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// The terms of one kind of emergency access.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// Its name.
    pub name: IdentityName,
    /// Free text.
    pub description: String,
    /// Who may request access.
    pub requesters: Vec<Requester>,
    /// The policies of the grant.
    pub policies: Vec<PolicyName>,
    /// Who may approve: people, and references to groups.
    pub approvers: Vec<Approver>,
    /// How many different people must approve.
    pub approvals: u32,
    /// The longest duration of a grant.
    pub ttl_ms_max: u64,
    /// Whether requesting, approving and activating need a login with a second factor.
    pub require_mfa: bool,
    /// Whether each approval needs an SSH signature.
    pub require_signature: bool,
    /// Who may sign off the review: people, and references to groups. Empty means the approvers.
    pub reviewers: Vec<PrincipalName>,
    /// Time from the end of a grant until its review is overdue.
    pub review_within_ms: u64,
    /// Whether the grant may change who may do what.
    pub allow_permission_changes: bool,
    /// Whether the grant may obtain credentials that outlive it.
    pub allow_lasting_credentials: bool,
    /// Starts at 1 and increases with each change.
    pub version: u64,
    /// When the profile last changed. A user created after this time does not match an entry of the same name in the profile.
    pub updated: Stamp,
    /// Who last changed it.
    pub updated_by: PrincipalName,
}

/// One entry of a profile's requesters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Requester {
    /// One person.
    Person(PrincipalName),
    /// Every person whose login has this role.
    Role(RoleName),
    /// Every member of the group that this refers to.
    Group(PrincipalName),
}

/// A person who may approve, or a group whose members may.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approver {
    /// Their principal, or `group:NAME`.
    pub name: PrincipalName,
    /// Their SSH public keys in OpenSSH format, without comments, so that equal keys are equal texts.
    pub ssh_keys: Vec<String>,
}

impl Requester {
    /// Parses `NAME`, `role:NAME` or `group:NAME`.
    ///
    /// # Errors
    /// When the name is invalid.
    pub fn parse(text: &str) -> Result<Requester, Rejection> {
        Ok(match text.strip_prefix("role:") {
            Some(role) => Requester::Role(RoleName::parse(role)?),
            None => PrincipalName::parse(text)?.into(),
        })
    }
}

impl From<PrincipalName> for Requester {
    fn from(entry: PrincipalName) -> Requester {
        if is_group_reference(&entry) { Requester::Group(entry) } else { Requester::Person(entry) }
    }
}

impl fmt::Display for Requester {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Requester::Person(name) | Requester::Group(name) => write!(formatter, "{name}"),
            Requester::Role(role) => write!(formatter, "role:{role}"),
        }
    }
}

impl Profile {
    /// A profile with default terms that names nobody and grants nothing.
    #[must_use]
    pub fn empty(name: IdentityName, updated_by: PrincipalName) -> Profile {
        Profile {
            name,
            description: String::new(),
            requesters: Vec::new(),
            policies: Vec::new(),
            approvers: Vec::new(),
            approvals: limits::BREAK_GLASS_APPROVALS_MIN,
            ttl_ms_max: limits::BREAK_GLASS_TTL_MS_DEFAULT,
            require_mfa: false,
            require_signature: false,
            reviewers: Vec::new(),
            review_within_ms: limits::BREAK_GLASS_REVIEW_MS_DEFAULT,
            allow_permission_changes: false,
            allow_lasting_credentials: false,
            version: 0,
            updated: Stamp(0),
            updated_by,
        }
    }

    /// The entry that names this approver. `State::profile_approver` also finds the members of groups.
    #[must_use]
    pub fn approver(&self, name: &PrincipalName) -> Option<&Approver> {
        self.approvers.iter().find(|approver| approver.name == *name)
    }

    /// Whether it names this person as an approver or a reviewer.
    pub(crate) fn is_approver_or_reviewer(&self, name: &PrincipalName) -> bool {
        self.approver(name).is_some() || self.reviewers.contains(name)
    }

    /// Who may sign off a review.
    #[must_use]
    pub fn all_reviewers(&self) -> Vec<&PrincipalName> {
        if self.reviewers.is_empty() {
            return self.approvers.iter().map(|approver| &approver.name).collect();
        }
        self.reviewers.iter().collect()
    }

    /// The references to groups in all its lists.
    pub(crate) fn groups(&self) -> BTreeSet<&PrincipalName> {
        let requesters = self.requesters.iter().filter_map(|requester| match requester {
            Requester::Group(group) => Some(group),
            Requester::Person(_) | Requester::Role(_) => None,
        });
        let deciders = self.approvers.iter().map(|approver| &approver.name).chain(&self.reviewers);
        requesters.chain(deciders.filter(|entry| is_group_reference(entry))).collect()
    }

    /// Validates the profile's own fields, without consulting the state.
    pub(crate) fn check(&self) -> Result<(), Rejection> {
        let min = limits::BREAK_GLASS_APPROVALS_MIN;
        let max = limits::APPROVALS_MAX;
        let why = if self.name.as_str() == ROOT {
            "the name root is reserved for the reviews of `operator root`: choose another name".to_owned()
        } else if self.description.len() > limits::TEXT_BYTES_MAX {
            format!("the description is longer than {} bytes", limits::TEXT_BYTES_MAX)
        } else if self.requesters.is_empty() || self.policies.is_empty() {
            "a profile needs at least one requester and one policy".to_owned()
        } else if !(min..=max).contains(&self.approvals) {
            format!("a profile must require {min} to {max} approvals, not {}", self.approvals)
        } else if !(1000..=limits::BREAK_GLASS_TTL_MS_MAX).contains(&self.ttl_ms_max) || !self.ttl_ms_max.is_multiple_of(1000) {
            "the longest duration of a grant must be 1 second to 4 hours, in whole seconds".to_owned()
        } else if !(1000..=limits::BREAK_GLASS_REVIEW_MS_MAX).contains(&self.review_within_ms) {
            "the time for a review must be 1 second to 30 days".to_owned()
        } else {
            return self.check_lists();
        };
        Err(Rejection::invalid(why))
    }

    fn check_lists(&self) -> Result<(), Rejection> {
        check_list("requester", self.requesters.iter())?;
        check_list("policy", self.policies.iter())?;
        check_list("approver", self.approvers.iter().map(|approver| &approver.name))?;
        check_list("reviewer", self.reviewers.iter())?;
        let mut keys = BTreeSet::new();
        for Approver { name, ssh_keys } in &self.approvers {
            if is_group_reference(name) && (self.require_signature || !ssh_keys.is_empty()) {
                return Err(Rejection::invalid(format!(
                    "{name} cannot sign approvals, because an SSH key must identify one person: name each approver"
                )));
            }
            let max = limits::BREAK_GLASS_KEYS_MAX;
            let max_bytes = limits::BREAK_GLASS_KEY_BYTES_MAX;
            if ssh_keys.len() > max || ssh_keys.iter().any(|key| key.len() > max_bytes) {
                return Err(Rejection::invalid(format!("{name} can have at most {max} SSH keys of {max_bytes} bytes")));
            }
            if !ssh_keys.iter().all(|key| keys.insert(key)) {
                return Err(Rejection::invalid(format!(
                    "an SSH key of {name} is listed twice: each key must identify one person"
                )));
            }
        }
        Ok(())
    }
}

fn check_list<T: Ord + fmt::Display>(what: &str, entries: impl ExactSizeIterator<Item = T>) -> Result<(), Rejection> {
    if entries.len() > limits::BREAK_GLASS_PEOPLE_MAX {
        return Err(Rejection::invalid(format!(
            "a profile's {what} list has at most {} entries",
            limits::BREAK_GLASS_PEOPLE_MAX
        )));
    }
    let mut seen = BTreeSet::new();
    for entry in entries {
        let name = entry.to_string();
        if contains_token(&name) {
            return Err(Rejection::invalid(format!("the {what} list contains what looks like a token: remove it")));
        }
        if !seen.insert(entry) {
            return Err(Rejection::invalid(format!("{what} {name} is listed twice")));
        }
    }
    Ok(())
}
