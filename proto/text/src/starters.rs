//! The starter policies. The command line creates them, and posture recognizes them.

/// The policy of the people whom the installer invites.
pub const ADMINISTRATOR: &str = "administrator";
/// The policy for daily work.
pub const DEVELOPER: &str = "developer";
/// Allows reading `app/*` in all three environments. Superseded by `application-ENVIRONMENT`, and kept for scripts that refer to
/// it.
pub const APPLICATION: &str = "application";
/// Allows tokens in one's own name, which sessions need. Release 0.4.0 created [`DEVELOPER`] without it.
pub const SESSIONS: Rule = ("vault", "token/create", "tokens");
/// Allow using the proxies outside production. Releases up to 0.5.0 created [`DEVELOPER`] without them, and refuse them.
pub const PROXIES: [Rule; 2] = [("development", "proxy/*", "use"), ("staging", "proxy/*", "use")];

/// An allow rule: the environment, the path, and the capabilities with spaces between them.
pub type Rule = (&'static str, &'static str, &'static str);

const fn application(environment: &'static str) -> Rule {
    (environment, "app/*", "read list")
}

/// Each policy's name and rules.
pub const POLICIES: [(&str, &[Rule]); 8] = [
    (
        ADMINISTRATOR,
        &[(
            "*",
            "*",
            "read create update list metadata delete destroy promote approve scan tokens policies environments audit cluster keys \
             identities alerts governance",
        )],
    ),
    (
        DEVELOPER,
        &[
            ("development", "*", "read create update list metadata delete promote scan"),
            ("staging", "*", "read create update list metadata delete promote approve scan"),
            ("production", "*", "list promote approve"),
            SESSIONS,
            PROXIES[0],
            PROXIES[1],
        ],
    ),
    ("auditor", &[("*", "*", "audit list")]),
    (APPLICATION, &[application("development"), application("staging"), application("production")]),
    ("application-development", &[application("development")]),
    ("application-staging", &[application("staging")]),
    ("application-production", &[application("production")]),
    ("use-proxies", &PROXIES),
];
