//! The command line and the environment of the program that `run` starts.

use std::{
    ffi::{OsStr, OsString},
    fs::File,
    io::{self, ErrorKind, Read},
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    process::Command,
};

use proto_client::Token;
use zeroize::Zeroizing;

use super::inheritance::Choices;
use crate::{
    delivery::Snapshot,
    exit::{Exit, Failure},
    masking::{VALUE_BYTES_MIN, values_to_mask},
    output::Output,
    platform::page_kib,
    process::withhold_credentials,
    proxy::ProxyEnvironment,
    settings::WITHHELD_TOKEN_FILE,
    transfer::join_truncated,
    variables::Variables,
};

/// Linux limits one variable, with its name, to this many memory pages (execve(2)).
const VARIABLE_PAGES_MAX: usize = 32;
const PAGE_KIB_MIN: usize = 4;
/// How much of a script's first line Linux reads.
const SHEBANG_BYTES_MAX: u64 = 256;

/// A program to start.
pub(crate) struct Launch<'a> {
    pub(crate) program: &'a OsStr,
    arguments: &'a [OsString],
    pub(crate) token: Option<&'a Token>,
    pub(super) passes_token: bool,
    pub(super) choices: Choices,
    /// Set while a listener serves the program's proxies.
    pub(super) proxies: Option<ProxyEnvironment>,
}

impl<'a> Launch<'a> {
    pub(crate) fn new(argv: &'a [OsString], token: Option<&'a Token>, passes_token: bool) -> Result<Launch<'a>, Failure> {
        let [program, arguments @ ..] = argv else {
            return Err(Failure::usage("no program is named", "nothing follows --", "name one, such as -- npm start"));
        };
        Ok(Launch { program, arguments, token, passes_token, choices: Choices::default(), proxies: None })
    }

    pub(crate) fn command(&self, variables: &Variables) -> Result<Command, Failure> {
        let mut command = Command::new(self.program);
        command.args(self.arguments);
        if self.passes_token {
            command.envs(self.token.map(|token| ("HOLDFAST_TOKEN", token.expose())));
        } else {
            withhold_credentials(&mut command, self.token);
        }
        let mut variables = variables.clone();
        if let Some(proxies) = &self.proxies {
            // Whichever token a Holdfast client in the program would find by itself might be able to read the keys.
            command.env("HOLDFAST_TOKEN_FILE", WITHHELD_TOKEN_FILE);
            variables.overlay(proxies.variables.clone());
        }
        self.choices.apply(&mut command, &variables);
        check_no_nul(&variables)?;
        check_sizes(&variables)?;
        command.envs(variables.iter().map(|(name, value)| (name, OsStr::from_bytes(value))));
        for name in variables.without_value() {
            command.env_remove(name);
        }
        self.proxies.iter().for_each(|proxies| proxies.configure_clients(&mut command));
        Ok(command)
    }

    /// Why the program did not start.
    pub(crate) fn failure(&self, error: &io::Error) -> Failure {
        let (exit, why, next) = match error.kind() {
            ErrorKind::NotFound => {
                let has_space = self.program.as_bytes().contains(&b' ');
                let (why, next) = match find_program(self.program) {
                    Some(file) => missing_interpreter(&file),
                    None if has_space => ("there is no such program".to_owned(), "to run a shell command, write -- sh -c 'LINE'"),
                    None => ("there is no such program".to_owned(), "check its name and PATH"),
                };
                (Exit::NoProgram, why, next)
            }
            ErrorKind::PermissionDenied => (
                Exit::CannotStart,
                "this user may not run it".to_owned(),
                "check its permissions; chmod +x makes a file executable",
            ),
            ErrorKind::ArgumentListTooLong => (
                Exit::CannotStart,
                "its variables and arguments are too large".to_owned(),
                "name the variables it needs with --only",
            ),
            _ => (Exit::CannotStart, error.to_string(), "check whether it starts without `holdfast run`"),
        };
        Failure::new(exit, format!("cannot start {}", self.program.to_string_lossy()), why).hint(next)
    }
}

/// Rejects a value with a NUL byte, which an environment variable cannot contain.
pub(crate) fn check_no_nul(variables: &Variables) -> Result<(), Failure> {
    let Some((name, _)) = variables.iter().find(|(_, value)| value.contains(&0)) else { return Ok(()) };
    let next = "name the variables it needs with --only; `run --file NAME` and `holdfast get PATH > FILE` write bytes to a file";
    Err(Failure::usage(format!("cannot set the variable {name}"), "its value contains a zero byte", next))
}

/// Rejects a variable that exceeds the kernel's size limit, because `exec` would fail.
pub(super) fn check_sizes(variables: &Variables) -> Result<(), Failure> {
    for (name, value) in variables.iter() {
        let exceeds = |page_kib: &usize| name.len() + value.len() + "=\0".len() > VARIABLE_PAGES_MAX * page_kib * 1024;
        if exceeds(&PAGE_KIB_MIN)
            && let Some(page_kib) = page_kib().filter(exceeds)
        {
            let why = format!(
                "its value has {} bytes, and Linux allows {} KiB for one variable",
                value.len(),
                VARIABLE_PAGES_MAX * page_kib
            );
            let next = "leave this secret out, or write it to a file with `run --file NAME`, `holdfast template` or `holdfast get PATH > FILE`";
            return Err(Failure::new(Exit::CannotStart, format!("cannot set the variable {name}"), why).hint(next));
        }
    }
    Ok(())
}

fn find_program(program: &OsStr) -> Option<PathBuf> {
    if program.as_bytes().contains(&b'/') {
        return Some(PathBuf::from(program)).filter(|file| file.is_file());
    }
    std::env::split_paths(&std::env::var_os("PATH")?).map(|folder| folder.join(program)).find(|file| file.is_file())
}

/// Returns the cause and a hint when `exec` reports "not found" for an existing file: its interpreter or dynamic loader is
/// missing.
fn missing_interpreter(file: &Path) -> (String, &'static str) {
    let mut start = Vec::new();
    let _ = File::open(file).and_then(|file| file.take(SHEBANG_BYTES_MAX).read_to_end(&mut start));
    let start = String::from_utf8_lossy(&start);
    match start.strip_prefix("#!").and_then(|line| line.trim_start().split([' ', '\t', '\n']).next()) {
        Some(name) if name.contains('\r') => {
            ("its first line ends with a carriage return (Windows line ends)".to_owned(), "convert the script, as with dos2unix")
        }
        Some(name) => (format!("its interpreter {name:?} does not exist"), "install it, or correct the script's first line"),
        None => ("the file exists, but its dynamic loader does not".to_owned(), "use a build for this system's C library"),
    }
}

/// Prints notes about variables that are unset because a field is null, or that override an inherited value.
pub(crate) fn note_overrides(out: &Output, variables: &Variables) {
    let without_value = variables.without_value();
    if !without_value.is_empty() {
        out.note(&format!("the program gets no variable {}: the field is null", join_truncated(&without_value)));
    }
    let names: Vec<_> = variables.iter().filter(|(name, value)| overrides_inherited(name, value)).map(|(name, _)| name).collect();
    if !names.is_empty() {
        out.note(&format!("{} had another value here; the program gets the secret", names.join(", ")));
    }
}

pub(super) fn overrides_inherited(name: &str, value: &[u8]) -> bool {
    std::env::var_os(name).is_some_and(|set| set.as_bytes() != value)
}

/// Returns the values to mask, and prints a note about values and fields that are too short to mask.
pub(crate) fn masked_values(out: &Output, snapshot: &Snapshot, unmasked: &[&[u8]]) -> Vec<Zeroizing<Vec<u8>>> {
    let mut values = Vec::new();
    for (id, entry) in &snapshot.secrets {
        values.push((id.path.clone(), entry.plain.raw()));
        let field = |name: &str| Some((format!("{}#{name}", id.path), entry.plain.field(name)?));
        values.extend(entry.plain.field_names().into_iter().filter_map(field));
    }
    let short: Vec<_> =
        values.iter().filter(|(_, value)| (1..VALUE_BYTES_MIN).contains(&value.len())).map(|(name, _)| name).collect();
    if !short.is_empty() {
        out.note(&format!("not masked, because shorter than {VALUE_BYTES_MIN} bytes: {}", join_truncated(&short)));
    }
    snapshot.secrets.values().flat_map(|entry| values_to_mask(&entry.plain, unmasked)).collect()
}
