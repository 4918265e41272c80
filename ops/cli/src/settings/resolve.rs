//! Resolves the settings of every command from their sources.

use std::{sync::Arc, time::Duration};

use super::{
    ADDRESS_DEFAULT, EnvLookup, Globals, ProjectFile, Session,
    credentials::{TOKEN_VARIABLES, TokenOrigin, login_file, resolve_token},
    login,
    profile::{load_profile, with_scheme},
};
use crate::{exit::Failure, output::Output};

/// The default timeout of one call.
const TIMEOUT: Duration = Duration::from_secs(10);

impl Session {
    /// Resolves the settings. Opens no connection.
    pub(crate) fn new(globals: Globals, variables: EnvLookup<'_>) -> Result<Session, Failure> {
        let flags = globals.clone();
        let out = Output::new(globals.output, globals.quiet);
        let mut profile = load_profile(globals.profile_file.as_deref(), variables)?;
        let default = || vec![ADDRESS_DEFAULT.to_owned()];
        let chosen = [globals.addr, profile.addr.list()].into_iter().find(|addresses| !addresses.is_empty());
        let has_address = chosen.is_some();
        let mut addresses = chosen.unwrap_or_else(default);
        // A trailing comma produces an empty address.
        if addresses.iter().any(|address| !address.trim().is_empty()) {
            addresses.retain(|address| !address.trim().is_empty());
        }
        let addresses: Vec<String> = addresses.iter().map(|address| with_scheme(address)).collect();
        // A remembered CA file must not replace the system's trust store for other servers.
        let is_chosen = |known: &String| addresses.iter().any(|address| login::is_same_address(address, known));
        if profile.is_from_login && !profile.addresses().iter().any(is_chosen) {
            profile.ca_file = None;
            profile.server_name = None;
        }
        let login_file = login_file(&addresses, variables);
        let stored_login = login_file.clone().filter(|file| file.is_file());
        // The profile's token file may be missing: a kit's token is eventually revoked, and its file deleted.
        let profile_token_file = profile.token_file.filter(|path| path.exists());
        let (token, token_origin) = resolve_token(globals.token_file, stored_login, profile_token_file.clone(), variables)?;
        Ok(Session {
            flags,
            out,
            yes: globals.yes,
            addresses,
            has_address,
            // Names have no surrounding whitespace, but a variable from a file with Windows line endings ends with a carriage
            // return.
            environment: globals.environment.map(|name| name.trim().to_owned()),
            project_root: std::env::current_dir().ok().and_then(|folder| ProjectFile::find_root(&folder)),
            project_environment: Arc::default(),
            project_folder: Arc::default(),
            project_views: Arc::default(),
            profile_environment: profile.environment.map(|name| name.trim().to_owned()),
            ca_file: globals.ca_file.or(profile.ca_file),
            certificate: globals.cert_file.zip(globals.key_file),
            server_name: profile.server_name,
            token,
            token_origin,
            profile_token_file,
            setup_code_file: profile.setup_code_file,
            login_file,
            token_variable: TOKEN_VARIABLES.into_iter().find(|name| variables(name).is_some_and(|text| !text.is_empty())),
            timeout: globals.timeout.unwrap_or(TIMEOUT),
        })
    }

    /// Settings for commands that need no cluster configuration. Reads no profile, project file or token.
    pub(crate) fn offline(globals: &Globals) -> Session {
        Session {
            flags: globals.clone(),
            out: Output::new(globals.output, globals.quiet),
            yes: globals.yes,
            addresses: Vec::new(),
            has_address: false,
            environment: None,
            project_root: None,
            project_environment: Arc::default(),
            project_folder: Arc::default(),
            project_views: Arc::default(),
            profile_environment: None,
            ca_file: None,
            certificate: None,
            server_name: None,
            token: None,
            token_origin: TokenOrigin::Missing,
            profile_token_file: None,
            setup_code_file: None,
            login_file: None,
            token_variable: None,
            timeout: globals.timeout.unwrap_or(TIMEOUT),
        }
    }
}
