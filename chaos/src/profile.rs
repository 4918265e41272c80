//! Reads the connection settings of an attached cluster from the CLI's configuration file.

use std::path::{Path, PathBuf};

use proto_client::{ClientConfig, Token};
use serde::Deserialize;

use crate::error::RunError;

/// The keys that the runner needs. Other keys are ignored.
#[derive(Deserialize)]
struct Profile {
    addr: Vec<String>,
    ca_file: Option<PathBuf>,
    token_file: Option<PathBuf>,
    server_name: Option<String>,
}

/// Reads the configuration and the files that it names, relative to its own directory. Without a `token_file`, the token comes
/// from `HOLDFAST_TOKEN`.
pub(crate) fn read(file: &Path) -> Result<ClientConfig, RunError> {
    let invalid = |reason: String| RunError::invalid(format!("settings {}", file.display()), reason);
    let text = std::fs::read_to_string(file).map_err(RunError::io("read", file))?;
    let profile: Profile = toml::from_str(&text).map_err(|error| invalid(error.to_string().trim().to_owned()))?;
    let home = file.parent().unwrap_or(Path::new("."));
    let contents = |relative_path: PathBuf| {
        let path = home.join(relative_path);
        std::fs::read(&path).map_err(RunError::io("read", &path))
    };
    let token = match profile.token_file {
        Some(path) => Some(String::from_utf8_lossy(&contents(path)?).into_owned()),
        None => std::env::var("HOLDFAST_TOKEN").ok(),
    };
    let token = token.ok_or_else(|| invalid("it names no token_file, and HOLDFAST_TOKEN is not set".into()))?;
    Ok(ClientConfig {
        ca_pem: profile.ca_file.map(contents).transpose()?,
        token: Some(Token::parse(token).map_err(|error| invalid(error.to_string()))?),
        server_name: profile.server_name,
        ..ClientConfig::new(profile.addr)
    })
}
