//! What rules are judged on, and what comes of it.

use super::acl::AclRequest;
use super::condition::ConditionContext;
use super::rule::{Policy, Rule};
use crate::ids::{ClockTime, EnvironmentName, Stamp};
use crate::token::Token;
use core::net::IpAddr;
use std::sync::Arc;

/// Who asks, from where and when: what rules are judged on.
#[derive(Clone, Copy, Debug)]
pub struct AccessContext<'a> {
    /// The token shown.
    pub token: &'a Token,
    /// Where the request came from, where that is known.
    pub address: Option<IpAddr>,
    /// The leader's stamp.
    pub now: Stamp,
    /// The time of day, for rules that apply during certain hours.
    pub clock: ClockTime,
    /// The request to the Vault API that this is part of.
    pub vault: Option<&'a AclRequest>,
}

impl<'a> AccessContext<'a> {
    /// A native request from an unknown address, while the clock agrees with the log.
    #[must_use]
    pub fn at(token: &'a Token, now: Stamp) -> AccessContext<'a> {
        AccessContext { token, address: None, now, clock: now.as_clock_time(), vault: None }
    }

    /// What conditions are judged on.
    #[must_use]
    pub fn condition_context(&self) -> ConditionContext {
        ConditionContext {
            address: self.address,
            now: self.now,
            clock: self.clock,
            mfa: self.token.mfa,
            token_created: self.token.created,
        }
    }

    /// Whether the terms of the token let it act there at all. A token that is bound to environments has no business in the
    /// system either, or it could make itself one that is not.
    #[must_use]
    pub fn is_out_of_scope(&self, environment: Option<&EnvironmentName>) -> bool {
        let bound = &self.token.terms.environments;
        !bound.is_empty() && environment.is_none_or(|requested| !bound.contains(requested))
    }
}

/// The rule that decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleRef {
    /// Its policy.
    pub policy: Arc<Policy>,
    /// Which rule of it, from 0. Invariant: there is one.
    pub index: usize,
}

impl RuleRef {
    /// The rule itself.
    #[must_use]
    pub fn rule(&self) -> &Rule {
        &self.policy.rules[self.index]
    }
}

/// Which rule decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// This rule allows it and none denies it.
    Allowed(RuleRef),
    /// This rule denies it.
    Denied(RuleRef),
    /// No rule that counts is about it.
    NoRule,
    /// The token is bound to other environments.
    OutOfScope,
}

impl Verdict {
    /// Whether the request may go on.
    #[must_use]
    pub fn is_allowed(&self) -> bool {
        matches!(self, Verdict::Allowed(_))
    }

    /// The rule that decided, where one did.
    #[must_use]
    pub fn deciding_rule(&self) -> Option<&RuleRef> {
        match self {
            Verdict::Allowed(matched) | Verdict::Denied(matched) => Some(matched),
            Verdict::NoRule | Verdict::OutOfScope => None,
        }
    }

    /// Why, in the words of a refusal; `token` is the one that was judged.
    #[must_use]
    pub fn reason(&self, token: &Token) -> String {
        match self {
            Verdict::Allowed(matched) => format!("policy {} allows {}", matched.policy.name, matched.rule().path),
            Verdict::Denied(matched) => format!("policy {} denies {}", matched.policy.name, matched.rule().path),
            Verdict::NoRule => crate::rejection::NO_RULE.to_owned(),
            Verdict::OutOfScope => {
                let names: Vec<_> = token.terms.environments.iter().map(EnvironmentName::as_str).collect();
                format!("the token is valid in {} only", names.join(", "))
            }
        }
    }
}
