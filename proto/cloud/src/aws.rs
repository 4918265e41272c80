//! AWS: settings, credentials and signatures.

pub mod arn;
pub mod config;
pub mod credentials;
pub mod error_code;
pub(crate) mod outbound_token;
pub mod partition;
mod shared_file;
pub mod sigv4;
