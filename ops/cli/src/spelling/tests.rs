//! Walks the tree of commands: visible words are the standard ones, and released ones still work.

use std::fmt::Write;

use clap::error::ErrorKind;

use super::{
    getters::GETTERS,
    tables::{FLAGS, SYNONYMS},
    *,
};
use crate::{cli, help::AfterHelp};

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
/// Earlier names of flags that are standard for another idea.
const OTHER_MEANINGS: [&str; 4] = ["from", "to", "prefix", "ca"];
const INVENTED_WORDS: [&str; 7] =
    ["PLACE", "pdca", "protective measure", "wrappings", "the journal", "The journal", "journal record"];

/// The section of the command reference about spellings.
pub(crate) fn reference() -> String {
    let mut text = "\n## Other spellings\n\nThese keep working, but help does not list them.\n\n".to_owned();
    for (standard, earlier) in RENAMED.iter().chain(SUPERSEDED) {
        let _ = writeln!(text, "- `{earlier}`: `{standard}`");
    }
    for (standard, earlier, path) in FLAGS {
        let _ = writeln!(text, "- `{path} --{earlier}`: `--{standard}`");
    }
    let shortcuts: Vec<_> = SHORTCUTS.iter().map(|(shortcut, _)| *shortcut).collect();
    format!("{text}\nShortcuts: `{}`. `create` never replaces a secret, policy or role.\n", shortcuts.join("`, `"))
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
            let is_earlier = FLAGS.iter().any(|(_, earlier, _)| *earlier == name) && !OTHER_MEANINGS.contains(&name);
            let is_other_idea = (takes("RECORD") && !name.ends_with("-seq"))
                || (takes("TIME") && !["at", "since", "until"].contains(&name))
                || (name == "prefix" && takes("TEXT"))
                || (name == "force" && flag.get_help().unwrap().to_string().contains("--yes"));
            if is_earlier || is_other_idea {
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
        let flags = text.split([' ', '\n', '`', ',', '.']).filter_map(|word| word.strip_prefix("--"));
        let earlier = flags.filter(|flag| FLAGS.iter().any(|(_, earlier, group)| earlier == flag && is_within(path, group)));
        wrong.extend(earlier.map(|flag| format!("{path}: --{flag}")));
        let examples = AfterHelp::from_command(command).examples;
        let lines = examples.iter().filter_map(|(line, _)| Some(line.split_once("holdfast ")?.1));
        for line in lines.chain(text.split('`').skip(1).step_by(2).map(|span| span.trim_start_matches("holdfast "))) {
            let named = CommandPath::find(&root, &arguments(line));
            let typed: Vec<_> = named.positions.iter().filter_map(|position| line.split(' ').nth(position - 1)).collect();
            if RENAMED.iter().chain(SUPERSEDED).any(|(_, earlier)| *earlier == named.path || *earlier == typed.join(" ")) {
                wrong.push(format!("{path}: {line}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn every_released_spelling_still_parses_and_is_in_the_man_pages() {
    let mut declared = cli::command();
    let standard = cli::command_with_aliases();
    let manual = cli::manual_command();
    let released: Vec<_> = include_str!("released.txt").lines().filter_map(|line| line.split_once(':')).collect();
    assert!(released.len() > 300);
    for (path, flags) in released {
        let page = find(&manual, path).filter(|page| page.get_name() == split(path).1).unwrap_or_else(|| panic!("{path}"));
        for flag in flags.split_whitespace().chain(["-h"]) {
            let line = arguments(&format!("{path} {flag}"));
            let line = CommandPath::find(&standard, &line).translate(&line);
            let kind = declared.try_get_matches_from_mut(line).err().map(|error| error.kind());
            assert!(!matches!(kind, Some(ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand)), "{path} {flag}");
            let long = flag.strip_prefix("--");
            assert!(long.is_none() || page.get_arguments().any(|known| known.get_long() == long), "man: {path} {flag}");
        }
        for (verb, short) in [(" list", " ls"), (" delete", " rm")].into_iter().filter(|(verb, _)| path.ends_with(verb)) {
            let named = CommandPath::find(&standard, &arguments(&path.replace(verb, short)));
            assert_eq!(named.path, path);
        }
    }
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
    for (path, earlier) in RENAMED.iter().chain(SUPERSEDED) {
        assert_eq!(find(&declared, path).map(Command::get_name), Some(split(path).1));
        assert!(find(&standard, earlier).is_some(), "{earlier}");
    }
    for (path, earlier) in RENAMED.iter().filter(|(path, earlier)| split(path).0 != *earlier) {
        let aliased = (split(path).0 == split(earlier).0).then_some(split(path).1);
        assert_eq!(find(&declared, earlier).map(Command::get_name), aliased, "{earlier}");
    }
    for (name, earlier, path) in FLAGS {
        let commands = visible(path, find(&declared, path).unwrap());
        assert!(
            commands
                .iter()
                .flat_map(|(_, command)| command.get_arguments())
                .any(|flag| flag.get_long() == Some(name) && flag.get_all_aliases() == Some(vec![*earlier])),
            "{name}"
        );
    }
}

#[test]
fn an_earlier_or_guessed_command_line_becomes_the_declared_one() {
    let standard = cli::command_with_aliases();
    for (typed, expected) in [
        ("whoami -o json", "token get -o json"),
        ("--ca-file status status", "--ca-file status cluster status"),
        ("-qe mv mv mv status", "-qe mv secret move mv status"),
        ("-estage creds --env=stage role ls", "-estage creds --env=stage role list"),
        ("alert -o json sinks -o json", "alert -o json sink list -o json"),
        ("pdca settings", "remediation settings get"),
        ("exec java -version -- set", "run java -version -- set"),
        ("rotate schedule a --never --prefix a", "rotate schedule create a --never --prefix a"),
        ("machine secret-ids create", "machine secret-id list create"),
        ("policy add a a.yaml", "policy put --if-version=0 a a.yaml"),
        ("pki role show web server", "pki role get web server"),
    ] {
        let line = CommandPath::find(&standard, &arguments(typed)).translate(&arguments(typed));
        assert_eq!(line, arguments(expected));
        assert!(cli::parse(arguments(typed)).is_ok(), "{typed}");
    }
}

#[test]
fn a_released_command_keeps_its_meaning_for_an_object_that_is_named_like_a_verb() {
    for line in ["rotate schedule delete --every daily", "machine secret-id list"] {
        assert!(cli::parse(arguments(line)).is_ok(), "{line}");
    }
    let message = cli::parse(arguments("rotate schedule db/a --evry daily")).err().unwrap().to_string();
    assert!(message.contains("--every"), "{message}");
}
