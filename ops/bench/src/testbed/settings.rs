//! Reads a client configuration from the `client.toml` of a cluster's kit.

use std::path::{Path, PathBuf};

use proto_client::{ClientConfig, Token};
use serde::Deserialize;

use crate::error::BenchError;

/// The keys that the benchmark uses. Any others are for the CLI, and are ignored.
#[derive(Deserialize)]
struct Profile {
    addr: Vec<String>,
    ca_file: Option<PathBuf>,
    token_file: Option<PathBuf>,
    server_name: Option<String>,
}

/// Reads the configuration and the files that it refers to. Their paths are relative to the configuration's directory.
pub(crate) fn read(file: &Path) -> Result<ClientConfig, BenchError> {
    let invalid = |reason: String| BenchError::Settings { path: file.to_owned(), reason };
    let text = std::fs::read_to_string(file).map_err(BenchError::io("read", file))?;
    let profile: Profile = toml::from_str(&text).map_err(|error| invalid(error.to_string()))?;
    let home = file.parent().unwrap_or(Path::new("."));
    let contents = |relative: PathBuf| {
        let path = home.join(relative);
        std::fs::read(&path).map_err(BenchError::io("read", &path))
    };
    let token = profile.token_file.map(contents).transpose()?;
    let token = token.map(|bytes| Token::parse(String::from_utf8_lossy(&bytes).into_owned()));
    Ok(ClientConfig {
        ca_pem: profile.ca_file.map(contents).transpose()?,
        token: token.transpose().map_err(|error| invalid(error.to_string()))?,
        server_name: profile.server_name,
        ..ClientConfig::new(profile.addr)
    })
}
