//! The standard spellings of commands and flags, which give each concept one name.
//!
//! Commands are *declared* in [`crate::commands`] under the names with which they were released, and a command line that is valid in
//! those names always keeps its meaning. Help, completion and the manual show the *standard* tree, which [`tree`] derives from the
//! [`tables`]. A command line in standard or guessed words is translated to the declared ones, so both run the same code.
//!
//! A new command is declared with its standard name, and needs no entry here.

mod tables;
#[cfg(test)]
pub(crate) mod tests;
mod tree;

use std::ffi::OsString;

use clap::{Arg, ArgMatches, Command};

use self::tables::{FLAGS, GETTERS, RENAMED, SHORTCUTS};
pub(crate) use self::tree::{manual_tree, standard_tree, with_standard_flags};
use crate::output::entry::EntrySelector;

/// The id of the argument that `get` has in addition to those of its `list`.
const ENTRY: &str = "entry";

/// The command that a command line names in the standard tree.
pub(crate) struct CommandPath {
    /// With aliases resolved, such as `alert sink list`.
    path: String,
    /// Where its words are among the arguments.
    positions: Vec<usize>,
}

/// A command line in the declared names.
pub(crate) struct Translation {
    pub(crate) arguments: Vec<OsString>,
    /// The tree that parses them.
    pub(crate) tree: Command,
    /// The list entry that `get` shows.
    pub(crate) entry: Option<EntrySelector>,
}

impl CommandPath {
    pub(crate) fn find(standard: &Command, arguments: &[OsString]) -> CommandPath {
        let (mut command, mut names, mut positions) = (standard, Vec::new(), Vec::new());
        let mut words = arguments.iter().map(|word| word.to_string_lossy()).enumerate().skip(1);
        while let Some((position, word)) = words.next() {
            if let Some(subcommand) = command.find_subcommand(&*word) {
                command = subcommand;
                names.push(subcommand.get_name());
                positions.push(position);
            } else if word == "--" || !word.starts_with('-') {
                break;
            } else if awaits_value(standard, &word) {
                words.next();
            }
        }
        CommandPath { path: names.join(" "), positions }
    }

    /// Whether it was released as a command and is now a group of commands, as `rotate schedule` is.
    pub(crate) fn is_former_command(&self) -> bool {
        RENAMED.iter().any(|(standard, declared)| *declared == self.path && tree::split(standard).0 == self.path)
    }

    /// `matches` are the `arguments` as the standard tree has parsed them.
    pub(crate) fn translate(&self, arguments: &[OsString], matches: &ArgMatches, mut declared: Command) -> Translation {
        let leaf = std::iter::successors(Some(matches), |level| Some(level.subcommand()?.1)).last().unwrap_or(matches);
        let text = |id: &str| leaf.try_get_one::<String>(id).ok().flatten().cloned();
        let (mut path, mut entry) = (self.path.clone(), None);
        let (group, _) = tree::split(&self.path);
        if let Some((getter, name)) = GETTERS.iter().find(|getter| getter.group == group).zip(text(ENTRY)) {
            path = format!("{group} list");
            declared = tree::edit(declared, declared_path(&path), &|list| list.arg(Arg::new(ENTRY)));
            entry = Some(EntrySelector { group: getter.group, noun: getter.noun, keys: getter.keys, name });
        }
        let path = declared_path(&path);
        let mut translated = Vec::new();
        for (position, argument) in arguments.iter().enumerate() {
            if self.positions.first() == Some(&position) {
                translated.extend(path.split(' ').map(OsString::from));
            } else if !self.positions.contains(&position) {
                translated.push(argument.clone());
            }
        }
        Translation { arguments: translated, tree: declared, entry }
    }
}

/// The standard name of a flag of the declared command at `path`, if it is not the declared name.
pub(crate) fn standard_flag(path: &str, flag: &str) -> Option<&'static str> {
    let is_within = |group: &str| path.strip_prefix(group).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '));
    FLAGS.iter().find(|(_, declared, group)| *declared == flag && is_within(group)).map(|(standard, ..)| *standard)
}

fn declared_path(standard: &str) -> &str {
    RENAMED.iter().chain(SHORTCUTS).find(|(known, _)| *known == standard).map_or(standard, |(_, declared)| declared)
}

/// Whether the next word is the value of this global flag: `--env`, `-e` or `-qe`, but not `-eqa`.
fn awaits_value(root: &Command, word: &str) -> bool {
    let with_value = || root.get_arguments().filter(|flag| flag.get_action().takes_values());
    match word.strip_prefix("--") {
        Some(long) => with_value().any(|flag| flag.get_long() == Some(long)),
        None => word.find(|short| with_value().any(|flag| flag.get_short() == Some(short))) == Some(word.len() - 1),
    }
}
