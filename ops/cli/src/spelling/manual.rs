//! Earlier spellings in the man pages. Scripts still use them, so they can be looked up.

use clap::{Arg, ArgAction, Command};

use super::{
    aliases::with_earlier_commands,
    copy, edit, former_commands, is_within, split,
    tables::{FLAGS, RENAMED, SUPERSEDED},
};

/// Gives each earlier command a page, and each earlier flag an entry.
pub(crate) fn with_earlier_pages(root: Command) -> Command {
    // An alias gets no page, so a copy takes its place.
    let root = RENAMED.iter().fold(root, |root, (standard, _)| edit(root, standard, |command| command.alias(None)));
    let mut root = with_earlier_commands(root);
    for (standard, earlier) in former_commands() {
        let page = copy(&root, standard).name(split(earlier).1);
        root = edit(root, earlier, |group| page.subcommands(group.get_subcommands().cloned()));
    }
    for (standard, earlier) in RENAMED.iter().chain(SUPERSEDED).rev() {
        root = edit(root, earlier, |command| command.about(format!("Superseded by `holdfast {standard}`, and still supported")));
    }
    with_earlier_flags(root, "")
}

fn with_earlier_flags(mut command: Command, path: &str) -> Command {
    for &(standard, earlier, group) in FLAGS {
        let has = |name: &str| command.get_arguments().any(|flag| flag.get_long() == Some(name));
        if is_within(path, group) && has(standard) && !has(earlier) {
            // The earlier name may still be the id of the renamed flag.
            let id = if command.get_arguments().any(|flag| flag.get_id() == earlier) { standard } else { earlier };
            let help = format!("Earlier spelling of --{standard}");
            command = command.mut_args(|flag| if flag.get_long() == Some(standard) { flag.alias(None) } else { flag });
            command = command.arg(Arg::new(id).long(earlier).action(ArgAction::SetTrue).help(help));
        }
    }
    command.mut_args(|flag| flag.hide(false)).mut_subcommands(|subcommand| {
        let path = format!("{path} {}", subcommand.get_name());
        with_earlier_flags(subcommand.hide(false), path.trim_start())
    })
}
