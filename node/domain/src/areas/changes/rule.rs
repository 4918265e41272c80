//! The rule of a protected folder.

use crate::folder::Folder;
use crate::ids::{EnvironmentName, IdentityName, PrincipalName, SecretPath};
use crate::quantity;
use crate::rejection::Rejection;
use crate::rotation::Target;
use crate::secret::SecretType;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Changes below a folder need approval. Where several rules cover a secret, each of them must be met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeRule {
    /// Where the folder is.
    pub environment: EnvironmentName,
    /// Ends in `/`, or is empty for the whole environment.
    pub folder: String,
    /// How many other people must approve. Invariant: at least 1.
    pub approvals: u32,
    /// The writers that need no approval. Invariant: includes every rotation schedule and pull route that can write to the
    /// folder.
    pub exceptions: BTreeSet<Exception>,
}

/// Something that a rule allows: a writer that needs no approval, or automatic application. Adding one weakens the rule.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Exception {
    Principal(PrincipalName),
    Schedule(Target),
    Route(IdentityName),
    /// Requests need no separate step to apply them. The API shows this as the option `auto_apply`, never as an exception.
    AutoApply,
}

impl ChangeRule {
    /// The protected folder as users write it: `production:payments/`.
    #[must_use]
    pub fn location(&self) -> String {
        format!("{}:{}", self.environment, self.folder)
    }

    /// Whether it allows anything that `other` does not.
    #[must_use]
    pub fn is_weaker_than(&self, other: &ChangeRule) -> bool {
        self.approvals < other.approvals || !self.exceptions.is_subset(&other.exceptions)
    }

    /// Whether the last approval applies a request.
    #[must_use]
    pub fn has_auto_apply(&self) -> bool {
        self.exceptions.contains(&Exception::AutoApply)
    }

    /// The principals, schedules and routes that need no approval.
    #[must_use]
    pub fn exempt_writers(&self) -> BTreeSet<&Exception> {
        self.exceptions.iter().filter(|exception| **exception != Exception::AutoApply).collect()
    }

    /// Whether a path can be in both folders.
    pub(crate) fn overlaps(&self, folder: &str) -> bool {
        folder.starts_with(&self.folder) || self.folder.starts_with(folder)
    }

    /// Whether a schedule with this target can rotate a secret in the folder.
    pub(crate) fn is_reached_by(&self, target: &Target) -> bool {
        match target {
            Target::Secret(path) => path.as_str().starts_with(&self.folder),
            Target::Folder(_) | Target::Kind(_) => self.overlaps(target.prefix()),
        }
    }

    /// The refusal of `action`, such as "changing db/password".
    pub(crate) fn refusal(&self, action: String, advice: impl Into<String>) -> Rejection {
        let rule =
            format!("{} is protected, {}", self.location(), quantity::count(self.approvals as usize, "approval", "approvals"));
        Rejection::ApprovalRequired { action, rule, advice: advice.into() }
    }

    pub(super) fn size_hint(&self) -> usize {
        self.folder.len() + self.exceptions.iter().map(|exception| exception.to_string().len() + 8).sum::<usize>()
    }
}

impl Exception {
    /// Parses `schedule:TARGET`, `route:NAME` or a principal.
    ///
    /// # Errors
    /// When a name is invalid.
    pub fn parse(text: &str) -> Result<Exception, Rejection> {
        Ok(match text.split_once(':') {
            Some(("route", name)) => Exception::Route(IdentityName::parse(name)?),
            Some(("schedule", target)) => Exception::Schedule(match target.strip_prefix("type:") {
                Some(kind) => Target::Kind(SecretType::parse(kind)?),
                None if target.ends_with('/') => Target::folder(Folder::parse(target)?)?,
                None => Target::Secret(SecretPath::parse(target)?),
            }),
            _ => Exception::Principal(PrincipalName::parse(text)?),
        })
    }
}

impl fmt::Display for Exception {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Exception::Principal(name) => write!(formatter, "{name}"),
            Exception::Schedule(Target::Kind(kind)) => write!(formatter, "schedule:type:{}", kind.word()),
            Exception::Schedule(target) => write!(formatter, "schedule:{target}"),
            Exception::Route(name) => write!(formatter, "route:{name}"),
            Exception::AutoApply => formatter.write_str("auto-apply"),
        }
    }
}
