//! Temporary read access to one secret or folder.

use super::{Grantee, PolicyGrant};
use crate::folder::Folder;
use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::{Capabilities, Conditions, PathPattern, Rule};
use crate::rejection::Rejection;
use crate::token_text::contains_token;
use serde::{Deserialize, Serialize};

/// A grant of a policy that is generated for it, and that is deleted when it ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessGrant {
    /// Who gets the access, and for how long. The leader sets its one policy.
    pub grant: PolicyGrant,
    /// Where the secret or folder is.
    pub environment: EnvironmentName,
    /// A secret, or a folder with its final `/`.
    pub path: String,
}

impl AccessGrant {
    /// A request that has no policy yet.
    #[must_use]
    pub fn new(to: Grantee, environment: EnvironmentName, path: String, ttl_ms: u64) -> AccessGrant {
        AccessGrant { grant: PolicyGrant { to, policies: Vec::new(), ttl_ms }, environment, path }
    }

    /// The secret or folder as users write it: `production:payments/key`.
    #[must_use]
    pub fn location(&self) -> String {
        format!("{}:{}", self.environment, self.path)
    }

    pub(crate) fn is_folder(&self) -> bool {
        self.path.ends_with('/')
    }

    /// The only rule of its policy. A folder cannot be read without listing it.
    ///
    /// # Errors
    /// If the path is a pattern, or names no secret or folder.
    pub fn rule(&self) -> Result<Rule, Rejection> {
        if self.path.is_empty() {
            return Err(Rejection::invalid("name a secret or a folder: for a whole environment, request a policy"));
        }
        if contains_token(&self.path) {
            return Err(Rejection::invalid("the path contains what looks like a token: revoke the token if it is real"));
        }
        let (pattern, capabilities) = if self.is_folder() {
            (format!("{}*", Folder::parse(&self.path)?.as_str()), Capabilities::parse(["read", "list"])?)
        } else {
            (SecretPath::parse(&self.path)?.to_string(), Capabilities::parse(["read"])?)
        };
        Ok(Rule {
            environment: Some(self.environment.clone()),
            path: PathPattern::parse(&pattern)?,
            capabilities,
            deny: false,
            conditions: Conditions::default(),
        })
    }
}
