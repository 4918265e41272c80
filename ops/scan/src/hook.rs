//! Installs Git's pre-commit hook, and selects what a hook of the pre-commit framework scans.

use std::{
    env,
    fs::{self, OpenOptions, Permissions},
    io::Write,
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
};

use crate::{error::Error, git, scanner::Source};

const COMMAND: &str = "holdfast scan --staged";

/// What the pre-commit framework asks for when it runs a hook with these files, from the top of the repository.
pub fn pre_commit_source(files: &[PathBuf]) -> Source {
    let top = PathBuf::from(".");
    match (env::var("PRE_COMMIT_FROM_REF"), env::var("PRE_COMMIT_TO_REF")) {
        (Ok(from), Ok(to)) => Source::Range(top, format!("{from}..{to}")),
        // Git sets this variable for the hooks of a commit.
        _ if files.is_empty() || env::var_os("GIT_INDEX_FILE").is_some() => Source::Staged(top),
        _ => Source::Paths(files.iter().map(|file| top.join(file)).collect()),
    }
}

/// Writes a pre-commit hook that runs `holdfast scan --staged`, and returns its path. It follows `core.hooksPath`.
/// A hook that has the command already is made executable.
///
/// # Errors
/// If the directory is not in a working tree, or another pre-commit hook exists. That hook is never changed.
pub fn install_hook(repository: &Path) -> Result<PathBuf, Error> {
    if git::line(repository, &["rev-parse", "--is-bare-repository"])? == "true" {
        return Err(Error(
            "a bare repository runs no pre-commit hook; use `holdfast scan --range` in its pre-receive hook".to_owned(),
        ));
    }
    let directory = repository.join(git::line(repository, &["rev-parse", "--git-path", "hooks"])?);
    let path = directory.join("pre-commit");
    let failed = |error: std::io::Error| Error(format!("{}: {error}", path.display()));
    if let Ok(existing) = fs::read(&path) {
        if !enforces_scan(&String::from_utf8_lossy(&existing)) {
            return Err(Error(format!(
                "{} exists; add the line `{COMMAND} || exit` to it, before its other commands",
                path.display()
            )));
        }
        // Git ignores a hook that is not executable.
        let mode = fs::metadata(&path).map_err(failed)?.permissions().mode();
        if mode & 0o100 == 0 {
            fs::set_permissions(&path, Permissions::from_mode(mode | (mode & 0o444) >> 2)).map_err(failed)?;
        }
        return Ok(path);
    }
    let script = format!("#!/bin/sh\n# Refuses a commit that adds a secret.\nexec {COMMAND}\n");
    let file =
        fs::create_dir_all(&directory).and_then(|()| OpenOptions::new().write(true).create_new(true).mode(0o755).open(&path));
    file.and_then(|mut file| file.write_all(script.as_bytes())).map_err(failed)?;
    Ok(path)
}

/// Whether the script has the command, and neither ends before it nor plainly discards its exit code.
fn enforces_scan(script: &str) -> bool {
    let lines: Vec<&str> =
        script.lines().map(str::trim_end).filter(|line| !line.is_empty() && !line.trim_start().starts_with('#')).collect();
    let Some(at) = lines.iter().position(|line| line.contains(COMMAND)) else { return false };
    let before = &lines[..at];
    let line = lines[at];
    let is_unreachable = before
        .iter()
        .any(|line| line.split(' ').next() == Some("exit") || line.starts_with("exec ") && !line.contains(['<', '>']));
    let options = script.lines().take(1).chain(before.iter().copied().filter(|line| line.starts_with("set ")));
    let stops_on_error =
        options.flat_map(|line| line.split(' ')).any(|word| word == "errexit" || word.starts_with('-') && word.contains('e'));
    let line = line.split(" #").next().unwrap_or(line).trim_end();
    let rest = line.split_once(COMMAND).map_or("", |(_, rest)| rest);
    let (command, handler) = rest.split_once("||").map_or((rest, ""), |(command, handler)| (command, handler.trim()));
    let is_forgiven = ["true", ":", "exit 0"].contains(&handler) || handler.starts_with("echo ") && !handler.contains("exit");
    let is_piped = command.contains('|') && !script.contains("pipefail") && !script.contains("PIPESTATUS");
    let next = command.split_once("; ").map(|(_, next)| next).or(lines.get(at + 1).copied());
    let stands_alone = line.starts_with(COMMAND) && !["||", "&&", "\\"].iter().any(|operator| rest.contains(operator));
    let is_unchecked =
        stands_alone && !stops_on_error && next.is_some_and(|next| !next.contains("$?") && !next.contains("PIPESTATUS"));
    !(is_unreachable || is_forgiven || is_piped || is_unchecked || rest.ends_with(" &"))
}
