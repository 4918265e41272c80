//! Vault ACL policies, and the requests that they authorize. `state::acl` evaluates them.

mod constraints;
mod default;
pub(crate) mod index;
pub(crate) mod pattern;
mod request;
mod rule;
pub(crate) mod template;

pub use constraints::{Constraints, ParameterValue};
pub(crate) use default::BUILT_IN;
pub use default::{DEFAULT_POLICY, default_capabilities, default_text};
pub use request::{AclPath, AclPathKind, AclRequest, Scope};
pub use rule::{AclCapabilities, AclCapability, AclPolicy, AclRule};
pub use template::is_template;
