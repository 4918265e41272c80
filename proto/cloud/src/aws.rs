//! AWS: settings, credentials and signatures.

pub mod config;
pub mod credentials;
pub mod error_code;
pub mod partition;
mod shared_file;
pub mod sigv4;
