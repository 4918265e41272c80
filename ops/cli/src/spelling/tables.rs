//! The guessed spellings of commands.

/// Common guesses that have one safe meaning, each with the command that it runs. Other guesses get a tip from
/// `suggestions`.
pub(super) const SHORTCUTS: &[(&str, &str)] = &[
    ("status", "cluster status"),
    ("health", "cluster health"),
    ("whoami", "token get"),
    ("me", "token get"),
    ("signin", "login"),
    ("set", "put"),
    ("exec", "run"),
    ("mv", "secret move"),
    ("move", "secret move"),
    ("search", "secret search"),
    ("history", "secret history"),
    ("undelete", "secret undelete"),
    ("rollback", "secret rollback"),
    ("envs", "env list"),
    ("environments", "env list"),
    ("backup", "snapshot save"),
    ("backups", "snapshot list"),
    ("secret set", "secret put"),
    ("audit search", "audit query"),
    ("audit log", "audit query"),
    ("snapshot create", "snapshot save"),
    // `create` never overwrites.
    ("create", "put --if-absent"),
    ("policy create", "policy put --if-version=0"),
    ("role create", "role put --if-version=0"),
];

/// Other words for a verb. They work wherever the verb exists and the word has no meaning of its own.
pub(super) const SYNONYMS: &[(&str, &[&str])] = &[
    ("get", &["show", "view", "read", "describe", "inspect", "lookup", "cat", "print"]),
    ("list", &["ls"]),
    ("create", &["add", "new"]),
    ("put", &["write"]),
    ("update", &["set", "change", "modify"]),
    ("delete", &["rm", "remove", "del"]),
    ("rm", &["remove", "del", "unset"]),
    ("reject", &["deny"]),
    ("move", &["rename"]),
    ("diff", &["compare"]),
    ("search", &["find"]),
    ("history", &["versions"]),
    ("rollback", &["revert"]),
    ("enrol", &["enroll"]),
];

/// Guesses that are not synonyms, because they have two meanings: `pipeline show` could be about a pipeline or one of its runs.
pub(super) const AMBIGUOUS: &[(&str, &str)] = &[("pipeline", "show")];
