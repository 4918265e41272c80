//! Limits of credential proxies.

/// Proxies in a cluster.
pub const PROXIES_MAX: usize = 1_000;
/// Rules of one proxy.
pub const PROXY_RULES_MAX: usize = 64;
/// One rule, with its methods.
pub const PROXY_RULE_BYTES_MAX: usize = 512;
/// Placeholder variables of one proxy, and URL variables.
pub const PROXY_VARIABLES_MAX: usize = 16;
/// The name of a variable, header, field or basic-auth user, and the path of a URL variable.
pub const PROXY_TEXT_BYTES_MAX: usize = 128;
/// One word of a header's prefix. It is shorter than a key, so that a pasted key is not recorded.
pub const PROXY_PREFIX_WORD_BYTES_MAX: usize = 19;
/// An HTTP method.
pub const PROXY_METHOD_BYTES_MAX: usize = 20;
/// The path and query of a call.
pub const PROXY_TARGET_BYTES_MAX: usize = 16 * 1024;
/// How often a path may be percent-encoded.
pub const PROXY_ENCODINGS_MAX: usize = 3;
/// Callers that one proxy remembers. The one with the oldest call makes room.
pub const PROXY_CALLERS_MAX: usize = 1_024;
/// The shortest window of a rate limit.
pub const PROXY_WINDOW_MS_MIN: u64 = 1_000;
/// The longest window of a rate limit.
pub const PROXY_WINDOW_MS_MAX: u64 = 31 * 24 * 60 * 60 * 1000;
/// The shortest time between two records of an echo from one proxy.
pub const PROXY_ECHO_INTERVAL_MS: u64 = 60 * 1000;
