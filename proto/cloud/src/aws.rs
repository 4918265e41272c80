//! AWS: settings, credentials and signatures.

pub mod arn;
pub mod config;
pub mod credentials;
pub(crate) mod outbound_token;
pub mod partition;
mod shared_file;
pub mod sigv4;
