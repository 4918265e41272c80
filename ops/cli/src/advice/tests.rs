//! Advice follows the cause, and the commands that messages name exist.

use std::path::Path;

use clap::error::ErrorKind;
use proto_client::{Access, ObjectKind, Reason};

use super::*;
use crate::{
    cli,
    exit::{Exit, cause::LIST_COMMANDS},
};

/// Texts that start like a command line: names in certificates, and labels of signatures and keys.
const NOT_COMMANDS: [&str; 3] = ["node {id}", "break-glass approval v1", "offline cache v1"];

fn missing(kind: ObjectKind) -> Reason {
    Reason::Missing { kind, name: "dev".to_owned() }
}

#[test]
fn an_exit_code_alone_gives_no_advice() {
    for exit in [Exit::Unexpected, Exit::Usage, Exit::NotFound, Exit::Denied, Exit::Conflict, Exit::Unavailable, Exit::Partial] {
        assert_eq!(Failure::new(exit, "cannot do it", "a reason").to_string(), "error: cannot do it\n  why: a reason");
    }
    assert_eq!(Cause::from_reason(missing(ObjectKind::Checkpoint)).unwrap().advice(), None);
}

#[test]
fn a_commands_advice_does_not_hide_a_cause_that_it_cannot_fix() {
    let message = |cause| Failure::new(Exit::NotFound, "a", "b").caused_by(cause).hint("add -r").to_string();
    assert!(message(Cause::from_reason(missing(ObjectKind::Secret)).unwrap()).ends_with("add -r"));
    for reason in [
        missing(ObjectKind::Environment),
        missing(ObjectKind::Person),
        Reason::SealedEnvironment { environment: "qa".to_owned() },
        Reason::ProtectiveSeal { environment: "qa".to_owned(), detail: String::new() },
        Reason::Suspended { access: Access::default(), detail: String::new() },
    ] {
        let cause = Cause::from_reason(reason).unwrap();
        assert!(message(cause.clone()).ends_with(&cause.advice().unwrap()), "{cause:?}");
    }
}

#[test]
fn every_list_command_runs_as_printed_and_is_for_a_kind_that_the_server_names() {
    let server = sources("../../node/domain/src");
    for (kind, line) in LIST_COMMANDS {
        let parsed = cli::parse(std::iter::once("holdfast").chain(line.split(' ')).map(Into::into));
        assert!(parsed.is_ok() && server.contains(&format!("ObjectKind::{kind:?}")), "{kind:?}: {line}");
    }
}

#[test]
fn every_command_and_flag_that_a_message_names_exists() {
    let mut tree = cli::command();
    tree.build();
    assert!(["env lisst", "env list --al", "nothing"].iter().all(|line| !exists(&tree, line) && !parses(line)));
    let text = ["src", "../../node", "../web/src", "../../proto/python/src"].map(sources).concat();
    let starts = ["`holdfast ", "\"holdfast ", "(holdfast ", "&& holdfast "];
    let rests = starts.into_iter().flat_map(|start| text.split(start).skip(1));
    let lines = rests.filter_map(|rest| rest.split(['`', '"', ')', ';', '$', '&']).next()?.split("\\n").next());
    let named: Vec<&str> = lines.filter(|line| !NOT_COMMANDS.contains(line)).collect();
    let unknown: Vec<_> = named.iter().filter(|line| !exists(&tree, line) && !parses(line)).collect();
    assert!(named.len() > 100 && unknown.is_empty(), "of {} commands, these do not exist: {unknown:#?}", named.len());
}

/// Slower than [`exists`], but knows every spelling. A missing or invalid value is a placeholder.
fn parses(line: &str) -> bool {
    let words = std::iter::once("holdfast").chain(line.split_whitespace().filter(|word| *word != "\\"));
    !cli::parse(words.map(Into::into))
        .is_err_and(|error| matches!(error.kind(), ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument))
}

/// Checks subcommands and long flags. Messages have placeholders for values, or leave them out.
fn exists(mut command: &clap::Command, line: &str) -> bool {
    for word in line.split_whitespace().filter(|word| *word != "\\").take_while(|word| !["--", "|"].contains(word)) {
        if let Some(flag) = word.strip_prefix("--").and_then(|flag| flag.split(['=', '{']).next()) {
            let is_it =
                |known: &clap::Arg| known.get_long() == Some(flag) || known.get_all_aliases().unwrap_or_default().contains(&flag);
            if !flag.is_empty() && !command.get_arguments().any(is_it) {
                return false;
            }
        } else if let Some(below) = command.find_subcommand(word) {
            command = below;
        } else if command.has_subcommands() && command.get_positionals().next().is_none() {
            return !word.starts_with(|first: char| first.is_ascii_lowercase()) || word.contains('{');
        }
    }
    true
}

/// The code below a path relative to this crate, without comments and tests.
fn sources(path: impl AsRef<Path>) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    let name = path.file_name().unwrap().to_string_lossy();
    if name.contains("tests") || (path.is_file() && ![".rs", ".ts", ".tsx", ".py"].iter().any(|end| name.ends_with(end))) {
        return String::new();
    }
    if path.is_dir() {
        return path.read_dir().unwrap().map(|entry| sources(entry.unwrap().path())).collect();
    }
    let text = std::fs::read_to_string(&path).unwrap();
    text.lines().take_while(|line| *line != "mod tests {").filter(|line| !line.trim_start().starts_with("//")).collect()
}
