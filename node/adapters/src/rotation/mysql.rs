//! Rotation target for MySQL 8+ and MariaDB 10.4+.
//!
//! MariaDB logs statements verbatim, so it is sent hashes instead of passwords. MySQL redacts passwords from its logs itself.
//!
//! A user means all accounts with that name: `'app'@'%'` and `'app'@'10.%'` change together. Authentication methods without a
//! password, such as `unix_socket`, are left unchanged.

mod accounts;
mod grants;
mod password_change;
mod passwords;
mod privileges;
mod quoting;
mod removal;
mod replication;
mod second_user;
mod session;

use crate::dialer::Dialer;
use crate::generate::PasswordPolicy;
use crate::rotation::login_error::{is_accepted, wait_for_authentication, wait_for_session};
use crate::rotation::replicas;
use crate::{Endpoint, Login, Privileges, RotationTarget, TargetError, TargetFuture};
use accounts::Account;
use second_user::PendingChanges;
use session::Session;

const PORT: u16 = 3306;
/// The host pattern of dynamic users.
const ANY_HOST: &str = "%";

/// A MySQL or MariaDB server.
pub(crate) struct Mysql {
    dialer: Dialer,
    database: String,
    administrator: Login,
    replicas: Vec<Mysql>,
}

impl Mysql {
    pub(crate) fn new(endpoint: &Endpoint, administrator: Login) -> Result<Mysql, TargetError> {
        let (primary, replicas) = replicas::split(endpoint, &administrator, Mysql::new)?;
        Ok(Mysql {
            dialer: Dialer::new(primary, PORT, &endpoint.tls)?,
            database: endpoint.database.clone(),
            administrator,
            replicas,
        })
    }

    /// Opens an administrator session without selecting a database.
    async fn connect(&self) -> Result<Session, TargetError> {
        let session = wait_for_session(|| Session::open(&self.dialer, &self.administrator, "")).await;
        session.map_err(|error| error.into_admin_error(&self.administrator.user, &self.dialer))
    }

    /// Opens an administrator session for changing users. Fails on a replica.
    async fn connect_primary(&self) -> Result<Session, TargetError> {
        let mut session = self.connect().await?;
        session.replica_problem().await?.map_or(Ok(session), |problem| Err(TargetError::Refused(problem)))
    }

    async fn apply_password(&self, login: &Login, template: Option<&str>) -> Result<(), TargetError> {
        let mut session = self.connect_primary().await?;
        let accounts = session.accounts(&login.user).await?;
        if login.user == self.administrator.user && (accounts.is_none() || !session.own_grants().await?.has("CREATE USER")) {
            return session.change_own_password(login, &self.administrator).await;
        }
        let accounts = accounts.ok_or_else(|| session.list_denied())?;
        let user = &login.user;
        let dialer = &self.dialer;
        let remaining = match (template, accounts.first()) {
            (Some(template), _) => second_user::copy(&mut session, login, &accounts, template).await?,
            (None, None) => {
                return Err(TargetError::Refused(format!("there is no user {user} at {dialer}: make it there first")));
            }
            (None, Some(account)) if !accounts.iter().any(Account::has_password) => {
                return Err(TargetError::Refused(format!(
                    "{user} logs in to {dialer} without a password, by a socket or a service: run `ALTER USER {account} IDENTIFIED BY …` first"
                )));
            }
            (None, Some(_)) => PendingChanges { accounts, default_roles: Vec::new() },
        };
        if !remaining.accounts.is_empty() {
            session.change_password(self, &remaining.accounts, login).await?;
        }
        for (account, role) in remaining.default_roles {
            session.set_default_role(dialer, login, &account, &role).await?;
        }
        Ok(())
    }

    async fn create_leased(&self, login: &Login, privileges: &Privileges, until_unix: u64) -> Result<(), TargetError> {
        let mut session = self.connect_primary().await?;
        let days = format!("SELECT GREATEST(1, CEIL((CAST({until_unix} AS SIGNED) - UNIX_TIMESTAMP()) / 86400))");
        let days =
            session.query(&days, "return the current time").await?.into_iter().flatten().next().unwrap_or_else(|| "1".to_owned());
        // The server's expiry is in whole days, so Holdfast normally removes the user earlier.
        let account = Account::new(&login.user, ANY_HOST, session.default_auth_method()).with_expiry(&days);
        let existing = session.accounts(&login.user).await?.unwrap_or_default();
        if existing.is_empty() {
            session.create_account(&account, login).await?;
        } else {
            session.change_password(self, &existing, login).await?;
            session.execute(&format!("ALTER USER {}{}", account.name(), account.options_from(None)), "set an expiry").await?;
        }
        let name = account.name();
        let role = quoting::identifier(&privileges.role);
        let grant = async {
            if let Some(statements) = privileges.statements(&login.user) {
                for statement in statements {
                    session.execute(&statement, &format!("grant {} its privileges", login.user)).await?;
                }
                return Ok(());
            }
            session
                .execute(&format!("GRANT {role} TO {name}"), &format!("give {} the role {}", login.user, privileges.role))
                .await?;
            session.set_default_role(&self.dialer, login, &name, &role).await
        };
        let grant = grant.await;
        if let Err(error) = grant {
            session.execute(&format!("DROP USER IF EXISTS {name}"), "drop a user").await?;
            return Err(error);
        }
        Ok(())
    }
}

impl RotationTarget for Mysql {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>> {
        Box::pin(async move {
            let mut session = self.connect().await?;
            let mut missing = Vec::from_iter(session.replica_problem().await?);
            if users.iter().all(|user| *user == self.administrator.user) {
                return Ok(missing);
            }
            missing.extend(session.missing_privileges().await?);
            if let Some(first) = users.first()
                && session.accounts(first).await?.is_some_and(|accounts| accounts.is_empty())
                && !session.has_role(first).await?
            {
                missing.push(format!("there is no user {first}: run `CREATE USER '{first}'`"));
            }
            Ok(missing)
        })
    }

    fn missing_privileges(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(async move { self.connect().await?.missing_privileges().await })
    }

    fn password_policy(&self) -> TargetFuture<'_, Option<PasswordPolicy>> {
        Box::pin(async move { self.connect().await?.password_policy().await })
    }

    fn exists<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async move { Ok(self.connect().await?.accounts(user).await?.map(|accounts| !accounts.is_empty())) })
    }

    fn set_password<'a>(&'a self, login: &'a Login, template: Option<&'a str>) -> TargetFuture<'a, ()> {
        Box::pin(self.apply_password(login, template))
    }

    fn can_alternate<'a>(&'a self, user: &'a str, _other: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async move {
            let accounts = self.connect().await?.accounts(user).await?;
            Ok(accounts.map(|accounts| accounts.iter().all(Account::is_locked_user)))
        })
    }

    fn test<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, bool> {
        Box::pin(async move {
            match is_accepted(wait_for_authentication(|| Session::open(&self.dialer, login, &self.database)).await) {
                // To hide that a user does not exist, MySQL asks for a random plugin, which may be unsupported or not even loaded.
                Err(TargetError::Refused(_)) if self.exists(&login.user).await == Ok(Some(false)) => Ok(false),
                result => result,
            }
        })
    }

    fn lock_user<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<u32>> {
        Box::pin(async move {
            let mut session = self.connect_primary().await?;
            session.lock(user).await?;
            Ok(session.sessions(user).await?.map(|sessions| u32::try_from(sessions.len()).unwrap_or(u32::MAX)))
        })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.connect_primary().await?.end_sessions(user).await })
    }

    fn end_replica_sessions<'a>(&'a self, user: &'a str, current: Option<&'a Login>) -> TargetFuture<'a, ()> {
        Box::pin(replicas::end_sessions(&self.replicas, user, current))
    }

    fn replica_problems(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(replicas::problems(self, &self.replicas))
    }

    fn create<'a>(&'a self, login: &'a Login, privileges: &'a Privileges, until_unix: u64) -> TargetFuture<'a, ()> {
        Box::pin(self.create_leased(login, privileges, until_unix))
    }

    fn remove<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { removal::remove(self, user).await })
    }
}
