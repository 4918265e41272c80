//! Statements that set passwords, also under the server's rules for their strength and reuse.

use mysql_async::Error;

use super::Mysql;
use super::accounts::Account;
use super::passwords::{AuthMethod, PasswordForm, identified_sql, native_hash};
use super::quoting::literal;
use super::session::{NOT_ALLOWED, Session, parsec_refusal};
use crate::generate::PasswordPolicy;
use crate::rotation::login_error::is_accepted;
use crate::{Login, TargetError};

/// `ER_PASSWD_LENGTH`: the hash belongs to another plugin.
const WRONG_HASH: u16 = 1372;
/// `ER_CREDENTIALS_CONTRADICT_TO_HISTORY`.
const REUSED: u16 = 3638;
/// MySQL's `validate_password`, as a component and as a plugin, and MariaDB's `simple_password_check`.
const POLICY: &str =
    "SHOW GLOBAL VARIABLES WHERE variable_name LIKE 'validate_password%' OR variable_name LIKE 'simple_password_check%'";
/// Endings of the variables that set a minimum for one class of characters.
const CLASS_MINIMUMS: [&str; 4] = ["_count", "_digits", "_letters_same_case", "_other_characters"];

/// A statement that set no password, and the server's error code if there is one.
struct Failure(TargetError, Option<u16>);

impl Session {
    pub(super) async fn password_policy(&mut self) -> Result<Option<PasswordPolicy>, TargetError> {
        let variables = self.query(POLICY, "show its password policy").await?;
        let highest = |endings: &[&str]| {
            let chosen =
                variables.iter().filter(|row| row.first().is_some_and(|name| endings.iter().any(|end| name.ends_with(end))));
            chosen.filter_map(|row| row.get(1)?.parse().ok()).max()
        };
        Ok(highest(&["length"])
            .map(|length_min| PasswordPolicy { length_min, per_class_min: highest(&CLASS_MINIMUMS).unwrap_or(0) }))
    }

    /// Creates an account with its password and options in one statement: under a password history, the password cannot be set twice.
    pub(super) async fn create_account(&mut self, account: &Account, login: &Login) -> Result<(), TargetError> {
        self.check_plugins(std::slice::from_ref(account), login)?;
        let prefix = format!("CREATE USER IF NOT EXISTS {}", account.name());
        let options = account.options_from(None);
        let is_mariadb = self.is_mariadb;
        let build_sql = |password: &str, form| {
            format!("{prefix} {}{options}", identified_sql(&account.auth_methods, password, is_mariadb, form))
        };
        self.write_password(login, build_sql, "make").await.map_err(|failure| failure.0)
    }

    /// Gives the accounts one password, discards their secondary passwords and unlocks them.
    pub(super) async fn change_password(
        &mut self,
        server: &Mysql,
        accounts: &[Account],
        login: &Login,
    ) -> Result<(), TargetError> {
        self.check_plugins(accounts, login)?;
        let is_mariadb = self.is_mariadb;
        let discards: Vec<String> = accounts.iter().map(|account| format!("{} DISCARD OLD PASSWORD", account.name())).collect();
        let discards = discards.join(", ");
        // An account may be named twice, so that both changes are atomic. Secondary passwords came with MySQL 8.0.14.
        let also_discards = if is_mariadb { String::new() } else { format!(" /*!80014 , {discards} */") };
        let build_sql = |password: &str, form, options: &str| {
            let changed = accounts.iter().map(|account| match account.has_password() {
                true => format!("{} {}", account.name(), identified_sql(&account.auth_methods, password, is_mariadb, form)),
                false => account.name(),
            });
            format!("ALTER USER {}{also_discards}{options} ACCOUNT UNLOCK", changed.collect::<Vec<_>>().join(", "))
        };
        let action = "set the password of";
        match self.write_password(login, |password, form| build_sql(password, form, ""), action).await {
            Err(Failure(_, Some(REUSED))) => {}
            result => return result.map_err(|failure| failure.0),
        }
        // After a failed change of its own account, MySQL treats the session as if its password had expired.
        *self = server.connect().await?;
        let dialer = &server.dialer;
        // The password history rejected the password. A newly generated one is never in the history, so this is a retry, or the
        // rollback of a failed rotation.
        if is_accepted(Session::open(dialer, login, "").await) == Ok(true) {
            self.execute(&format!("{}ALTER USER {discards}", self.deadline_guard()), "discard secondary passwords").await?;
            if is_accepted(Session::open(dialer, login, "").await) == Ok(true) {
                return Ok(());
            }
        }
        // Clients use this password and would stay locked out, so it must be set. Disable the password history for this one
        // statement, which also clears the history.
        let restore: String =
            accounts.iter().map(|account| format!("; ALTER USER {}{}", account.name(), account.history_options())).collect();
        let suspended =
            |password: &str, form| build_sql(password, form, " PASSWORD HISTORY 0 PASSWORD REUSE INTERVAL 0 DAY") + &restore;
        self.write_password(login, suspended, action).await.map_err(|failure| failure.0)
    }

    /// Changes the password of the account that has logged in as `current`. That needs no privilege.
    pub(super) async fn change_own_password(&mut self, login: &Login, current: &Login) -> Result<(), TargetError> {
        let is_mariadb = self.is_mariadb;
        let current = String::from_utf8_lossy(current.password.expose());
        if current.as_bytes() == login.password.expose() {
            return Ok(());
        }
        let build_sql = |password: &str, form| match (is_mariadb, form) {
            (true, PasswordForm::Hashed) => format!("SET PASSWORD = {}", literal(&native_hash(password))),
            (true, PasswordForm::Plain) => format!("SET PASSWORD = PASSWORD({})", literal(password)),
            (false, _) => format!("ALTER USER USER() IDENTIFIED BY {} REPLACE {}", literal(password), literal(&current)),
        };
        self.write_password(login, build_sql, "set the password of").await.map_err(|failure| failure.0)?;
        if is_mariadb {
            return Ok(());
        }
        match self.query_raw("DO 0; /*!80014 ALTER USER USER() DISCARD OLD PASSWORD */").await {
            // Discarding requires APPLICATION_PASSWORD_ADMIN. Without it, the rotation's final step detects whether the old
            // password still works.
            Err(Error::Server(refused)) if NOT_ALLOWED.contains(&refused.code) => Ok(()),
            Err(error) => {
                Err(TargetError::Unavailable(self.classify_error("discard a secondary password", &error).await.to_string()))
            }
            Ok(_) => Ok(()),
        }
    }

    fn check_plugins(&self, accounts: &[Account], login: &Login) -> Result<(), TargetError> {
        match accounts.iter().flat_map(|account| &account.auth_methods).any(AuthMethod::is_parsec) {
            true => Err(parsec_refusal(&login.user, &self.server)),
            false => Ok(()),
        }
    }

    /// Runs the statement from `build_sql` with a hashed password, then with a plain one if the server must validate it or
    /// rejects the hash.
    async fn write_password(
        &mut self,
        login: &Login,
        build_sql: impl Fn(&str, PasswordForm) -> String,
        action: &str,
    ) -> Result<(), Failure> {
        let password = String::from_utf8_lossy(login.password.expose());
        let action = format!("{action} {}", login.user);
        let guard = self.deadline_guard();
        let Err(error) = self.query_raw(&format!("{guard}{}", build_sql(&password, PasswordForm::Hashed))).await else {
            return Ok(());
        };
        let code = if let Error::Server(refused) = &error { Some(refused.code) } else { None };
        let server_message = self.server_message(&error).await;
        let target_error = self.target_error(&action, &error, &server_message);
        let is_refused = matches!(target_error, TargetError::Refused(_));
        let validates = self.is_mariadb && is_refused && server_message.contains("strict-password-validation");
        if !validates && code != Some(WRONG_HASH) {
            return Err(Failure(target_error, code));
        }
        // With the privilege for it, this keeps the statement out of the server's log.
        let _ = self.query_raw("SET SESSION sql_log_off = 1").await;
        self.execute(&format!("{guard}{}", build_sql(&password, PasswordForm::Plain)), &action)
            .await
            .map_err(|target_error| Failure(target_error, None))
    }
}
