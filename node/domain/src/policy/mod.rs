//! Who may do what, where.
//!
//! A token's rules are those of its policies and those of the policies of its roles, all together: it makes no difference which
//! of them a rule came from, nor in which order they stand. A policy or role that is not there gives nothing.
//!
//! # Which rule decides
//!
//! 1. A token that is bound to environments has no rights in any other environment, nor in the system.
//! 2. A rule is *about* a request when it names its capability, its environment (a rule for `*` is about every environment and
//!    about the system; a rule for one environment is about that one and not about the system), and a pattern that its path fits.
//! 3. A rule that is about a request *counts* when all its conditions hold. An address that is not known fits no address
//!    condition: an allowing rule with one does not count then, and a denying rule with one counts, because doubt gives nothing away.
//! 4. If any denying rule counts, the request is denied: however specific its pattern, whatever allows it.
//! 5. Otherwise, if any allowing rule counts, it is allowed.
//! 6. Otherwise it is denied.
//!
//! What clients of Vault have said of policies, roles and mounts stands in secrets. Changing one of those takes a second right
//! ([`vault_settings`]).
//!
//! Policies that were written through the Vault API have their own model ([`acl`]).
//!
//! A listing under a prefix is denied when a denying rule for `list` counts that covers all that could stand there, allowed when
//! an allowing one could fit something there, and shows only the paths that may be listed themselves.
//!
//! `ops/docs/use/policies.md` says the same to whoever writes policies; `tests/it/oracle` says it a third time, too simply to be wrong.

mod access_request;
pub mod acl;
mod cache;
mod capability;
mod condition;
mod explain;
mod grants;
mod overlap;
mod pattern;
mod role;
mod rule;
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
pub use verdict::{AccessContext, RuleRef, Verdict};
pub use view::{PolicyView, Summary};

/// The policy that allows everything. It exists from the start and cannot be changed.
pub const ROOT: &str = "root";
/// The principal under which the audit log records what the cluster itself does, such as its initialization and rotations.
pub const SYSTEM_PRINCIPAL: &str = "holdfast";
