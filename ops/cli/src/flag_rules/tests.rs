//! Walks every flag of every command: none may be dropped silently, whether it is repeated or lacks the flag that it depends on.

use std::collections::BTreeSet;

use clap::{
    ArgAction,
    error::{ContextKind, ContextValue},
};

use super::*;
use crate::cli;

/// Pairs of values, of which each flag accepts at least one.
const SAMPLES: [[&str; 2]; 14] = [
    ["a=1", "b=2"],
    ["2", "3"],
    ["1h", "2h"],
    ["1d", "2d"],
    ["development:a:read", "development:b:read"],
    ["2026-01-01", "2026-01-02"],
    ["00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002"],
    ["20", "21"],
    ["sat", "sun"],
    [
        "1:0000000000000000000000000000000000000000000000000000000000000000",
        "2:0000000000000000000000000000000000000000000000000000000000000000",
    ],
    ["HUP", "TERM"],
    ["aws", "gcp"],
    ["1/1m", "2/1m"],
    [
        "0000000000000000000000000000000000000000000000000000000000000001",
        "0000000000000000000000000000000000000000000000000000000000000002",
    ],
];

/// A command that does something.
struct Leaf {
    path: String,
    command: Command,
}

fn leaves() -> Vec<Leaf> {
    let mut root = cli::command();
    root.build();
    let mut waiting = vec![Leaf { path: String::new(), command: root }];
    let mut found = Vec::new();
    while let Some(leaf) = waiting.pop() {
        for below in leaf.command.get_subcommands().filter(|below| below.get_name() != "help") {
            waiting.push(Leaf { path: format!("{} {}", leaf.path, below.get_name()).trim().to_owned(), command: below.clone() });
        }
        if !leaf.command.is_subcommand_required_set() {
            found.push(leaf);
        }
    }
    found.sort_by(|one, other| one.path.cmp(&other.path));
    found
}

/// Two values that the argument accepts; none for a switch.
fn samples(argument: &Arg) -> Option<[String; 2]> {
    if !argument.get_action().takes_values() {
        return None;
    }
    let possible = argument.get_possible_values();
    if let Some((first, last)) = possible.first().zip(possible.last()) {
        return Some([first, last].map(|value| value.get_name().to_owned()));
    }
    let alone = Command::new("test").arg(Arg::new("value").value_parser(argument.get_value_parser().clone()));
    let fits = |pair: &[&str; 2]| pair.iter().all(|value| alone.clone().try_get_matches_from(["test", value]).is_ok());
    Some(SAMPLES.into_iter().find(fits).unwrap_or_else(|| panic!("add values for {argument} to SAMPLES")).map(str::to_owned))
}

fn written(argument: &Arg, sample: usize) -> String {
    match (argument.get_long(), samples(argument)) {
        (Some(long), Some(values)) => format!("--{long}={}", values[sample]),
        (Some(long), None) => format!("--{long}"),
        (None, values) => values.unwrap()[sample].clone(),
    }
}

impl Leaf {
    fn flags(&self) -> impl Iterator<Item = &Arg> {
        let is_own = |flag: &&Arg| !flag.is_global_set() && !matches!(flag.get_action(), ArgAction::Help);
        self.command.get_arguments().filter(|argument| !argument.is_positional()).filter(is_own)
    }

    fn argument(&self, name: &str) -> &Arg {
        let found = self.command.get_arguments().find(|argument| name_of(argument) == name);
        found.unwrap_or_else(|| panic!("{} has no argument {name}", self.path))
    }

    fn parse(&self, words: &[String]) -> Result<ArgMatches, clap::Error> {
        let matches = self.command.clone().no_binary_name(true).arg_required_else_help(false).try_get_matches_from(words)?;
        Invocation { path: self.path.split(' ').collect(), command: &self.command, matches: &matches }
            .check(&[], cli::command)?;
        Ok(matches)
    }

    /// The arguments that clap asks for besides these words; of a group, the last.
    fn missing(&self, words: &[String]) -> Vec<&Arg> {
        let Some(error) = self.parse(words).err().filter(|error| error.kind() == ErrorKind::MissingRequiredArgument) else {
            return Vec::new();
        };
        let Some(ContextValue::Strings(names)) = error.get(ContextKind::InvalidArg) else { panic!("{error}") };
        let named = |shown: &String| {
            let words: Vec<&str> = shown.split([' ', '<', '>', '[', ']', '|']).collect();
            let flag = self.command.get_arguments().filter(|one| words.contains(&format!("--{}", name_of(one)).as_str())).last();
            let is_shown = |one: &&Arg| one.get_value_names().unwrap().iter().any(|name| words.contains(&name.as_str()));
            let is_within = |one: &&Arg| one.get_value_names().unwrap().iter().any(|name| shown.contains(name.as_str()));
            let positional =
                self.command.get_positionals().find(is_shown).or_else(|| self.command.get_positionals().find(is_within));
            flag.or(positional).unwrap_or_else(|| panic!("{}: {shown}", self.path))
        };
        names.iter().map(named).collect()
    }

    /// Parses the words together with all that is required, except the arguments in `without`.
    fn parse_completed(&self, mut words: Vec<String>, without: &[&str]) -> Result<ArgMatches, clap::Error> {
        while let Some(next) = self.missing(&words).into_iter().find(|next| !without.contains(&name_of(next))) {
            assert!(words.len() < 30, "{}: {words:?}", self.path);
            words.extend(next.is_last_set().then(|| "--".to_owned()));
            words.push(written(next, 0));
        }
        self.parse(&words)
    }
}

fn is_conflict(parsed: &Result<ArgMatches, clap::Error>) -> bool {
    parsed.as_ref().is_err_and(|error| error.kind() == ErrorKind::ArgumentConflict)
}

fn parse(line: &str) -> Result<(), clap::Error> {
    cli::parse(line.split(' ').map(Into::into)).map(drop)
}

#[test]
fn a_flag_that_is_given_twice_keeps_both_values_or_is_refused() {
    let mut count = 0;
    for leaf in leaves() {
        for flag in leaf.flags() {
            let name = name_of(flag);
            let twice = vec![written(flag, 0), written(flag, 1)];
            match leaf.parse_completed(twice, &[]) {
                Ok(matches) => {
                    let kept: Vec<&OsStr> = matches.get_raw(flag.get_id().as_str()).unwrap().collect();
                    assert_eq!(kept, samples(flag).unwrap().each_ref().map(OsStr::new), "{} --{name}", leaf.path);
                }
                refused => assert!(is_conflict(&refused), "{} --{name}: {refused:?}", leaf.path),
            }
            if flag.get_value_parser().type_id() == std::any::TypeId::of::<(String, String)>() {
                let same_key = vec![format!("--{name}=a=1"), format!("--{name}= a =2")];
                assert!(is_conflict(&leaf.parse_completed(same_key, &[])), "{} --{name} drops a value", leaf.path);
            }
            count += 1;
        }
    }
    assert!(count > 200, "only {count} flags were found");
}

#[test]
fn a_global_flag_is_not_overridden_after_the_command() {
    let mut root = cli::command();
    root.build();
    for flag in root.get_arguments().filter(|flag| flag.is_global_set() && flag.get_action().takes_values()) {
        let one = written(flag, 0);
        let other = written(flag, 1);
        let more = match name_of(flag) {
            "cert-file" => " --key-file=k",
            "key-file" => " --cert-file=c",
            _ => "",
        };
        for line in [format!("holdfast {one} token list {other}{more}"), format!("holdfast token {one} list {other}{more}")] {
            assert!(parse(&line).is_err(), "{line}");
        }
        let same = format!("holdfast {one}{more} secret list {one}{more}");
        assert!(parse(&same).is_ok(), "{same}");
    }
    assert!(parse("holdfast -e staging run grep -e production").is_ok(), "the second belongs to the program");
    assert!(parse("holdfast token list --key-file=k").is_err());
}

#[test]
fn no_other_flag_switches_off_a_requirement() {
    let mut accepted = Vec::new();
    for leaf in leaves() {
        let always = leaf.missing(&[]);
        for flag in leaf.flags() {
            for required in leaf.missing(&[written(flag, 0)]).into_iter().filter(|required| !always.contains(required)) {
                for other in leaf.command.get_arguments().filter(|other| !other.is_global_set() && *other != required) {
                    let parsed = leaf.parse_completed(vec![written(flag, 0), written(other, 0)], &[name_of(required)]);
                    if parsed.is_ok() {
                        accepted.push(format!("{}: {flag} with {other} lacks {required}", leaf.path));
                    }
                }
            }
        }
    }
    assert!(accepted.is_empty(), "Add these to DEPENDENCIES: {accepted:#?}");
}

#[test]
fn a_flag_without_the_flag_that_it_depends_on_is_refused() {
    let leaves = leaves();
    for rule in DEPENDENCIES {
        let leaf = leaves.iter().find(|leaf| leaf.path == rule.command).unwrap_or_else(|| panic!("no command {}", rule.command));
        let names: Vec<&str> = rule.any_of.iter().map(|one| one.trim_start_matches('!').split('=').next().unwrap()).collect();
        names.iter().for_each(|name| _ = leaf.argument(name));
        let opposites = rule.any_of.iter().filter_map(|condition| condition.strip_prefix('!'));
        let unmet: Vec<String> =
            opposites.map(|one| if one.contains('=') { format!("--{one}") } else { format!("--{one}=1h") }).collect();
        for flag in rule.flags {
            let words = [vec![written(leaf.argument(flag), 0)], unmet.clone()].concat();
            assert!(leaf.parse_completed(words, &names).is_err(), "{} --{flag}", rule.command);
        }
    }
    for (line, is_accepted) in [
        ("token create a --ttl 1m --max-ttl 1h", false),
        ("token create a --ttl 1m --max-ttl 1h --renewable 1m", true),
        ("token create a --max-ttl 1h", true),
        ("login --certificate --jwt-file token", false),
        ("login ana --secret-id-file id", false),
        ("login ana --out token -o raw", false),
        ("alert sink put a --log --to ops@example.org", false),
        ("alert sink put a --smtp mail:25 --from a@example.org --to b@example.org --tls none", true),
    ] {
        assert_eq!(parse(&format!("holdfast {line}")).is_ok(), is_accepted, "{line}");
    }
}

/// No program can tell that a new flag depends on another. So its author says that it does not, in `independent.txt`.
#[test]
fn every_flag_has_a_dependency_or_is_listed_as_independent() {
    let listed: BTreeSet<(&str, &str)> = include_str!("independent.txt")
        .lines()
        .filter_map(|line| line.split_once(": "))
        .flat_map(|(command, flags)| flags.split(' ').map(move |flag| (command, flag)))
        .collect();
    let mut unlisted = Vec::new();
    // Each flag of a generated `update` sets a field of its own, and `--dry-run` applies to every edit.
    let is_edit = |leaf: &Leaf| leaf.command.get_groups().any(|group| group.get_id() == crate::commands::edits::EDIT_GROUP);
    let is_generated = |leaf: &Leaf| leaf.flags().any(|flag| flag.get_id().as_str().starts_with("set:"));
    for leaf in leaves().into_iter().filter(|leaf| !is_generated(leaf)) {
        let always = leaf.missing(&[]);
        let has_rule = |flag: &Arg| {
            (is_edit(&leaf) && name_of(flag) == "dry-run")
                || DEPENDENCIES.iter().any(|rule| rule.applies_to(&leaf.path) && rule.flags.contains(&name_of(flag)))
        };
        let has_requirement = |flag: &Arg| leaf.missing(&[written(flag, 0)]).iter().any(|required| !always.contains(required));
        let unknown =
            leaf.flags().filter(|flag| !flag.is_required_set() && !listed.contains(&(leaf.path.as_str(), name_of(flag))));
        let names: Vec<&str> = unknown.filter(|flag| !has_rule(flag) && !has_requirement(flag)).map(name_of).collect();
        if !names.is_empty() {
            unlisted.push(format!("{}: {}", leaf.path, names.join(" ")));
        }
    }
    let advice =
        "If these flags work without any other, add them to flag_rules/independent.txt. Otherwise add them to DEPENDENCIES";
    assert!(unlisted.is_empty(), "{advice}:\n{}", unlisted.join("\n"));
}
