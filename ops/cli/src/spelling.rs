//! Guessed spellings of commands.
//!
//! [`crate::commands`] declares the standard names. The spellings in the [`tables`] are rewritten to those before the final parse.
//!
//! A new command needs no entry here.

mod aliases;
pub(crate) mod getters;
mod tables;
#[cfg(test)]
pub(crate) mod tests;

use std::ffi::OsString;

use clap::Command;

pub(crate) use self::aliases::with_aliases;
use self::tables::SHORTCUTS;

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

    /// The arguments with the command in its standard spelling.
    pub(crate) fn translate(&self, arguments: &[OsString]) -> Vec<OsString> {
        let standard =
            SHORTCUTS.iter().find(|(shortcut, _)| *shortcut == self.path).map_or(self.path.as_str(), |(_, standard)| standard);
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
