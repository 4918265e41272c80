//! The input of a policy test.

use super::capability::Capability;
use crate::ids::{Accessor, EnvironmentName, PolicyName, PrincipalName, RoleName, Stamp};
use core::net::IpAddr;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A hypothetical request to evaluate against the policies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessRequest {
    /// The caller to test.
    pub whom: TestedCaller,
    /// The requested capability.
    pub capability: Capability,
    /// The environment; `None` for the system.
    pub environment: Option<EnvironmentName>,
    /// The path or name of the resource.
    pub subject: String,
    /// The client address, if known.
    pub address: Option<IpAddr>,
    /// The time of the request; `None` for now.
    pub at: Option<Stamp>,
    /// Overrides whether the token's login used a second factor.
    pub mfa: Option<bool>,
    /// Overrides the token's age.
    pub token_age_ms: Option<u64>,
}

/// The caller that a policy test evaluates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TestedCaller {
    /// The calling token.
    Oneself,
    /// Each live token of this principal.
    Principal(PrincipalName),
    /// This token.
    Token(Accessor),
    /// A hypothetical token with these policies and roles.
    Holder {
        /// Its policies.
        policies: Vec<PolicyName>,
        /// Its roles.
        roles: Vec<RoleName>,
    },
}

/// The form that the journal records.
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
