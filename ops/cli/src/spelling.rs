//! Earlier and guessed spellings of commands and flags.
//!
//! [`crate::commands`] declares the standard names. A released command line always keeps its meaning: the earlier name of a flag,
//! or of a command within the same group, is a hidden clap alias. Other spellings in the [`tables`] are rewritten to the standard
//! ones before the final parse.
//!
//! A new command needs no entry here.

mod aliases;
pub(crate) mod getters;
mod manual;
mod tables;
#[cfg(test)]
pub(crate) mod tests;

use std::ffi::OsString;

use clap::Command;

use self::tables::{RENAMED, SHORTCUTS, SUPERSEDED};
pub(crate) use self::{aliases::with_aliases, manual::with_earlier_pages};

/// The command that a command line names.
pub(crate) struct CommandPath {
    /// With aliases resolved, such as `alert sink list`.
    path: String,
    /// Where its words are among the arguments.
    positions: Vec<usize>,
}

impl CommandPath {
    pub(crate) fn find(root: &Command, arguments: &[OsString]) -> CommandPath {
        let mut command = root;
        let mut names = Vec::new();
        let mut positions = Vec::new();
        let mut words = arguments.iter().map(|word| word.to_string_lossy()).enumerate().skip(1);
        while let Some((position, word)) = words.next() {
            if let Some(subcommand) = command.find_subcommand(&*word) {
                command = subcommand;
                names.push(subcommand.get_name());
                positions.push(position);
            } else if word == "--" || !word.starts_with('-') {
                break;
            } else if awaits_value(root, &word) {
                words.next();
            }
        }
        CommandPath { path: names.join(" "), positions }
    }

    /// Whether it was released as a command and is now a group of commands, as `rotate schedule` is.
    pub(crate) fn is_former_command(&self) -> bool {
        former_commands().any(|(_, earlier)| earlier == self.path)
    }

    /// Inserts the verb that a former command implies. Any word after such a command may name an object, even `list`.
    pub(crate) fn with_implied_verb(&self, arguments: &[OsString]) -> Option<Vec<OsString>> {
        let (standard, earlier) = former_commands().find(|(_, earlier)| is_within(&self.path, earlier))?;
        let last = self.positions[earlier.matches(' ').count()];
        let mut arguments = arguments.to_vec();
        arguments.insert(last + 1, split(standard).1.into());
        Some(arguments)
    }

    /// The arguments with the command in its standard spelling.
    pub(crate) fn translate(&self, arguments: &[OsString]) -> Vec<OsString> {
        let mut spellings =
            RENAMED.iter().chain(SUPERSEDED).map(|&(standard, earlier)| (earlier, standard)).chain(SHORTCUTS.iter().copied());
        let standard = spellings.find(|(other, _)| *other == self.path).map_or(self.path.as_str(), |(_, standard)| standard);
        self.replace(arguments, standard)
    }

    /// Replaces the command word by word, so that global flags between its words stay at their level.
    pub(crate) fn replace(&self, arguments: &[OsString], command: &str) -> Vec<OsString> {
        let mut words = command.split(' ').map(OsString::from);
        let mut replaced = Vec::new();
        for (position, argument) in arguments.iter().enumerate() {
            if self.positions.last() == Some(&position) {
                replaced.extend(words.by_ref());
            } else if self.positions.contains(&position) {
                replaced.extend(words.next());
            } else {
                replaced.push(argument.clone());
            }
        }
        replaced
    }
}

/// The entries of [`RENAMED`] whose earlier name is now the group of their `create`.
fn former_commands() -> impl Iterator<Item = (&'static str, &'static str)> {
    RENAMED.iter().copied().filter(|&(standard, earlier)| split(standard) == (earlier, "create"))
}

/// Whether the command at `path` is `group` or below it.
fn is_within(path: &str, group: &str) -> bool {
    path.strip_prefix(group).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
}

/// The group of a command, and its name.
fn split(path: &str) -> (&str, &str) {
    path.rsplit_once(' ').unwrap_or(("", path))
}

fn find<'a>(root: &'a Command, path: &str) -> Option<&'a Command> {
    path.split_whitespace().try_fold(root, |command, name| command.find_subcommand(name))
}

fn copy(root: &Command, path: &str) -> Command {
    find(root, path).expect("the tables name only commands that exist").clone().alias(None)
}

/// Changes the command at `path`, if there is one.
fn edit(mut root: Command, path: &str, change: impl FnOnce(Command) -> Command) -> Command {
    if let Some(command) = path.split_whitespace().try_fold(&mut root, |command, name| command.find_subcommand_mut(name)) {
        *command = change(std::mem::take(command));
    }
    root
}

/// Whether the next word is the value of this global flag: `--env`, `-e` or `-qe`, but not `-eqa`.
fn awaits_value(root: &Command, word: &str) -> bool {
    let with_value = || root.get_arguments().filter(|flag| flag.get_action().takes_values());
    match word.strip_prefix("--") {
        Some(long) => with_value().any(|flag| flag.get_long() == Some(long)),
        None => word.find(|short| with_value().any(|flag| flag.get_short() == Some(short))) == Some(word.len() - 1),
    }
}
