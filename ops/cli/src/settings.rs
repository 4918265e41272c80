//! The settings of a command. Each comes from the first of: a flag, a variable, the project file, the profile.
//!
//! The project file can give only the environment and the folders, never the server, the CA or the token.

mod client;
mod connection;
mod credentials;
mod environment;
mod folders;
mod globals;
mod login;
mod profile;
mod project_file;
mod proxy_name;
mod resolve;
pub(crate) mod session_paths;
#[cfg(test)]
mod tests;
mod timelines;
mod unquoted;

use std::{
    any::Any,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use proto_client::Token;

pub(crate) use self::client::LONG_TIMEOUT;
use self::credentials::{TokenOrigin, login_name, read_token};
pub(crate) use self::{
    connection::Connection,
    credentials::{GRANTS_FOLDER, WITHHELD_TOKEN_FILE},
    globals::Globals,
    project_file::{
        ENVIRONMENT_DEFAULT, OVERRIDE_FILE, PROJECT_FILE, PROJECT_HEADER, PROXIES_MAX, ProjectFile, TemplateConfig,
        VERSION as PROJECT_VERSION, has_trusted_owner, resolve_path,
    },
    proxy_name::ProxyName,
    unquoted::Unquoted,
};
pub(crate) use crate::xdg::{EnvLookup, cache_home, state_home};
use crate::{exit::Failure, output::Output, secret_file, xdg::xdg_dir};

const ADDRESS_DEFAULT: &str = "https://127.0.0.1:7100";

/// A project view. Views are built on the settings, so this module cannot name their type.
pub(crate) type ErasedView = Arc<dyn Any + Send + Sync>;

/// The resolved settings and the output of one CLI invocation. Not to be confused with a development session.
#[derive(Clone)]
pub(crate) struct Session {
    /// The values of flags and environment variables, before the profile is applied.
    flags: Globals,
    pub(crate) out: Output,
    pub(crate) yes: bool,
    pub(crate) addresses: Vec<String>,
    /// Whether a setting names the addresses. Otherwise they are the default.
    has_address: bool,
    /// The environment that overrides the project file's and the profile's.
    environment: Option<String>,
    project_root: Option<PathBuf>,
    project_environment: Arc<OnceLock<String>>,
    project_folder: Arc<OnceLock<Option<String>>>,
    /// What [`Session::project_view`] has opened, one for each environment.
    pub(crate) project_views: Arc<Mutex<Vec<ErasedView>>>,
    profile_environment: Option<String>,
    ca_file: Option<PathBuf>,
    certificate: Option<(PathBuf, PathBuf)>,
    /// The name in the nodes' certificates, where it is not the host of the address.
    pub(crate) server_name: Option<String>,
    token: Option<Token>,
    /// Where that token came from.
    token_origin: TokenOrigin,
    /// The profile's token file, if it exists. Another token may take precedence.
    profile_token_file: Option<PathBuf>,
    /// The setup code file of the profile's kit, if it has one.
    pub(crate) setup_code_file: Option<PathBuf>,
    /// The file that stores the login token for this cluster.
    login_file: Option<PathBuf>,
    /// The environment variable that overrides the stored login token, if one is set.
    pub(crate) token_variable: Option<&'static str>,
    /// How long one call may take.
    pub(crate) timeout: Duration,
}

/// A variable of this process's environment, without quotes around it.
pub(crate) fn variable(name: &str) -> Option<String> {
    Some(storage_backup::trim_value(&std::env::var(name).ok()?).to_owned())
}

/// CI services set `CI` to `true`, `1` or their own name.
pub(crate) fn is_ci() -> bool {
    std::env::var("CI").is_ok_and(|value| !["", "0", "false", "no", "off"].contains(&value.trim().to_ascii_lowercase().as_str()))
}

impl Session {
    /// Returns the hint to show when the cluster rejects the token in use.
    pub(crate) fn token_advice(&self) -> String {
        self.token_origin.advice()
    }

    /// The profile that `--profile-file` or `HOLDFAST_CONFIG` names.
    pub(crate) fn profile_file(&self) -> Option<&Path> {
        self.flags.profile_file.as_deref()
    }

    /// The cluster's addresses as a file name.
    fn login_name(&self) -> String {
        login_name(&self.addresses)
    }

    /// Stores the login token for this cluster, replacing the previous one. Returns the file's path.
    pub(crate) fn save_login(&self, text: &str) -> Result<PathBuf, Failure> {
        let path = self.login_file.clone().ok_or_else(|| {
            let why = "neither XDG_STATE_HOME nor HOME is set";
            Failure::usage("there is no place to store the token", why, "give --out FILE, or -o raw to print it")
        })?;
        secret_file::write_private(&path, zeroize::Zeroizing::new(format!("{text}\n")).as_bytes())?;
        Ok(path)
    }

    /// Loads the stored login token for this cluster, with its path.
    pub(crate) fn load_login(&self) -> Result<(PathBuf, Token), Failure> {
        let stored = self.login_file.clone().filter(|path| path.is_file());
        let path = stored.ok_or_else(|| {
            Failure::usage("nobody is logged in", "no login token is stored for this cluster", "run `holdfast login` first")
        })?;
        let token = read_token(&path)?;
        Ok((path, token))
    }
}
