//! Vault's ACL policies, evaluated as Vault and OpenBao evaluate them.
//!
//! # A request to the Vault API
//!
//! The node that takes the request describes it as an [`AclRequest`](crate::policy::acl::AclRequest), which travels with every command that the request leads to.
//!
//! 1. The rules of all the token's Vault policies are merged, and the most specific pattern decides alone ([`Acl`]).
//! 2. If it allows the request, the token has the capabilities that the request's commands need. Native deny rules and environment bindings
//!    still apply, and whatever has native policies stays out of reach (`delegation`).
//! 3. If it says `deny`, the request is refused. Otherwise the token's native policies decide, if it has any.
//!
//! # A request through gRPC or REST
//!
//! A capability on a path is granted only if the policies allow the same work through the Vault API (`routes`). System capabilities never are.
//!
//! The native rules that are stored under the name of a Vault policy only summarize it ([`Summary`](crate::policy::Summary)).

mod delegation;
mod evaluation;
mod native;
mod routes;
mod rules;
mod templates;
mod upgrade;

pub use delegation::Delegation;
pub(crate) use delegation::{Extent, Target};
pub(crate) use evaluation::MatchedRule;
pub use evaluation::{Acl, AclDecision};
pub use upgrade::{Difference, TranslatedPolicy};
