//! Serves credential proxies to the program that `run` or `pipeline run` starts.
//!
//! The program's requests arrive at a loopback listener, either through `HTTPS_PROXY` or at a base URL. Each becomes one call to a node,
//! which adds the key. This process never has the key.
//!
//! | module | job |
//! |---|---|
//! | `definitions` | the proxies as the cluster defines them, and the checks before the program starts |
//! | `listener` | accepts connections, and keeps the token valid |
//! | `router` | authenticates a request, and intercepts, tunnels or relays it |
//! | `relay`, `refusal` | one call, and the response when it fails |
//! | `origin`, `links` | an upstream server's address, and the rewriting of links to it |
//! | `certificates`, `trust` | the CA of one run, and the files through which the program trusts it |
//! | `environment` | the program's proxy variables |

mod certificates;
mod definitions;
mod environment;
mod links;
mod listener;
mod origin;
mod refusal;
mod relay;
mod router;
#[cfg(test)]
mod tests;
mod trust;

pub(crate) use self::{definitions::ProxySet, environment::ProxyEnvironment, listener::Listener};
