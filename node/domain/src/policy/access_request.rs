//! Questions about what somebody may do.

use super::capability::Capability;
use crate::ids::{Accessor, EnvironmentName, PolicyName, PrincipalName, RoleName, Stamp};
use core::net::IpAddr;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What is asked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessRequest {
    /// Who would do it.
    pub whom: TestedCaller,
    /// What.
    pub capability: Capability,
    /// Where; `None` for the system.
    pub environment: Option<EnvironmentName>,
    /// On what.
    pub subject: String,
    /// From where, where that is known.
    pub address: Option<IpAddr>,
    /// When; now where it is not said.
    pub at: Option<Stamp>,
    /// Whether with a second factor, where the token is not to say.
    pub mfa: Option<bool>,
    /// With a token so old, where the token is not to say.
    pub token_age_ms: Option<u64>,
}

/// Who would do it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TestedCaller {
    /// Whoever asks, with the token shown.
    Oneself,
    /// Each live token of this principal.
    Principal(PrincipalName),
    /// This token.
    Token(Accessor),
    /// A token that would hold these.
    Holder {
        /// Its policies.
        policies: Vec<PolicyName>,
        /// Its roles.
        roles: Vec<RoleName>,
    },
}

/// As the journal names it.
impl fmt::Display for TestedCaller {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TestedCaller::Oneself => formatter.write_str("oneself"),
            TestedCaller::Principal(principal) => write!(formatter, "{principal}"),
            TestedCaller::Token(accessor) => write!(formatter, "token {accessor}"),
            TestedCaller::Holder { policies, roles } => {
                let names = policies.iter().map(PolicyName::as_str).chain(roles.iter().map(RoleName::as_str));
                write!(formatter, "holder of {}", names.collect::<Vec<_>>().join(","))
            }
        }
    }
}
