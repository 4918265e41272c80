//! MySQL from version 8 on, and MariaDB from 10.4 on.
//!
//! MariaDB writes statements to its log as they are, so it gets hashes instead of passwords. MySQL keeps passwords out of its logs by itself.
//!
//! A user is all accounts of one name: `'app'@'%'` and `'app'@'10.%'` change together. Ways to log in that have no password, such as
//! `unix_socket`, stay as they are.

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

use crate::dialer::Wire;
use crate::generate::PasswordPolicy;
use crate::login_error::works;
use crate::{Answer, Fault, Login, Outside, Place, Rights, replicas};
use accounts::Account;
use second_user::Remaining;
use session::Session;

const PORT: u16 = 3306;
/// Where users that are made for a while may come from.
const ANYWHERE: &str = "%";

/// A server of MySQL or MariaDB.
pub(crate) struct Mysql {
    wire: Wire,
    database: String,
    administrator: Login,
    replicas: Vec<Mysql>,
}

impl Mysql {
    pub(crate) fn new(place: &Place, administrator: Login) -> Result<Mysql, Fault> {
        let (primary, replicas) = replicas::split(place, &administrator, Mysql::new)?;
        Ok(Mysql { wire: Wire::new(primary, PORT, &place.tls)?, database: place.database.clone(), administrator, replicas })
    }

    /// A session of the administrator, who needs no database.
    async fn enter(&self) -> Result<Session, Fault> {
        let session = Session::open(&self.wire, &self.administrator, "").await;
        session.map_err(|no_entry| no_entry.of_administrator(&self.administrator.user, &self.wire))
    }

    /// A session for changing users, which only the primary may get.
    async fn enter_primary(&self) -> Result<Session, Fault> {
        let mut session = self.enter().await?;
        session.replica_problem().await?.map_or(Ok(session), |problem| Err(Fault::Refused(problem)))
    }

    async fn put(&self, login: &Login, like: Option<&str>) -> Result<(), Fault> {
        let mut session = self.enter_primary().await?;
        let own = session.accounts(&login.user).await?;
        if login.user == self.administrator.user && (own.is_none() || !session.own_grants().await?.has("CREATE USER")) {
            return session.change_own_password(login, &self.administrator).await;
        }
        let own = own.ok_or_else(|| session.may_not_look())?;
        let (user, wire) = (&login.user, &self.wire);
        let remaining = match (like, own.first()) {
            (Some(like), _) => second_user::copy(&mut session, login, &own, like).await?,
            (None, None) => return Err(Fault::Refused(format!("there is no user {user} at {wire}: make it there first"))),
            (None, Some(account)) if !own.iter().any(Account::has_password) => {
                return Err(Fault::Refused(format!(
                    "{user} logs in to {wire} without a password, by a socket or a service: run `ALTER USER {account} IDENTIFIED BY …` first"
                )));
            }
            (None, Some(_)) => Remaining { accounts: own, default_roles: Vec::new() },
        };
        if !remaining.accounts.is_empty() {
            session.change_password(self, &remaining.accounts, login).await?;
        }
        for (account, role) in remaining.default_roles {
            session.work_as(wire, login, &account, &role).await?;
        }
        Ok(())
    }

    async fn make_for_a_while(&self, login: &Login, wanted: &Rights, until_unix: u64) -> Result<(), Fault> {
        let mut session = self.enter_primary().await?;
        let days = format!("SELECT GREATEST(1, CEIL((CAST({until_unix} AS SIGNED) - UNIX_TIMESTAMP()) / 86400))");
        let days =
            session.rows(&days, "return the current time").await?.into_iter().flatten().next().unwrap_or_else(|| "1".to_owned());
        // The server counts in days: Holdfast removes the user long before.
        let made = Account::new(&login.user, ANYWHERE, session.usual_way()).expiring(&days);
        let existing = session.accounts(&login.user).await?.unwrap_or_default();
        if existing.is_empty() {
            session.create_account(&made, login).await?;
        } else {
            session.change_password(self, &existing, login).await?;
            session.change(&format!("ALTER USER {}{}", made.name(), made.options_from(None)), "set an expiry").await?;
        }
        let (name, role) = (made.name(), quoting::name(&wanted.role));
        let given = async {
            if let Some(statements) = wanted.statements(&login.user) {
                for statement in statements {
                    session.change(&statement, &format!("grant {} its privileges", login.user)).await?;
                }
                return Ok(());
            }
            session.change(&format!("GRANT {role} TO {name}"), &format!("give {} the role {}", login.user, wanted.role)).await?;
            session.work_as(&self.wire, login, &name, &role).await
        };
        let given = given.await;
        if let Err(fault) = given {
            session.change(&format!("DROP USER IF EXISTS {name}"), "drop a user").await?;
            return Err(fault);
        }
        Ok(())
    }
}

impl Outside for Mysql {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> Answer<'a, Vec<String>> {
        Box::pin(async move {
            let mut session = self.enter().await?;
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

    fn missing_privileges(&self) -> Answer<'_, Vec<String>> {
        Box::pin(async move { self.enter().await?.missing_privileges().await })
    }

    fn password_policy(&self) -> Answer<'_, Option<PasswordPolicy>> {
        Box::pin(async move { self.enter().await?.password_policy().await })
    }

    fn exists<'a>(&'a self, user: &'a str) -> Answer<'a, Option<bool>> {
        Box::pin(async move { Ok(self.enter().await?.accounts(user).await?.map(|accounts| !accounts.is_empty())) })
    }

    fn set<'a>(&'a self, login: &'a Login, like: Option<&'a str>) -> Answer<'a, ()> {
        Box::pin(self.put(login, like))
    }

    fn takes_turns<'a>(&'a self, user: &'a str, _other: &'a str) -> Answer<'a, Option<bool>> {
        Box::pin(async move {
            let accounts = self.enter().await?.accounts(user).await?;
            Ok(accounts.map(|accounts| accounts.iter().all(Account::is_shut_out)))
        })
    }

    fn test<'a>(&'a self, login: &'a Login) -> Answer<'a, bool> {
        Box::pin(async move {
            match works(Session::open(&self.wire, login, &self.database).await) {
                // To hide that a user does not exist, MySQL asks for a random plugin, which may be unsupported or not even loaded.
                Err(Fault::Refused(_)) if self.exists(&login.user).await == Ok(Some(false)) => Ok(false),
                answer => answer,
            }
        })
    }

    fn shut_out<'a>(&'a self, user: &'a str) -> Answer<'a, Option<u32>> {
        Box::pin(async move {
            let mut session = self.enter_primary().await?;
            session.lock(user).await?;
            Ok(session.sessions(user).await?.map(|sessions| u32::try_from(sessions.len()).unwrap_or(u32::MAX)))
        })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.enter_primary().await?.end_sessions(user).await })
    }

    fn end_replica_sessions<'a>(&'a self, user: &'a str, current: Option<&'a Login>) -> Answer<'a, ()> {
        Box::pin(replicas::end_sessions(&self.replicas, user, current))
    }

    fn replica_problems(&self) -> Answer<'_, Vec<String>> {
        Box::pin(replicas::problems(self, &self.replicas))
    }

    fn create<'a>(&'a self, login: &'a Login, rights: &'a Rights, until_unix: u64) -> Answer<'a, ()> {
        Box::pin(self.make_for_a_while(login, rights, until_unix))
    }

    fn remove<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { removal::remove(self, user).await })
    }
}
