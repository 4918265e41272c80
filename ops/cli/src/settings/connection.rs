//! Connection settings that a development session stores, and restores in another shell.

use std::{
    ffi::{OsStr, OsString},
    path::{Path, PathBuf},
};

use proto_client::Token;
use proto_text::shell_word;
use serde::{Deserialize, Serialize};

use super::{Session, credentials::TokenOrigin};

const PROFILE_VARIABLE: &str = "HOLDFAST_CONFIG";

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
        Connection {
            addresses: self.addresses.clone(),
            ca_file: self.ca_file.as_deref().map(absolute),
            server_name: self.server_name.clone(),
            certificate: self.certificate.as_ref().map(|(certificate, key)| (absolute(certificate), absolute(key))),
        }
    }

    /// The folder of the profile that a flag or a variable names, which may be a kit.
    pub(crate) fn profile_folder(&self) -> Option<&Path> {
        self.flags
            .profile_file
            .as_deref()?
            .parent()
            .map(|folder| if folder.as_os_str().is_empty() { Path::new(".") } else { folder })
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

    /// The variables with which a child process chooses the same cluster as the flags do, unless it inherits them anyway.
    pub(crate) fn flag_variables(&self, with_certificate: bool) -> Vec<(&'static str, OsString)> {
        let flags = &self.flags;
        let mut files = vec![(PROFILE_VARIABLE, &flags.profile_file), ("HOLDFAST_CA_FILE", &flags.ca_file)];
        if with_certificate {
            files.extend([("HOLDFAST_CERT_FILE", &flags.cert_file), ("HOLDFAST_KEY_FILE", &flags.key_file)]);
        }
        let mut variables = Vec::new();
        for (name, file) in files {
            variables.extend(file.as_deref().filter(|file| !is_inherited(name, file)).map(|file| (name, absolute(file).into())));
        }
        let addresses = flags.addr.join(",");
        if !addresses.is_empty() && !is_inherited("HOLDFAST_ADDR", &addresses) {
            variables.push(("HOLDFAST_ADDR", addresses.into()));
        }
        variables
    }

    /// The token file of the profile that `--profile-file` names, unless `HOLDFAST_CONFIG` names that profile too.
    pub(crate) fn profile_flag_token_file(&self) -> Option<&Path> {
        let is_flag = self.flags.profile_file.as_ref().is_some_and(|file| !is_inherited(PROFILE_VARIABLE, file));
        self.profile_token_file.as_deref().filter(|_| is_flag)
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

fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

/// Whether this process's variable `name` has this value.
fn is_inherited(name: &str, value: impl AsRef<OsStr>) -> bool {
    std::env::var_os(name).is_some_and(|set| set == value.as_ref())
}
