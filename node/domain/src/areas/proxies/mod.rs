//! Credential proxies: a node adds a stored key to a caller's HTTPS request, so that the caller uses the key without seeing it.
//!
//! No record contains the path, query, headers or body of a request.

mod command;
mod event;
mod header;
mod origin;
mod proxy;
mod request;
mod rule;
mod state;
mod usage;
mod variables;

pub use crate::policy::proxy_paths::{FOLDER, proxy_path};
pub use command::{ProxiesCommand, ProxiesSystemCommand};
pub use event::{ProxiesEvent, SecretUse};
pub use header::KeyHeader;
pub use origin::Origin;
pub(crate) use proxy::SHOWING;
pub use proxy::{Proxy, ProxySettings, RateLimit, SettingsText};
pub use request::ProxyRequest;
pub use rule::AllowRule;
pub use state::{Proxies, ProxiesRow};
pub use usage::{CallerUsage, Usage, UsageRow};
pub use variables::UrlVariable;
