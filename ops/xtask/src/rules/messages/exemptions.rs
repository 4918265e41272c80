//! The searches that the rule `messages` allows: in other systems' messages, and in formats that only look like prose.

/// The allowed searches of one file.
pub(super) struct Exemption {
    pub(super) file: &'static str,
    /// Describes the text that is searched and where it comes from.
    pub(super) text: &'static str,
    /// What is searched for: a literal without its quotes, or the name of a constant or variable.
    pub(super) patterns: &'static [&'static str],
}

const fn allow(file: &'static str, text: &'static str, patterns: &'static [&'static str]) -> Exemption {
    Exemption { file, text, patterns }
}

pub(super) const EXEMPTIONS: &[Exemption] = &[
    allow("node/adapters/src/rotation/mysql/password_change.rs", "MariaDB's errors", &["strict-password-validation"]),
    allow("node/adapters/src/rotation/mysql/session.rs", "MySQL's errors", &["CREATE USER"]),
    allow("node/adapters/src/rotation/postgres.rs", "PostgreSQL's errors", &["LOGIN_ROLE_MARK"]),
    allow(
        "node/adapters/src/rotation/postgres/session.rs",
        "PostgreSQL's and pgbouncer's errors",
        &["authentication failed", "no more connections allowed", "no such user", "tuple concurrently"],
    ),
    allow(
        "node/adapters/src/rotation/redis/session.rs",
        "Redis's errors",
        &[
            "WRONGPASS",
            "ERR max number of clients",
            "NOPERM",
            "prefix",
            "not configured to use an ACL file",
            "without a config file",
            ", with args beginning with",
        ],
    ),
    allow("node/adapters/src/stores/aws/session.rs", "AWS's errors", &["words"]),
    allow("node/adapters/src/stores/gcp/write.rs", "Google's errors", &["gcp.resourceLocations"]),
    allow("node/adapters/src/stores/vault/kv.rs", "Vault's errors", &["check-and-set"]),
    allow("node/adapters/src/stores/vault/session.rs", "Vault's errors", &["pgrading from non-versioned"]),
    allow("node/adapters/src/stores/vault/static_roles.rs", "Vault's errors", &["unknown role"]),
    allow(
        "node/core/src/config/text.rs",
        "the errors of serde and toml",
        &["in `", "unknown field", "unknown variant", "start", "substring"],
    ),
    allow("node/core/src/engine/rules.rs", "the errors of regex", &["error: "]),
    allow("node/services/src/outgoing.rs", "hyper's errors", &["tunnel error"]),
    allow("node/services/src/scim/query.rs", "a SCIM filter", &[" and "]),
    allow("node/src/disk_full.rs", "the operating system's errors", &["from"]),
    allow("ops/cli/src/commands/audit/detail.rs", "field names", &[" ms"]),
    allow("ops/cli/src/commands/audit/report/folder.rs", "a report's generator field", &["holdfast "]),
    allow("ops/cli/src/commands/break_glass/approve.rs", "the text that an approver signs", &["approver: "]),
    allow("ops/cli/src/commands/drill/scratch.rs", "clap's errors", &["unexpected argument"]),
    allow("ops/cli/src/commands/import/vault/api.rs", "Vault's errors", &["no handler for route"]),
    allow("ops/cli/src/commands/import/vault/mounts.rs", "Vault's errors", &["path is already in use at {}"]),
    allow("ops/cli/src/commands/import/vault/secrets.rs", "Vault's errors", &["check-and-set"]),
    // Our Vault API sends these word for word, because OpenBao's clients depend on them.
    allow("ops/cli/src/commands/login/oidc.rs", "OpenBao's errors", &["message", "missing role"]),
    allow("ops/cli/src/commands/login/vault_api.rs", "OpenBao's errors", &["OpenBao login failed."]),
    allow("ops/cli/src/commands/secret/aliases.rs", "clap's errors", &["error: "]),
    allow("ops/cli/src/documents/json.rs", "the errors of serde_json", &["start"]),
    allow("ops/cli/src/output/time.rs", "a time that the user typed", &[" ago"]),
    allow("ops/cli/src/server.rs", "the line prefixes of a child's output", &["error: "]),
    allow("ops/scan/src/git.rs", "git's errors", &["error:", "ignoring broken"]),
    allow("ops/scan/src/hook.rs", "shell scripts", &["exec ", "set "]),
    allow("proto/client/src/config.rs", "tonic's errors", &["transport error"]),
    allow("proto/client/src/retry.rs", "tonic's errors", &["text"]),
    allow("proto/cloud/src/aws/config.rs", "AWS's configuration file", &["profile "]),
    allow("proto/cloud/src/error.rs", "the stores' errors", &["phrase", "secret"]),
    allow("proto/cloud/src/http.rs", "the errors of rustls", &["certificate"]),
    allow("proto/proof/src/keys.rs", "a key file", &["cluster "]),
    allow("proto/proof/src/proof.rs", "a proof file", &["index ", "extra "]),
    allow("proto/text/src/syntax.rs", "the parsers' errors", &["prefix"]),
    allow("raft/src/transport/grpc/client.rs", "tonic's errors", &["transport error", "text"]),
    allow("storage/backup/src/store/owner_cursor.rs", "the object stores' errors", &["code"]),
];
