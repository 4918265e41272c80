//! The input and the result of policy evaluation.

use super::acl::AclRequest;
use super::rule::{Policy, Rule};
use super::token_scope::TokenScope;
use crate::ids::{ClockTime, EnvironmentName, IdentityName, Stamp};
use crate::rejection::{Access, NO_RULE, Rejection};
use crate::token::Token;
use core::net::IpAddr;
use std::sync::Arc;

/// The token, address and time that rules are evaluated against.
#[derive(Clone, Copy, Debug)]
pub struct AccessContext<'a> {
    /// The presented token.
    pub token: &'a Token,
    /// The client address, if known.
    pub address: Option<IpAddr>,
    /// The leader's log time.
    pub now: Stamp,
    /// The time of day, for rules that apply during certain hours.
    pub clock: ClockTime,
    /// The request to the Vault API that this is part of.
    pub vault: Option<&'a AclRequest>,
}

impl<'a> AccessContext<'a> {
    /// The context of a native request from an unknown address, with clock time equal to log time.
    #[must_use]
    pub fn at(token: &'a Token, now: Stamp) -> AccessContext<'a> {
        AccessContext { token, address: None, now, clock: now.as_clock_time(), vault: None }
    }

    /// Whether the token is bound to environments other than this one. A bound token cannot access the system (`None`) either, or
    /// it could create an unbound token.
    #[must_use]
    pub fn is_out_of_scope(&self, environment: Option<&EnvironmentName>) -> bool {
        let bound = &self.token.terms.environments;
        !bound.is_empty() && environment.is_none_or(|requested| !bound.contains(requested))
    }
}

/// A reference to one rule of a policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleRef {
    /// Its policy.
    pub policy: Arc<Policy>,
    /// The rule's index in the policy. Invariant: in bounds.
    pub index: usize,
}

impl RuleRef {
    /// The rule itself.
    #[must_use]
    pub fn rule(&self) -> &Rule {
        &self.policy.rules[self.index]
    }
}

/// The result of evaluating a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// This rule allows it and none denies it.
    Allowed(RuleRef),
    /// This rule denies it.
    Denied(RuleRef),
    /// No rule applies.
    NoRule,
    /// The token is bound to other environments.
    OutOfScope,
    /// The token has this scope, which does not include the request.
    Restricted(Box<TokenScope>),
    /// The token is a pipeline's, and the secret is the key of this proxy of that pipeline.
    ProxyKey(IdentityName),
}

impl Verdict {
    /// Whether the request is allowed.
    #[must_use]
    pub fn is_allowed(&self) -> bool {
        matches!(self, Verdict::Allowed(_))
    }

    /// The deciding rule, if any.
    #[must_use]
    pub fn deciding_rule(&self) -> Option<&RuleRef> {
        match self {
            Verdict::Allowed(matched) | Verdict::Denied(matched) => Some(matched),
            Verdict::NoRule | Verdict::OutOfScope | Verdict::Restricted(_) | Verdict::ProxyKey(_) => None,
        }
    }

    /// Explains the verdict for an error message. `token` is the token that was evaluated.
    #[must_use]
    pub fn reason(&self, token: &Token) -> String {
        match self {
            Verdict::Allowed(matched) => format!("policy {} allows {}", matched.policy.name, matched.rule().path),
            Verdict::Denied(matched) => format!("policy {} denies {}", matched.policy.name, matched.rule().path),
            Verdict::NoRule => NO_RULE.to_owned(),
            Verdict::Restricted(scope) => format!("the token is {scope}"),
            Verdict::ProxyKey(proxy) => format!("it is the key of proxy {proxy}, which the pipeline may use but not see"),
            Verdict::OutOfScope => {
                let names: Vec<_> = token.terms.environments.iter().map(EnvironmentName::as_str).collect();
                format!("the token is valid in {} only", names.join(", "))
            }
        }
    }

    /// The rejection of `access`, which this verdict does not allow.
    pub(crate) fn denial(&self, access: Access, token: &Token) -> Rejection {
        match self {
            Verdict::NoRule => Rejection::no_rule(access),
            _ => Rejection::denied(access, self.reason(token)),
        }
    }
}
