//! Adds `get` to the groups whose objects the API only lists. It runs `list`, and the output keeps one entry.

use clap::{Arg, ArgMatches, Command};

use super::{copy, edit};
use crate::output::entry::EntrySelector;

/// The id of the argument that `get` has in addition to those of its `list`.
const ENTRY: &str = "entry";

/// A group whose `get` shows one entry of its `list`, because the API has no call for a single one.
pub(super) struct Getter {
    pub(super) group: &'static str,
    noun: &'static str,
    /// The fields that can name an entry.
    keys: &'static [&'static str],
    /// The arguments of an example.
    example: &'static str,
}

const fn by_name(group: &'static str, noun: &'static str, example: &'static str) -> Getter {
    Getter { group, noun, keys: &["name"], example }
}

pub(super) const GETTERS: &[Getter] = &[
    by_name("alert sink", "alert sink", "chat"),
    by_name("audit stream", "audit stream", "siem"),
    by_name("cert-role", "certificate role", "ci"),
    by_name("connection", "connection", "orders-db -e production"),
    by_name("creds role", "credentials role", "orders-db -e production"),
    by_name("detect rule", "detection rule", "volume"),
    by_name("env", "environment", "production"),
    by_name("issuer", "issuer", "github"),
    by_name("machine", "machine", "ci"),
    by_name("pipeline", "pipeline", "shop"),
    by_name("pki role", "role", "web server"),
    by_name("route", "route", "apps -e production"),
    by_name("rule", "value rule", "strong"),
    by_name("ssh role", "role", "deploy"),
    by_name("store", "store", "bao -e production"),
    Getter { group: "detect silence", noun: "silence", keys: &["id"], example: "57" },
    Getter { group: "rotate schedule", noun: "schedule", keys: &["path", "folder", "type"], example: "db/orders -e production" },
];

/// Adds `get` to those of the groups that `root` has.
pub(crate) fn extend(root: Command) -> Command {
    GETTERS.iter().fold(root, |root, getter| {
        edit(root, getter.group, |group| {
            let get = entry_command(copy(&group, "list"), getter);
            group.subcommand(get.name("get"))
        })
    })
}

/// The requested entry, if the command at `path` is such a `get`. `matches` are its own.
pub(crate) fn selector(path: &[&str], matches: &ArgMatches) -> Option<EntrySelector> {
    let group = path.strip_suffix(&["get"])?.join(" ");
    let getter = GETTERS.iter().find(|getter| getter.group == group)?;
    let name = matches.get_one::<String>(ENTRY)?.clone();
    Some(EntrySelector { group: getter.group, noun: getter.noun, keys: getter.keys, name })
}

/// Lets the command at the path `list` accept the arguments of its `get`.
pub(crate) fn with_entry_argument(root: Command, list: &str) -> Command {
    edit(root, list, |command| command.arg(Arg::new(ENTRY)))
}

fn entry_command(list: Command, Getter { group, noun, keys, example }: &Getter) -> Command {
    let value_name = if keys.contains(&"id") { "ID" } else { "NAME" };
    list.about(format!("Show one {noun}"))
        .long_about(None)
        .arg(Arg::new(ENTRY).value_name(value_name).required(true).help(format!("The {}", keys.join(" or "))))
        .after_help(format!("Examples:\n  holdfast {group} get {example}"))
}
