//! Saves the settings of a login for later commands: the server, in a profile, and the login method.
//!
//! The profile never refers to a token. Tokens are stored by server address, so changing the profile cannot send one to another
//! server.

use std::path::{Path, PathBuf};

use proto_text::shell_word;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    ADDRESS_DEFAULT, Session,
    credentials::{TokenOrigin, fallback_token_file, login_file},
    profile::{self, Profile, load_profile, parse_addresses},
    state_home, variable,
};
use crate::{
    exit::Failure,
    secret_file::{write_private, write_settings},
};

impl Session {
    /// The settings for a login, at `server` if one is named. They have no token, because it might be another server's.
    pub(crate) fn for_login(&self, server: Option<&str>) -> Result<Session, Failure> {
        let anonymous = Session { token: None, token_origin: TokenOrigin::Missing, ..self.clone() };
        let Some(server) = server else { return Ok(anonymous) };
        let named = parse_addresses(server.split(',')).iter().map(|address| origin(address)).collect::<Result<Vec<_>, _>>()?;
        let includes_named =
            |known: &[String]| named.iter().all(|address| known.iter().any(|candidate| is_same_address(candidate, address)));
        let has_address_flag = !self.flags.addr.is_empty() && !same_addresses(&self.addresses, &env_addresses());
        if named.is_empty() || (has_address_flag && !includes_named(&self.addresses)) {
            return Err(Failure::usage(
                "cannot log in",
                "it is not clear which server is meant",
                "name one URL, and omit --addr",
            ));
        }
        let mut profile = load_profile(self.flags.profile_file.as_deref(), &variable)?;
        let from_profile = profile.addresses();
        if !from_profile.is_empty() && !includes_named(&from_profile) {
            profile = Profile::default();
        }
        // Later commands look for the token under all addresses of the cluster.
        let known = [self.addresses.clone(), from_profile].into_iter().find(|known| includes_named(known));
        let addresses = known.unwrap_or(named);
        Ok(Session {
            login_file: login_file(&addresses, &variable),
            addresses,
            has_address: true,
            ca_file: self.flags.ca_file.clone().or(profile.ca_file),
            server_name: profile.server_name,
            ..anonymous
        })
    }

    /// Saves this server as the default for later commands, or tells the user how to select it.
    pub(crate) fn remember_server(&self) -> Result<(), Failure> {
        let from_variable = env_addresses();
        let is_in_variable = same_addresses(&from_variable, &self.addresses);
        if !from_variable.is_empty() && !is_in_variable {
            self.out.warn("HOLDFAST_ADDR names another server: unset it to use this login");
        }
        if self.matches_profile(&load_profile(self.flags.profile_file.as_deref(), &variable)?) {
            return Ok(());
        }
        let default = profile::default_path(&variable).ok_or_else(|| {
            Failure::usage("there is no place for a profile", "neither XDG_CONFIG_HOME nor HOME is set", "set HOME")
        })?;
        let obstacle = match fallback_token_file(&variable) {
            _ if !profile::is_replaceable(&default) => Some(format!("your profile {} is left unchanged", default.display())),
            Some(file) => {
                Some(format!("the default server is not changed, because it would get the token in {}", file.display()))
            }
            None => None,
        };
        let path = match obstacle {
            Some(_) => default.with_file_name("servers").join(format!("{}.toml", self.login_name())),
            None => default,
        };
        if profile::is_replaceable(&path) {
            write_settings(&path, self.profile_text()?.as_bytes())?;
        }
        let named = self.flags.profile_file.as_ref().map(|file| format!("the profile {} has other settings", file.display()));
        match obstacle.or(named) {
            Some(_) if is_in_variable => {}
            Some(why) => {
                let path = shell_word(&path.display().to_string());
                self.out.warn(&format!("{why}. To use this login, run `export HOLDFAST_CONFIG={path}`"));
            }
            None => {
                self.out.note(&format!("{} is now the default server, saved in {}", self.addresses.join(","), path.display()))
            }
        }
        Ok(())
    }

    /// How the last person logged in to this server. None if nobody has, or if the record is unreadable.
    pub(crate) fn last_login_method<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(&std::fs::read(self.method_file()?).ok()?).ok()
    }

    pub(crate) fn remember_login_method(&self, method: &impl Serialize) -> Result<(), Failure> {
        self.method_file().map_or(Ok(()), |file| write_private(&file, serde_json::json!(method).to_string().as_bytes()))
    }

    fn method_file(&self) -> Option<PathBuf> {
        Some(state_home()?.join("login-methods").join(self.login_name()))
    }

    fn matches_profile(&self, profile: &Profile) -> bool {
        let addresses = Some(profile.addresses()).filter(|addresses| !addresses.is_empty());
        let resolved = |file: &Option<PathBuf>| file.as_deref().and_then(|file| file.canonicalize().ok());
        same_addresses(&addresses.unwrap_or_else(|| vec![ADDRESS_DEFAULT.to_owned()]), &self.addresses)
            && resolved(&profile.ca_file) == resolved(&self.ca_file)
            && (self.ca_file.is_some() || !profile.addresses().is_empty())
    }

    fn profile_text(&self) -> Result<String, Failure> {
        // A pipe, as from `--ca-file <(…)`, is gone when the next command runs.
        let durable_path = |file: &Path| {
            let absolute = std::path::absolute(file).ok().filter(|file| file.is_file() && !file.starts_with("/dev/fd"));
            absolute.filter(|file| file.to_str().is_some()).ok_or_else(|| {
                Failure::usage(format!("cannot save the path {}", file.display()), "it is not a regular file", "use another file")
            })
        };
        let ca_file = self.ca_file.as_deref().map(durable_path).transpose()?;
        Ok(profile::render_for_login(&self.addresses, ca_file.as_deref(), self.server_name.as_deref()))
    }
}

/// The server of an address that may have been copied from the web UI.
fn origin(address: &str) -> Result<String, Failure> {
    let host = address.strip_prefix("https://").and_then(|rest| rest.split(['/', '?', '#']).next());
    let host = host.filter(|host| !host.is_empty() && !host.contains('@')).ok_or_else(|| {
        Failure::usage(
            "cannot log in",
            "the server's address is not an https URL without a user name",
            "write https://HOST[:PORT]",
        )
    })?;
    Ok(format!("https://{host}"))
}

fn env_addresses() -> Vec<String> {
    parse_addresses(variable("HOLDFAST_ADDR").unwrap_or_default().split(','))
}

pub(super) fn is_same_address(left: &str, right: &str) -> bool {
    left.trim_end_matches('/') == right.trim_end_matches('/')
}

fn same_addresses(left: &[String], right: &[String]) -> bool {
    left.len() == right.len() && left.iter().all(|address| right.iter().any(|other| is_same_address(address, other)))
}
