//! Accounts as `SHOW CREATE USER` describes them.

use std::collections::BTreeMap;
use std::fmt;

use super::passwords::AuthMethod;
use super::quoting::{quote_account, split_once};

/// The starts of the clauses that may follow the authentication methods.
const CLAUSES: [&str; 12] = [
    " REQUIRE ",
    " DEFAULT ROLE ",
    " WITH MAX",
    " MAX_",
    " PASSWORD EXPIRE",
    " PASSWORD HISTORY",
    " PASSWORD RE",
    " FAILED_LOGIN_ATTEMPTS ",
    " PASSWORD_LOCK_TIME ",
    " ACCOUNT ",
    " COMMENT ",
    " ATTRIBUTE ",
];
/// The options of an account with the values that reset them, in the order that statements require.
const OPTIONS: [(&str, &str); 13] = [
    ("REQUIRE", "NONE"),
    ("MAX_QUERIES_PER_HOUR", "0"),
    ("MAX_UPDATES_PER_HOUR", "0"),
    ("MAX_CONNECTIONS_PER_HOUR", "0"),
    ("MAX_USER_CONNECTIONS", "0"),
    ("MAX_STATEMENT_TIME", "0"),
    (EXPIRY, "DEFAULT"),
    (HISTORY[0], "DEFAULT"),
    (HISTORY[1], "DEFAULT"),
    ("PASSWORD REQUIRE CURRENT", "DEFAULT"),
    ("FAILED_LOGIN_ATTEMPTS", "0"),
    ("PASSWORD_LOCK_TIME", "0"),
    ("ATTRIBUTE", "'{}'"),
];
const EXPIRY: &str = "PASSWORD EXPIRE";
const HISTORY: [&str; 2] = ["PASSWORD HISTORY", "PASSWORD REUSE INTERVAL"];

/// A MySQL account. A user has one for each host pattern.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Account {
    user: String,
    pub(super) host: String,
    pub(super) auth_methods: Vec<AuthMethod>,
    /// Values of `OPTIONS`, as far as the server shows them.
    options: BTreeMap<&'static str, String>,
    /// The default role (MySQL only).
    pub(super) default_role: Option<String>,
    pub(super) is_locked: bool,
}

impl Account {
    pub(super) fn new(user: &str, host: &str, method: AuthMethod) -> Account {
        let options = BTreeMap::new();
        let default_role = None;
        Account {
            user: user.to_owned(),
            host: host.to_owned(),
            auth_methods: vec![method],
            options,
            default_role,
            is_locked: false,
        }
    }

    pub(super) fn parse(user: &str, host: &str, statement: &str) -> Account {
        // The account name ends at the first unquoted space.
        let options = statement
            .strip_prefix("CREATE USER ")
            .and_then(|statement| split_once(statement, " "))
            .map_or("", |(_, options)| options);
        let options = format!(" {options}");
        let clause = |start: &str| {
            let (_, rest) = split_once(&options, start)?;
            let end = CLAUSES.iter().filter_map(|clause| split_once(rest, clause)).map(|(before, _)| before.len()).min();
            Some(rest[..end.unwrap_or(rest.len())].trim().to_owned())
        };
        let values = OPTIONS.iter().filter_map(|(option, _)| Some((*option, clause(&format!(" {option}"))?)));
        Account {
            user: user.to_owned(),
            host: host.to_owned(),
            auth_methods: AuthMethod::parse(&clause(" IDENTIFIED ").unwrap_or_default()),
            options: values.collect(),
            default_role: clause(" DEFAULT ROLE ").filter(|role| role != "NONE"),
            is_locked: clause(" ACCOUNT ").is_some_and(|state| state == "LOCK"),
        }
    }

    /// Returns a copy for another user, without the default role.
    pub(super) fn with_user(&self, user: &str) -> Account {
        Account { user: user.to_owned(), default_role: None, ..self.clone() }
    }

    /// The same account with a password that expires.
    pub(super) fn with_expiry(mut self, days: &str) -> Account {
        self.options.insert(EXPIRY, format!("INTERVAL {days} DAY"));
        self
    }

    /// Returns the clauses that give `from` this account's options; empty if they are equal. `None` means a new account.
    pub(super) fn options_from(&self, from: Option<&Account>) -> String {
        let mut clauses = String::new();
        let mut has_limits = false;
        for (option, reset) in OPTIONS {
            let wanted = self.options.get(option).map_or(reset, String::as_str);
            let current = from.and_then(|from| from.options.get(option)).map_or(reset, String::as_str);
            // A bare `PASSWORD EXPIRE` is not a policy: it means that the current password has expired.
            if wanted == current || (option == EXPIRY && wanted.is_empty()) {
                continue;
            }
            if option.starts_with("MAX_") && !std::mem::replace(&mut has_limits, true) {
                clauses += " WITH";
            }
            clauses += format!(" {option} {wanted}").trim_end();
        }
        clauses
    }

    /// The clauses of its policy on password reuse.
    pub(super) fn history_options(&self) -> String {
        HISTORY.map(|option| format!(" {option} {}", self.options.get(option).map_or("DEFAULT", String::as_str))).concat()
    }

    pub(super) fn name(&self) -> String {
        quote_account(&self.user, &self.host)
    }

    /// Whether the account is locked and has a password. MySQL roles are locked too, but have no password.
    pub(super) fn is_locked_user(&self) -> bool {
        self.is_locked && self.auth_methods.iter().any(AuthMethod::is_set)
    }

    pub(super) fn has_password(&self) -> bool {
        self.auth_methods.iter().any(AuthMethod::uses_password)
    }
}

impl fmt::Display for Account {
    /// Uses single quotes, for messages. Statements use backticks.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "'{}'@'{}'", self.user, self.host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_of_mariadb_is_read_with_all_its_ways() {
        let shown = "CREATE USER `app`@`10.%` IDENTIFIED VIA ed25519 USING 'Zig' OR unix_socket REQUIRE SSL ACCOUNT LOCK";
        let read = Account::parse("app", "10.%", shown);
        assert_eq!((read.auth_methods.len(), read.options_from(None).as_str(), read.has_password()), (2, " REQUIRE SSL", true));
        assert!(read.is_locked_user());
        assert_eq!(read.with_user("app_next").name(), "`app_next`@`10.%`");
        let plain = Account::parse("a", "%", "CREATE USER `a`@`%` IDENTIFIED BY PASSWORD '*14C1' PASSWORD EXPIRE INTERVAL 1 DAY");
        assert_eq!(plain.auth_methods, AuthMethod::parse("BY PASSWORD '*14C1'"));
        assert!(!Account::parse("so", "localhost", "CREATE USER `so`@`localhost` IDENTIFIED VIA unix_socket").has_password());
        assert!(Account::parse("root", "%", "CREATE USER `root`@`%`").has_password());
    }

    #[test]
    fn an_account_of_mysql_is_read_with_its_role() {
        let shown = "CREATE USER `app`@`%` IDENTIFIED WITH 'caching_sha2_password' AS '$A$005$ REQUIRE ' DEFAULT ROLE `readers`@`%` \
                     REQUIRE NONE PASSWORD EXPIRE DEFAULT ACCOUNT UNLOCK PASSWORD HISTORY DEFAULT";
        let read = Account::parse("app", "%", shown);
        assert_eq!((read.options_from(None).as_str(), read.default_role.as_deref()), ("", Some("`readers`@`%`")));
        assert_eq!(read.auth_methods, AuthMethod::parse("WITH 'caching_sha2_password' AS '$A$005$ REQUIRE '"));
        assert!(!read.is_locked_user());
        let role =
            "CREATE USER `admins`@`%` IDENTIFIED WITH 'caching_sha2_password' REQUIRE NONE ACCOUNT LOCK PASSWORD HISTORY DEFAULT";
        assert!(!Account::parse("admins", "%", role).is_locked_user(), "it is a role, and never logged in");
    }
}
