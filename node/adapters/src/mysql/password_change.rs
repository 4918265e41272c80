//! Statements that set passwords, also under the server's rules for their strength and reuse.

use mysql_async::Error;

use super::Mysql;
use super::accounts::Account;
use super::passwords::{Way, Written, identified, native_hash};
use super::quoting::text;
use super::session::{NOT_ALLOWED, Session, parsec_refusal};
use crate::generate::PasswordPolicy;
use crate::{Fault, Login};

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
struct Failure(Fault, Option<u16>);

impl Session {
    pub(super) async fn password_policy(&mut self) -> Result<Option<PasswordPolicy>, Fault> {
        let variables = self.rows(POLICY, "show its password policy").await?;
        let highest = |endings: &[&str]| {
            let chosen =
                variables.iter().filter(|row| row.first().is_some_and(|name| endings.iter().any(|end| name.ends_with(end))));
            chosen.filter_map(|row| row.get(1)?.parse().ok()).max()
        };
        Ok(highest(&["length"])
            .map(|length_min| PasswordPolicy { length_min, per_class_min: highest(&CLASS_MINIMUMS).unwrap_or(0) }))
    }

    /// Creates an account with its password and options in one statement: under a password history, the password cannot be set twice.
    pub(super) async fn create_account(&mut self, account: &Account, login: &Login) -> Result<(), Fault> {
        self.check_plugins(std::slice::from_ref(account), login)?;
        let (begin, options) = (format!("CREATE USER IF NOT EXISTS {}", account.name()), account.options_from(None));
        let is_mariadb = self.is_mariadb;
        let write =
            |password: &str, written| format!("{begin} {}{options}", identified(&account.ways, password, is_mariadb, written));
        self.write_password(login, write, "make").await.map_err(|failure| failure.0)
    }

    /// Gives the accounts one password, discards their secondary passwords and unlocks them.
    pub(super) async fn change_password(&mut self, server: &Mysql, accounts: &[Account], login: &Login) -> Result<(), Fault> {
        self.check_plugins(accounts, login)?;
        let is_mariadb = self.is_mariadb;
        let discards: Vec<String> = accounts.iter().map(|account| format!("{} DISCARD OLD PASSWORD", account.name())).collect();
        let discards = discards.join(", ");
        // An account may be named twice, so that both changes are atomic. Secondary passwords came with MySQL 8.0.14.
        let also_discards = if is_mariadb { String::new() } else { format!(" /*!80014 , {discards} */") };
        let write = |password: &str, written, options: &str| {
            let changed = accounts.iter().map(|account| match account.has_password() {
                true => format!("{} {}", account.name(), identified(&account.ways, password, is_mariadb, written)),
                false => account.name(),
            });
            format!("ALTER USER {}{also_discards}{options} ACCOUNT UNLOCK", changed.collect::<Vec<_>>().join(", "))
        };
        let doing = "set the password of";
        match self.write_password(login, |password, written| write(password, written, ""), doing).await {
            Err(Failure(_, Some(REUSED))) => {}
            done => return done.map_err(|failure| failure.0),
        }
        // After a failed change of its own account, MySQL treats the session as if its password had expired.
        *self = server.enter().await?;
        let wire = &server.wire;
        // Generated passwords are never in the history. So this is a repeated call, or a failed rotation that is being undone.
        if Session::open(wire, login, "").await.is_ok() {
            self.change(&format!("{}ALTER USER {discards}", self.in_time()), "discard secondary passwords").await?;
            if Session::open(wire, login, "").await.is_ok() {
                return Ok(());
            }
        }
        // Clients hold this password and would stay locked out. The history is suspended for this one statement, which clears it.
        let restore: String =
            accounts.iter().map(|account| format!("; ALTER USER {}{}", account.name(), account.history_options())).collect();
        let suspended =
            |password: &str, written| write(password, written, " PASSWORD HISTORY 0 PASSWORD REUSE INTERVAL 0 DAY") + &restore;
        self.write_password(login, suspended, doing).await.map_err(|failure| failure.0)
    }

    /// Changes the password of the account that has logged in as `current`. That needs no privilege.
    pub(super) async fn change_own_password(&mut self, login: &Login, current: &Login) -> Result<(), Fault> {
        let (is_mariadb, current) = (self.is_mariadb, String::from_utf8_lossy(current.password.expose()));
        if current.as_bytes() == login.password.expose() {
            return Ok(());
        }
        let write = |password: &str, written| match (is_mariadb, written) {
            (true, Written::Hashed) => format!("SET PASSWORD = {}", text(&native_hash(password))),
            (true, Written::Plain) => format!("SET PASSWORD = PASSWORD({})", text(password)),
            (false, _) => format!("ALTER USER USER() IDENTIFIED BY {} REPLACE {}", text(password), text(&current)),
        };
        self.write_password(login, write, "set the password of").await.map_err(|failure| failure.0)?;
        if is_mariadb {
            return Ok(());
        }
        match self.ask("DO 0; /*!80014 ALTER USER USER() DISCARD OLD PASSWORD */").await {
            // It takes APPLICATION_PASSWORD_ADMIN. Without that, the end of the rotation notices if the old password still works.
            Err(Error::Server(refused)) if NOT_ALLOWED.contains(&refused.code) => Ok(()),
            Err(error) => Err(Fault::Away(self.fault("discard a secondary password", &error).await.to_string())),
            Ok(_) => Ok(()),
        }
    }

    fn check_plugins(&self, accounts: &[Account], login: &Login) -> Result<(), Fault> {
        match accounts.iter().flat_map(|account| &account.ways).any(Way::is_parsec) {
            true => Err(parsec_refusal(&login.user, &self.server)),
            false => Ok(()),
        }
    }

    /// Runs the statement that `write` builds for a password: hashed, or plain if the server insists on validating it.
    async fn write_password(
        &mut self,
        login: &Login,
        write: impl Fn(&str, Written) -> String,
        doing: &str,
    ) -> Result<(), Failure> {
        let password = String::from_utf8_lossy(login.password.expose());
        let doing = format!("{doing} {}", login.user);
        let in_time = self.in_time();
        let Err(error) = self.ask(&format!("{in_time}{}", write(&password, Written::Hashed))).await else { return Ok(()) };
        let code = if let Error::Server(refused) = &error { Some(refused.code) } else { None };
        let fault = self.fault(&doing, &error).await;
        let validates = matches!(&fault, Fault::Refused(why) if self.is_mariadb && why.contains("strict-password-validation"));
        if !validates && code != Some(WRONG_HASH) {
            return Err(Failure(fault, code));
        }
        // With the privilege for it, this keeps the statement out of the server's log.
        let _ = self.ask("SET SESSION sql_log_off = 1").await;
        self.change(&format!("{in_time}{}", write(&password, Written::Plain)), &doing).await.map_err(|fault| Failure(fault, None))
    }
}
