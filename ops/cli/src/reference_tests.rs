//! The reference of commands is what the program itself says. `cargo xtask bless` writes it.

use std::fmt::Write;

use clap::{Arg, ArgAction};

use super::commands;
use crate::exit;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/commands.md");

const HEAD: &str = "\
# Commands

Every command of `holdfast`, as `--help` shows it. Values are not passed as arguments, except by `secrets create --value`: `-` reads standard input,
`@FILE` a file, and without either the command prompts. `holdfast completion` and `holdfast man` generate completions and man pages.

The server is `holdfastd`; see [configure a cluster](../operate/cluster.md) and `holdfastd --help`.

This page is generated from the command line by `cargo xtask bless`.
";

#[test]
fn the_reference_of_commands_is_what_the_program_says() {
    let text = page();
    if std::env::var_os("HOLDFAST_BLESS").is_some_and(|set| set == "1") {
        std::fs::write(PAGE, text).unwrap();
        return;
    }
    let written = std::fs::read_to_string(PAGE).unwrap_or_default();
    let differs = text.lines().zip(written.lines()).find(|(now, was)| now != was);
    assert!(text == written, "ops/docs/reference/commands.md is not up to date: run `cargo xtask bless`\n{differs:?}");
}

fn page() -> String {
    let mut text = HEAD.to_owned();
    let commands = commands();
    let (_, root) = &commands[0];
    text += "\n## Options of every command\n\n";
    text += &table(root.get_arguments().filter(|argument| argument.is_global_set()));
    text += "\n## Exit codes\n\n| code | meaning |\n|---|---|\n";
    for line in exit::TABLE.lines().filter(|line| line.starts_with("  ")) {
        let (code, meaning) = line.trim().split_once("  ").unwrap_or_default();
        let _ = writeln!(text, "| {code} | {meaning} |");
    }
    for (name, command) in commands.iter().skip(1) {
        let depth = name.split(' ').count().min(3);
        let about = command.get_long_about().or(command.get_about()).map(ToString::to_string).unwrap_or_default();
        let about = if about == exit::TABLE { "Prints the table above".to_owned() } else { about };
        let _ = write!(text, "\n{} `{name}`\n\n{}.\n", "#".repeat(depth), about.trim_end_matches('.'));
        if command.is_subcommand_required_set() {
            continue;
        }
        let own: Vec<_> =
            command.get_arguments().filter(|argument| !argument.is_global_set() && !argument.is_hide_set()).collect();
        if own.iter().any(|argument| argument.get_id() != "help") {
            text += "\n";
            text += &table(own.into_iter());
        }
        if let Some(more) = command.get_after_help() {
            let more = more.to_string();
            let _ = write!(text, "\n```text\n{}\n```\n", more.trim());
        }
    }
    text
}

fn table<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    let mut text = "| argument | meaning |\n|---|---|\n".to_owned();
    // Some commands take the version of a secret: only the flag that prints the program's version is left out.
    let is_own = |argument: &&Arg| argument.get_id() != "help" && !matches!(argument.get_action(), ArgAction::Version);
    for argument in arguments.filter(is_own) {
        let short = argument.get_short().map(|short| format!("-{short}, ")).unwrap_or_default();
        let _ = writeln!(text, "| `{short}{}` | {} |", cell(&argument.to_string()), cell(&meaning(argument)));
    }
    text
}

/// What the help says, with the values that are possible and the one that holds without the argument.
fn meaning(argument: &Arg) -> String {
    let help = argument.get_long_help().or(argument.get_help()).map(ToString::to_string).unwrap_or_default();
    let mut text = format!("{}.", help.trim_end_matches(['.', '…', ' ']));
    let takes_value = argument.get_num_args().is_some_and(|range| range.takes_values());
    let values = argument.get_possible_values();
    if takes_value && !argument.is_hide_possible_values_set() && !values.is_empty() {
        let names: Vec<_> = values.iter().map(|value| format!("`{}`", value.get_name())).collect();
        let _ = write!(text, " One of {}.", names.join(", "));
    }
    let defaults: Vec<_> = argument.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
    if takes_value && !argument.is_hide_default_value_set() && defaults.iter().any(|value| !value.is_empty()) {
        let _ = write!(text, " Default: `{}`.", defaults.join(","));
    }
    if let Some(variable) = argument.get_env() {
        let _ = write!(text, " Variable: `{}`.", variable.to_string_lossy());
    }
    text
}

fn cell(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ").replace('|', "\\|")
}
