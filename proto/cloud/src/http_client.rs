//! The base of the server's HTTP clients, and of those that fetch cloud credentials.

use reqwest::{ClientBuilder, redirect};

/// Follows no redirect, which could send a credential anywhere. Uses the proxy variables unless the caller sets its own proxy or none.
#[expect(clippy::disallowed_methods, reason = "the server's one builder")]
pub fn builder() -> ClientBuilder {
    ClientBuilder::new().redirect(redirect::Policy::none()).user_agent(concat!("holdfast/", env!("CARGO_PKG_VERSION")))
}

/// Formats an error with all its causes, since the outermost alone is rarely informative.
pub fn chain(error: &dyn std::error::Error) -> String {
    std::iter::successors(error.source(), |cause| cause.source())
        .fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}
