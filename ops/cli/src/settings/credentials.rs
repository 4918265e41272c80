//! Finds the token to use, and locates the stored login token.

use std::{
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use proto_client::Token;
use rustix::fs::{StatVfsMountFlags, statvfs};

use super::{EnvLookup, xdg_dir};
use crate::{exit::Failure, input};

/// The environment variables that supply a token, in order of precedence. Both override a stored login.
pub(super) const TOKEN_VARIABLES: [&str; 2] = ["HOLDFAST_TOKEN", "HOLDFAST_TOKEN_FILE"];

/// The folder in the state directory that holds the tokens of break-glass grants.
pub(crate) const GRANTS_FOLDER: &str = "break-glass";

/// What `run` sets `HOLDFAST_TOKEN_FILE` to when it keeps a given token to itself, so that a client in the program does not fall
/// back to a stored one. No file can have this path, so clients that do not know it fail too.
pub(crate) const WITHHELD_TOKEN_FILE: &str = "/dev/null/holdfast-run-needs--pass-token";

/// Where the token in use came from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum TokenOrigin {
    #[default]
    Missing,
    /// This environment variable.
    Variable(&'static str),
    /// The last login to this cluster.
    Login,
    File(PathBuf),
    /// There is none, because of [`WITHHELD_TOKEN_FILE`].
    Withheld,
}

impl TokenOrigin {
    /// Returns the hint to show when the cluster rejects the token.
    pub(super) fn advice(&self) -> String {
        match self {
            TokenOrigin::Missing => {
                "no token was given: `holdfast login` gets one; or set HOLDFAST_TOKEN, or give --token-file".into()
            }
            TokenOrigin::Withheld => {
                "`holdfast run` did not pass its token on to this program: give it --pass-token, unless it serves proxies".into()
            }
            TokenOrigin::Variable(name) => {
                format!("the cluster does not accept the token of {name}: set another, or unset it and use `holdfast login`")
            }
            TokenOrigin::Login => {
                "the login has expired or was revoked: run `holdfast login` again, or `holdfast logout` to continue without it"
                    .into()
            }
            TokenOrigin::File(path) if path.parent().is_some_and(|folder| folder.ends_with(GRANTS_FOLDER)) => {
                "the break-glass grant has ended: `unset HOLDFAST_TOKEN_FILE`, or omit --token-file, to continue with your login"
                    .into()
            }
            TokenOrigin::File(path) => {
                format!("the cluster does not accept the token in {}: `holdfast login` gets one", path.display())
            }
        }
    }
}

/// Returns the path of the login token for these addresses. Each cluster has its own file, so its token is never sent to another.
pub(super) fn login_file(addresses: &[String], variables: EnvLookup<'_>) -> Option<PathBuf> {
    xdg_dir(variables, "XDG_STATE_HOME", ".local/state").map(|home| home.join("logins").join(login_name(addresses)))
}

/// The addresses as a file name. The Python SDK computes the same.
pub(super) fn login_name(addresses: &[String]) -> String {
    let sanitize = |ch: char| if ch.is_ascii_alphanumeric() || ch == '.' { ch } else { '_' };
    let mut names: Vec<String> = addresses
        .iter()
        .map(|address| address.trim_start_matches("https://").trim_end_matches('/').chars().map(sanitize).collect())
        .collect();
    names.sort();
    let mut name = names.join("+");
    name.truncate(200);
    name
}

/// The file with the token of last resort, if it exists. It does not say which cluster it is for.
pub(super) fn fallback_token_file(variables: EnvLookup<'_>) -> Option<PathBuf> {
    xdg_dir(variables, "XDG_STATE_HOME", ".local/state").map(|home| home.join("token")).filter(|path| path.is_file())
}

/// Returns the first token from: the flag, the environment variables, the stored login, the profile, the fallback file.
pub(super) fn resolve_token(
    flag: Option<PathBuf>,
    login_path: Option<PathBuf>,
    profile_path: Option<PathBuf>,
    variables: EnvLookup<'_>,
) -> Result<(Option<Token>, TokenOrigin), Failure> {
    let from_file = |path: PathBuf| Ok((Some(read_token(&path)?), TokenOrigin::File(path)));
    if let Some(path) = flag {
        return from_file(path);
    }
    let [text, file] = TOKEN_VARIABLES;
    if let Some(found) = variables(text).filter(|text| !text.is_empty()) {
        let hint = format!("set {text} to a token, or unset it");
        let token = Token::parse(found).map_err(|error| Failure::from(error).hint(hint))?;
        return Ok((Some(token), TokenOrigin::Variable(text)));
    }
    if let Some(path) = variables(file).filter(|path| !path.is_empty()) {
        return if path == WITHHELD_TOKEN_FILE { Ok((None, TokenOrigin::Withheld)) } else { from_file(path.into()) };
    }
    if let Some(path) = login_path {
        return Ok((Some(read_token(&path)?), TokenOrigin::Login));
    }
    match profile_path.or_else(|| fallback_token_file(variables)) {
        Some(path) => from_file(path),
        None => Ok((None, TokenOrigin::Missing)),
    }
}

pub(super) fn read_token(path: &Path) -> Result<Token, Failure> {
    let text = input::read_text_file(path)?;
    if let Some(mode) = exposing_mode(path) {
        let word = proto_text::shell_word(&path.display().to_string());
        return Err(Failure::usage(
            format!("cannot use the token in {}", path.display()),
            format!("other users can read the file (mode {mode:04o})"),
            format!("run `chmod 600 {word}`; if others may have read it, revoke the token"),
        ));
    }
    Token::parse(text.as_str()).map_err(|error| {
        let hint = format!("{} must contain one token and nothing else; `holdfast login` gets one", path.display());
        Failure::from(error).hint(hint)
    })
}

/// Returns the mode of a token file that is open to other users. As for SSH, only this user's own files are judged. Nor are mounted
/// secrets, which container platforms make readable for the whole container.
fn exposing_mode(path: &Path) -> Option<u32> {
    let found = path.metadata().ok()?;
    let is_open = found.is_file() && found.mode() & 0o077 != 0 && found.uid() == rustix::process::geteuid().as_raw();
    let is_mounted_secret = || {
        statvfs(path).is_ok_and(|mount| mount.f_flag.contains(StatVfsMountFlags::RDONLY))
            || path.canonicalize().is_ok_and(|path| path.starts_with("/run/secrets"))
    };
    (is_open && !is_mounted_secret()).then_some(found.mode() & 0o777)
}
