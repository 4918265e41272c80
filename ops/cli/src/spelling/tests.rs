//! Walks the tree of commands: visible words are the standard ones, and guesses lead to them.

use std::fmt::Write;

use super::{getters::GETTERS, tables::SYNONYMS, *};
use crate::cli;

/// Verbs with a standard spelling, besides those in `SYNONYMS`.
const OTHER_VERBS: &str = "info make unset withdraw refuse decline unschedule unsilence unname";
/// Commands whose verb is right although it looks like another word for a standard one.
const EXCEPTIONS: &[(&str, &str)] = &[
    ("the names of the shell's commands", "ls, rm"),
    ("they change a membership, and create or delete nothing", "group add, group remove, cluster remove, cluster standby add"),
    ("`scan rule list` would scan two files", "scan list-rules"),
    (
        "reports, which list no objects that have verbs",
        "approvals, exit-codes, audit keys, audit totals, cluster standby branches, entity duplicates, route copies, secret readers",
    ),
];
const INVENTED_WORDS: [&str; 7] =
    ["PLACE", "pdca", "protective measure", "wrappings", "the journal", "The journal", "journal record"];

/// The section of the command reference about shortcuts.
pub(crate) fn reference() -> String {
    let shortcuts: Vec<_> = SHORTCUTS.iter().map(|(shortcut, _)| *shortcut).collect();
    format!("\n## Shortcuts\n\n`{}`. `create` never replaces a secret, policy or role.\n", shortcuts.join("`, `"))
}

fn visible<'a>(path: &str, command: &'a Command) -> Vec<(String, &'a Command)> {
    let below = command.get_subcommands().filter(|below| !below.is_hide_set());
    let below = below.flat_map(|below| visible(format!("{path} {}", below.get_name()).trim(), below));
    below.chain([(path.to_owned(), command)]).collect()
}

fn arguments(line: &str) -> Vec<OsString> {
    format!("holdfast {line}").split(' ').map(Into::into).collect()
}

#[test]
fn no_visible_verb_or_flag_has_another_standard_spelling() {
    let root = cli::command_with_aliases();
    let mut wrong = Vec::new();
    for (path, command) in visible("", &root).into_iter().filter(|(_, command)| !command.is_subcommand_required_set()) {
        let verb = command.get_name();
        let is_synonym =
            SYNONYMS.iter().any(|(_, words)| words.contains(&verb)) || OTHER_VERBS.split(' ').any(|word| word == verb);
        let is_list = verb.starts_with("list-") || (verb.ends_with('s') && !verb.ends_with("ss") && verb != "status");
        if (is_synonym || is_list) && !EXCEPTIONS.iter().any(|(_, paths)| paths.split(", ").any(|known| known == path)) {
            wrong.push(path.clone());
        }
        for flag in command.get_arguments().filter(|flag| !flag.is_hide_set()) {
            let Some(name) = flag.get_long() else { continue };
            let takes = |value: &str| flag.get_value_names().unwrap_or_default().iter().any(|known| *known == value);
            let is_other_idea = (takes("RECORD") && !name.ends_with("-seq"))
                || (takes("TIME") && !["at", "since", "until"].contains(&name))
                || (name == "prefix" && takes("TEXT"))
                || (name == "force" && flag.get_help().unwrap().to_string().contains("--yes"));
            if is_other_idea {
                wrong.push(format!("{path} --{name}"));
            }
        }
    }
    assert!(wrong.is_empty(), "use the standard spellings of spelling/tables.rs: {wrong:#?}");
}

#[test]
fn what_can_be_configured_can_be_listed_and_shown() {
    // Their lists have one value for each entry, and so nothing more to show.
    let only_listed = ["audit retention", "detect canary"];
    for (path, group) in visible("", &cli::command_with_aliases()) {
        let has = |verb: &str| group.find_subcommand(verb).is_some_and(|command| !command.is_hide_set());
        if has("put") || (has("create") && has("delete")) {
            assert!(has("list") && has("delete") && (has("get") || only_listed.contains(&path.as_str())), "{path}");
        }
    }
}

#[test]
fn help_uses_only_standard_words() {
    let root = cli::command_with_aliases();
    let mut wrong = Vec::new();
    let commands = visible("", &root);
    for (path, command) in &commands {
        let mut text = format!("{} {}", command.get_about().unwrap(), command.get_after_help().cloned().unwrap_or_default());
        for flag in command.get_arguments().filter(|flag| !flag.is_hide_set()) {
            let value_names = flag.get_value_names().filter(|_| flag.get_action().takes_values());
            let _ = write!(text, " {value_names:?} {}", flag.get_help().unwrap());
        }
        wrong.extend(INVENTED_WORDS.iter().filter(|word| text.contains(**word)).map(|word| format!("{path}: {word}")));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_tables_name_nothing_that_is_declared_or_missing() {
    let declared = cli::command();
    let standard = cli::command_with_aliases();
    for (path, _) in SHORTCUTS {
        assert!(find(&declared, path).is_none() && find(&standard, path).is_some(), "{path}");
    }
    for getter in GETTERS {
        assert!(find(&declared, &format!("{} get", getter.group)).is_some(), "{}", getter.group);
    }
}

#[test]
fn a_guessed_command_line_becomes_the_declared_one() {
    let standard = cli::command_with_aliases();
    for (typed, expected) in [
        ("whoami -o json", "token get -o json"),
        ("--ca-file status status", "--ca-file status cluster status"),
        ("-qe mv mv mv status", "-qe mv secret move mv status"),
        ("-estage creds --env=stage role ls", "-estage creds --env=stage role list"),
        ("audit -o json search -o json", "audit -o json query -o json"),
        ("exec java -version -- set", "run java -version -- set"),
        ("policy add a a.yaml", "policy put --if-version=0 a a.yaml"),
        ("pki role show web server", "pki role get web server"),
    ] {
        let line = CommandPath::find(&standard, &arguments(typed)).translate(&arguments(typed));
        assert_eq!(line, arguments(expected));
        assert!(cli::parse(arguments(typed)).is_ok(), "{typed}");
    }
}

#[test]
fn a_guess_with_two_meanings_is_refused() {
    assert!(cli::parse(arguments("pipeline show 57")).is_err() && cli::parse(arguments("pipeline view shop")).is_ok());
}
