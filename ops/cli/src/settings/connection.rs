//! Connection settings that a development session stores, and restores in another shell.

use std::path::{Path, PathBuf};

use proto_client::Token;
use proto_text::shell_word;
use serde::{Deserialize, Serialize};

use super::{Session, credentials::TokenOrigin, xdg_dir};

/// How a cluster is reached.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Connection {
    addresses: Vec<String>,
    ca_file: Option<PathBuf>,
    server_name: Option<String>,
    certificate: Option<(PathBuf, PathBuf)>,
}

impl Connection {
    /// The variables with which a shell reaches the same cluster.
    pub(crate) fn shell_assignments(&self) -> String {
        let ca_file = self.ca_file.as_ref().map(|file| format!(" HOLDFAST_CA_FILE={}", shell_word(&file.display().to_string())));
        format!("HOLDFAST_ADDR={}{}", shell_word(&self.addresses.join(",")), ca_file.unwrap_or_default())
    }
}

impl Session {
    /// Returns the connection settings with absolute paths, so that they work from any directory.
    pub(crate) fn connection(&self) -> Connection {
        let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        Connection {
            addresses: self.addresses.clone(),
            ca_file: self.ca_file.as_deref().map(absolute),
            server_name: self.server_name.clone(),
            certificate: self.certificate.as_ref().map(|(certificate, key)| (absolute(certificate), absolute(key))),
        }
    }

    /// Whether both have a node in common.
    pub(crate) fn is_same_cluster(&self, connection: &Connection) -> bool {
        self.addresses.iter().any(|address| connection.addresses.contains(address))
    }

    /// Whether a flag or a variable names another cluster.
    pub(crate) fn selects_other_cluster(&self, connection: &Connection) -> bool {
        (!self.flags.addr.is_empty() || self.flags.profile_file.is_some()) && !self.is_same_cluster(connection)
    }

    pub(crate) fn has_token_flag(&self) -> bool {
        self.flags.token_file.is_some()
    }

    /// Whether a login is stored for this cluster, with another token than the one in use.
    pub(crate) fn has_other_login(&self) -> bool {
        self.load_login().is_ok_and(|(_, login)| !self.uses_token(&login))
    }

    pub(crate) fn uses_token(&self, token: &Token) -> bool {
        self.token.as_ref().is_some_and(|own| own.expose() == token.expose())
    }

    /// Whether the user chose the timeout.
    pub(crate) fn has_explicit_timeout(&self) -> bool {
        self.flags.timeout.is_some()
    }

    pub(crate) fn token(&self) -> Option<&Token> {
        self.token.as_ref()
    }

    /// The file that the token came from.
    pub(crate) fn token_file(&self) -> Option<&Path> {
        match &self.token_origin {
            TokenOrigin::File(path) => Some(path),
            TokenOrigin::Login => self.login_file.as_deref(),
            TokenOrigin::Missing | TokenOrigin::Withheld | TokenOrigin::Variable(_) => None,
        }
    }

    /// The same settings for a stored connection and its token, which was read from `file`.
    pub(crate) fn with_connection(&self, connection: &Connection, token: Token, file: PathBuf) -> Session {
        let Connection { addresses, ca_file, server_name, certificate } = connection.clone();
        let token = Some(token);
        let token_origin = TokenOrigin::File(file);
        Session { addresses, has_address: true, ca_file, server_name, certificate, token, token_origin, ..self.clone() }
    }
}

/// `$XDG_STATE_HOME/holdfast`.
pub(crate) fn state_home() -> Option<PathBuf> {
    xdg_dir(&|name| std::env::var(name).ok(), "XDG_STATE_HOME", ".local/state")
}

/// `$XDG_CACHE_HOME/holdfast`.
pub(crate) fn cache_home() -> Option<PathBuf> {
    xdg_dir(&|name| std::env::var(name).ok(), "XDG_CACHE_HOME", ".cache")
}
