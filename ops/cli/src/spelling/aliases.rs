//! Adds the guessed spellings. A clap alias stays within its group, so a shortcut is a hidden copy of its command, which gives it
//! help, completion and usage errors.

use clap::Command;

use super::{
    copy, edit, split,
    tables::{AMBIGUOUS, SHORTCUTS, SYNONYMS},
};

/// Adds shortcuts and synonyms, all hidden.
pub(crate) fn with_aliases(mut root: Command) -> Command {
    for (shortcut, line) in SHORTCUTS {
        let command = copy(&root, line.split(" --").next().unwrap_or(line));
        root = insert(root, shortcut, command.hide(true));
    }
    with_synonyms(root)
}

/// Adds the command at `path`, unless that name is taken.
fn insert(root: Command, path: &'static str, command: Command) -> Command {
    let (group, name) = split(path);
    edit(root, group, |group| if group.find_subcommand(name).is_some() { group } else { group.subcommand(command.name(name)) })
}

fn with_synonyms(mut command: Command) -> Command {
    for (verb, words) in SYNONYMS {
        if command.get_subcommands().any(|subcommand| subcommand.get_name() == *verb) {
            let is_free =
                |word: &&str| command.find_subcommand(word).is_none() && !AMBIGUOUS.contains(&(command.get_name(), *word));
            let free: Vec<_> = words.iter().copied().filter(is_free).collect();
            command = command.mut_subcommand(verb, |subcommand| subcommand.aliases(free));
        }
    }
    command.mut_subcommands(with_synonyms)
}
