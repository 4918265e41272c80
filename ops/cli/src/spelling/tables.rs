//! Tables that map standard spellings (shown in help) to declared ones (the released names under which commands and flags are
//! defined).

/// Pairs of a standard command and the declared command that it runs. The declared name is hidden from help.
pub(super) const RENAMED: &[(&str, &str)] = &[
    ("alert get", "alert show"),
    ("alert sink list", "alert sinks"),
    ("audit retention put", "audit retention set"),
    ("audit retention delete", "audit retention unset"),
    ("break-glass get", "break-glass show"),
    ("break-glass reject", "break-glass deny"),
    ("break-glass cancel", "break-glass withdraw"),
    ("break-glass profile get", "break-glass profile show"),
    ("cluster raft-snapshot", "cluster snapshot"),
    ("detect canary create", "detect canary add"),
    ("detect canary delete", "detect canary remove"),
    ("detect rule list", "detect rules"),
    ("detect rule update", "detect set"),
    ("detect silence create", "detect silence"),
    ("detect silence list", "detect silences"),
    ("detect silence delete", "detect unsilence"),
    ("env update", "env set"),
    ("expiry update", "expiry set"),
    ("machine secret-id create", "machine secret-id"),
    ("machine secret-id list", "machine secret-ids"),
    ("machine secret-id revoke", "machine revoke-secret-id"),
    ("pipeline history list", "pipeline runs"),
    ("pipeline history get", "pipeline show"),
    ("promote get", "promote show"),
    ("remediation run", "pdca run"),
    ("remediation list", "pdca list"),
    ("remediation get", "pdca show"),
    ("remediation settings get", "pdca settings"),
    ("remediation settings update", "pdca set"),
    ("rotate schedule create", "rotate schedule"),
    ("rotate schedule update", "rotate schedule"),
    ("rotate schedule list", "rotate schedules"),
    ("rotate schedule delete", "rotate unschedule"),
    ("snapshot get", "snapshot inspect"),
    ("snapshot pin", "snapshot name"),
    ("snapshot unpin", "snapshot unname"),
    ("token get", "token lookup"),
    ("transit get", "transit show"),
    ("user totp delete", "user totp remove"),
];

/// Pairs of a standard command and the hidden declared command that it supersedes.
pub(super) const SUPERSEDED: &[(&str, &str)] = &[("remediation", "pdca")];

/// Groups of commands that only the standard tree has.
pub(super) const GROUPS: &[(&str, &str)] = &[
    ("detect rule", "Show and change the detection rules"),
    ("detect silence", "Manage silences: temporary exemptions from a rule"),
    ("machine secret-id", "Manage the secret ids with which a machine logs in"),
    ("pipeline history", "Show the runs of pipelines"),
    ("remediation", "Fix posture findings automatically, in a plan-do-check-act cycle"),
    ("remediation settings", "Show and change the schedule and the allowed actions"),
    ("rotate schedule", "Manage rotation schedules"),
];

/// Common guesses that have one safe meaning, each with the declared command that it runs. Other guesses get a tip from
/// `suggestions`.
pub(super) const SHORTCUTS: &[(&str, &str)] = &[
    ("status", "cluster status"),
    ("health", "cluster health"),
    ("whoami", "token lookup"),
    ("me", "token lookup"),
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

/// Standard flags, each with its declared name and the declared command or group that has it.
pub(super) const FLAGS: &[(&str, &str, &str)] = &[
    ("after-seq", "after", "watch"),
    ("at", "at-time", "snapshot restore"),
    ("at-seq", "at-revision", "drill"),
    ("at-seq", "at-revision", "snapshot restore"),
    ("bind-cidr", "network", "machine secret-id"),
    ("comment", "notes", "break-glass review"),
    ("common-name", "cn", "cert-role"),
    ("description", "about", "wrap"),
    ("duration", "for", "detect silence"),
    ("duration", "for", "maintenance"),
    ("exclude", "except", "offboard"),
    ("exclude", "skip", "posture"),
    ("force", "even-so", "cluster"),
    ("force", "forget", "lease revoke"),
    ("force", "unchecked", "connection"),
    ("link-ttl", "valid-for", "user"),
    ("max-ttl", "ttl-max", "rule"),
    ("min-severity", "least", "alert sink"),
    ("no-project", "no-session", "run"),
    ("no-project", "no-session", "template"),
    ("prefix", "folder", "rotate now"),
    ("privileges-of", "rights-of", "creds role"),
    ("remote-ca", "ca", "connection"),
    ("remote-ca", "ca-cert", "store"),
    ("remote-ca", "receiver-ca", "audit stream"),
    ("remote-prefix", "prefix", "store check"),
    ("since", "from", "secret audit"),
    ("ttl", "for", "machine secret-id"),
    ("ttl", "for", "token renew"),
    ("ttl", "increment", "lease renew"),
    ("until", "to", "secret audit"),
    ("value-prefix", "prefix", "rotate schedule"),
];

/// A group whose `get` shows one entry of its `list`, because the API has no call for a single one.
pub(super) struct Getter {
    pub(super) group: &'static str,
    pub(super) noun: &'static str,
    /// The fields that can name an entry.
    pub(super) keys: &'static [&'static str],
    /// The arguments of an example.
    pub(super) example: &'static str,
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
