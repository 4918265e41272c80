//! Authorization: policies, roles and their evaluation.
//!
//! A token has the rules of its policies and of its roles' policies. Their origin and order do not matter. A missing policy or
//! role grants nothing.
//!
//! # Which rule decides
//!
//! 1. A token that is bound to environments has no permissions in other environments or in the system.
//! 2. A rule *matches* a request if it covers its capability, environment and path.
//! 3. A matching rule *applies* if all its conditions hold.
//! 4. If any deny rule applies, the request is denied, however specific the allow rules are.
//! 5. Otherwise, if any allow rule applies, it is allowed.
//! 6. Otherwise it is denied.
//!
//! A rule for the environment `*` covers every environment and the system; a rule for one environment covers only that. Address
//! conditions fail closed: for an unknown address, they hold in deny rules and not in allow rules.
//!
//! Signing, and changing a certificate authority, needs an allow rule that names its folder ([`authorities`]).
//!
//! Vault API settings for policies, roles and mounts are stored as secrets. Changing one requires a second permission
//! ([`vault_settings`]).
//!
//! Policies that were written through the Vault API have their own model ([`acl`]).
//!
//! Listing a prefix is denied if an applicable deny rule for `list` covers every possible path under it, and otherwise allowed if
//! an allow rule could match some path there. The result shows only paths that may themselves be listed.
//!
//! `ops/docs/use/policies.md` explains this to policy authors, and `tests/it/oracle` is a simple reference implementation.

mod access_request;
pub mod acl;
pub mod authorities;
mod cache;
mod capability;
mod condition;
mod explain;
mod grants;
mod overlap;
mod pattern;
pub(crate) mod proxy_paths;
mod role;
mod rule;
mod token_scope;
mod tree;
pub mod vault_settings;
mod verdict;
mod view;

pub use access_request::{AccessRequest, TestedCaller};
pub(crate) use cache::GrantsCache;
pub use capability::{Capabilities, Capability};
pub use condition::{ConditionContext, Conditions, Hours, UnmetCondition};
pub use explain::{Explanation, MatchedRule};
pub use grants::Grants;
pub use pattern::PathPattern;
pub use role::Role;
pub use rule::{Policy, Rule};
pub use token_scope::TokenScope;
pub use verdict::{AccessContext, RuleRef, Verdict};
pub use view::{PolicyView, Summary};

/// The policy that allows everything. It exists from the start and cannot be changed.
pub const ROOT: &str = "root";
/// The principal under which the audit log records what the cluster itself does, such as its initialization and rotations.
pub const SYSTEM_PRINCIPAL: &str = "holdfast";
