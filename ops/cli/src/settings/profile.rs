//! The profile: a small TOML file that says where the cluster is.

use std::path::{Path, PathBuf};

use proto_text::expand_home;
use serde::Deserialize;
use serde_json::json;

use super::{EnvLookup, xdg_dir};
use crate::{
    documents::{deserialize, toml},
    exit::Failure,
    input,
};

/// A profile as written by `holdfastd dev`, `holdfastd kit` and `holdfast login`. Paths are relative to the file.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Profile {
    pub(super) addr: Addresses,
    pub(super) ca_file: Option<PathBuf>,
    pub(super) token_file: Option<PathBuf>,
    pub(super) environment: Option<String>,
    /// The name in the nodes' certificates, where it is not the host of the address.
    pub(super) server_name: Option<String>,
    /// The setup code file next to the profile, which a kit without keys has.
    #[serde(skip)]
    pub(super) setup_code_file: Option<PathBuf>,
    /// Whether `holdfast login` wrote it, and nobody has changed it since.
    #[serde(skip)]
    pub(super) is_from_login: bool,
}

impl Profile {
    pub(super) fn addresses(&self) -> Vec<String> {
        parse_addresses(self.addr.list().iter().map(String::as_str))
    }
}

/// Marks the profiles that a login may replace, so it must never change.
const LOGIN_HEADER: &str =
    "# Written by `holdfast login`. A login to another server replaces this file, unless you have edited it.";

/// The file, next to the profile, with the code that a new kit's nodes require before they accept their first keys.
const SETUP_CODE_FILE: &str = "setup-code";

/// A list of addresses, or a comma-separated string as on the command line.
#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "expected an address in quotes, or a list of addresses")]
pub(super) enum Addresses {
    Several(Vec<String>),
    Text(String),
}

impl Default for Addresses {
    fn default() -> Addresses {
        Addresses::Several(Vec::new())
    }
}

impl Addresses {
    pub(super) fn list(&self) -> Vec<String> {
        match self {
            Addresses::Several(list) => list.clone(),
            Addresses::Text(text) => text.split(',').map(|address| address.trim().to_owned()).collect(),
        }
    }
}

/// Trims whitespace and adds `https://` if the scheme is missing, so that `host:port` from a member table is accepted.
pub(super) fn with_scheme(address: &str) -> String {
    let address = address.trim();
    if address.contains("://") { address.to_owned() } else { format!("https://{address}") }
}

/// Normalizes addresses, and drops empty ones.
pub(super) fn parse_addresses<'a>(texts: impl Iterator<Item = &'a str>) -> Vec<String> {
    texts.filter(|text| !text.trim().is_empty()).map(with_scheme).collect()
}

/// The path of the default profile. The Python SDK reads it too.
pub(super) fn default_path(variables: EnvLookup<'_>) -> Option<PathBuf> {
    xdg_dir(variables, "XDG_CONFIG_HOME", ".config").map(|home| home.join("client.toml"))
}

/// The text of the profile that a login writes. JSON's strings and lists are valid TOML.
pub(super) fn render_for_login(addresses: &[String], ca_file: Option<&Path>, server_name: Option<&str>) -> String {
    let optional = [("ca_file", ca_file.and_then(Path::to_str)), ("server_name", server_name)];
    let lines: String = optional.into_iter().filter_map(|(key, text)| Some(format!("{key} = {}\n", json!(text?)))).collect();
    format!("{LOGIN_HEADER}\naddr = {}\n{lines}", json!(addresses))
}

/// Whether a login may write this file without destroying anything of the user's.
pub(super) fn is_replaceable(path: &Path) -> bool {
    match path.symlink_metadata() {
        Ok(found) => found.is_file() && read(path).is_ok_and(|profile| profile.is_from_login),
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    }
}

/// Loads the `explicit` profile, or else the default one. Returns an empty profile if the default one does not exist.
pub(super) fn load_profile(explicit: Option<&Path>, variables: EnvLookup<'_>) -> Result<Profile, Failure> {
    let found = match explicit {
        Some(path) => Some(path.to_owned()),
        None => default_path(variables).filter(|path| path.is_file()),
    };
    found.map_or_else(|| Ok(Profile::default()), |path| read(&path))
}

fn read(path: &Path) -> Result<Profile, Failure> {
    let text = input::read_text_file(path)?;
    let mut profile: Profile = toml::read(&text).and_then(deserialize::from_node).map_err(|error| {
        let hint = "it may hold addr, ca_file, token_file, environment and server_name, each as NAME = \"TEXT\"";
        Failure::usage(format!("cannot use the profile {}", path.display()), error.to_string(), hint)
    })?;
    profile.is_from_login =
        *text == render_for_login(&profile.addr.list(), profile.ca_file.as_deref(), profile.server_name.as_deref());
    profile.ca_file = profile.ca_file.map(|file| resolve_path(path, &file));
    profile.token_file = profile.token_file.map(|file| resolve_path(path, &file));
    profile.setup_code_file = Some(resolve_path(path, Path::new(SETUP_CODE_FILE))).filter(|file| file.is_file());
    Ok(profile)
}

/// Resolves `file` relative to the profile. If it is not there and the profile is a symlink, for example into a kit, tries the
/// target's directory.
fn resolve_path(profile: &Path, file: &Path) -> PathBuf {
    let file = expand_home(file);
    let direct = profile.parent().unwrap_or(Path::new("")).join(&file);
    let linked = || Some(profile.canonicalize().ok()?.parent()?.join(&file)).filter(|linked| linked.exists());
    if direct.exists() { direct } else { linked().unwrap_or(direct) }
}
