//! A connection to one Redis server, and its ACL commands.

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use tokio::io::BufReader;

use super::resp::{Reply, receive, send};
use crate::dialer::{Dialer, Duplex};
use crate::rotation::login_error::LoginError;
use crate::{Login, TargetError};

/// The ACL rules that the administrator needs.
const ADMIN_ACL: &str = "+acl|setuser +acl|getuser +acl|list +acl|deluser +acl|save +config|rewrite +client|list +client|kill";
/// Prefixes of transient errors.
const TRANSIENT: [&str; 5] = ["LOADING", "BUSY", "TRYAGAIN", "MASTERDOWN", "CLUSTERDOWN"];
/// Commands that persist users to the ACL file, and to the configuration file.
const SAVE_FILE: &[&[u8]] = &[b"ACL", b"SAVE"];
const SAVE_CONFIG: &[&[u8]] = &[b"CONFIG", b"REWRITE"];
/// Describes those commands in error messages.
const SAVE_ACTION: &str = "save its users";

/// A Redis connection, closed on drop.
pub(super) struct Session {
    stream: BufReader<Box<dyn Duplex>>,
    server: String,
    user: String,
}

impl Session {
    pub(super) async fn open(dialer: &Dialer, login: &Login) -> Result<Session, LoginError> {
        let stream = dialer.wrap_tls(dialer.dial_no_linger().await?).await.map_err(|error| match error {
            // At `maxclients`, the server closes a TLS connection without a message.
            TargetError::Unavailable(_) => {
                LoginError::Full(format!("{dialer} closed the TLS handshake, as it does at `maxclients`"))
            }
            refused @ TargetError::Refused(_) => refused.into(),
        })?;
        let mut session = Session { stream: BufReader::new(stream), server: dialer.to_string(), user: String::new() };
        session.authenticate(login).await?;
        Ok(session)
    }

    /// Logs in, or switches to another user.
    pub(super) async fn authenticate(&mut self, login: &Login) -> Result<(), LoginError> {
        self.user.clone_from(&login.user);
        match self.call(&[b"AUTH", login.user.as_bytes(), login.password.expose()]).await? {
            Reply::Text(_) => Ok(()),
            Reply::Error(message) if message.starts_with("WRONGPASS") => Err(LoginError::Denied(message)),
            Reply::Error(message) if message.starts_with("ERR max number of clients") => Err(LoginError::Full(message)),
            other => Err(self.classify_error("authenticate users", &other).into()),
        }
    }

    /// Checks the preconditions of `set_password` without changing any user.
    pub(super) async fn check_set(&mut self, login: &Login, template: Option<&str>) -> Result<(), TargetError> {
        self.rules_for(login, template).await?;
        self.save().await?;
        // Without rules this is a no-op that needs the same permission.
        let admin = self.user.clone();
        self.call_checked(&["ACL", "SETUSER", &admin], "change its users").await.map(drop)
    }

    pub(super) async fn set_password(&mut self, login: &Login, template: Option<&str>) -> Result<(), TargetError> {
        let rules = self.rules_for(login, template).await?;
        let hash = format!("#{}", HEXLOWER.encode(&Sha256::digest(login.password.expose())));
        let mut command = vec!["ACL", "SETUSER", &login.user];
        match &rules {
            Some(rules) => command.extend(["reset"].into_iter().chain(rules.iter().map(String::as_str))),
            None => command.push("resetpass"),
        }
        command.extend(["on", &hash]);
        self.execute_and_save(&command, &format!("set the password of {}", login.user)).await
    }

    /// Returns the ACL rules to copy from `template`, or `None` if the user keeps its own.
    async fn rules_for(&mut self, login: &Login, template: Option<&str>) -> Result<Option<Vec<String>>, TargetError> {
        let Some(template) = template else {
            if self.exists(&login.user).await? {
                return Ok(None);
            }
            return Err(TargetError::Refused(format!("user {} does not exist at {}: create it first", login.user, self.server)));
        };
        let rules = self.rules(template).await?;
        let missing = || {
            TargetError::Refused(format!(
                "user {template} does not exist at {}, so its permissions cannot be copied to {}",
                self.server, login.user
            ))
        };
        rules.map(Some).ok_or_else(missing)
    }

    pub(super) async fn lock_user(&mut self, user: &str) -> Result<u32, TargetError> {
        if self.exists(user).await? {
            self.execute_and_save(&["ACL", "SETUSER", user, "off"], &format!("lock the account {user}")).await?;
        } else if let Err(error @ TargetError::Unavailable(_)) = self.try_save().await {
            // The file may still have a user that was deleted manually. A refusal is ignored, because it would block the rollback
            // of a rotation that never created the user.
            return Err(error);
        }
        let Reply::Text(clients) = self.call_checked(&["CLIENT", "LIST"], "show its sessions").await? else { return Ok(0) };
        let user_field = format!("user={user}");
        let count = clients.lines().filter(|client| client.split(' ').any(|field| field == user_field)).count();
        Ok(u32::try_from(count).unwrap_or(u32::MAX))
    }

    pub(super) async fn end_sessions(&mut self, user: &str) -> Result<(), TargetError> {
        if !self.exists(user).await? {
            return Ok(());
        }
        self.call_checked(&["CLIENT", "KILL", "USER", user], &format!("end the sessions of {user}")).await.map(drop)
    }

    /// The server ends the sessions of a user that it removes.
    pub(super) async fn remove(&mut self, user: &str) -> Result<(), TargetError> {
        if !self.exists(user).await? {
            // An earlier try may have removed it and not saved that: a restart would bring it back.
            return self.try_save().await.map(drop);
        }
        self.execute_and_save(&["ACL", "DELUSER", user], &format!("remove {user}")).await
    }

    /// Returns the problems that prevent rotating `users`.
    pub(super) async fn rotation_problems(&mut self, administrator: &str, users: &[&str]) -> Result<Vec<String>, TargetError> {
        let mut missing = Vec::new();
        for (index, user) in users.iter().enumerate() {
            let reply = self.call_checked(&["ACL", "GETUSER", user], "show its users").await?;
            if reply == Reply::Nil && index == 0 {
                missing
                    .push(format!("there is no user {user} at {}: run `ACL SETUSER {user}` with its permissions", self.server));
            }
            if let Reply::List(fields) = &reply
                && fields.get(1).is_some_and(|flags| flags.texts().contains(&"nopass"))
            {
                missing.push(format!("{} lets {user} in with any password, until its first rotation", self.server));
            }
        }
        if let Err(TargetError::Refused(why)) = self.save().await {
            missing.push(why);
        }
        // Without rules this leaves the user as it is.
        if let Err(TargetError::Refused(why)) = self.call_checked(&["ACL", "SETUSER", administrator], "change its users").await {
            missing.push(why);
        }
        // No client has this id, so nothing is killed.
        let unused_id = i64::MAX.to_string();
        for command in [["CLIENT", "LIST"].as_slice(), &["CLIENT", "KILL", "USER", administrator, "ID", &unused_id]] {
            if let Err(TargetError::Refused(why)) = self.call_checked(command, "show and end sessions").await {
                missing.push(why);
            }
        }
        missing.dedup();
        Ok(missing)
    }

    /// Whether the user exists and may log in.
    pub(super) async fn is_enabled(&mut self, user: &str) -> Result<bool, TargetError> {
        let reply = self.call_checked(&["ACL", "GETUSER", user], "show its users").await?;
        let Reply::List(fields) = &reply else { return Ok(false) };
        Ok(fields.get(1).is_some_and(|flags| flags.texts().contains(&"on")))
    }

    pub(super) async fn exists(&mut self, user: &str) -> Result<bool, TargetError> {
        Ok(self.call_checked(&["ACL", "GETUSER", user], "show its users").await? != Reply::Nil)
    }

    /// The rules of a user without its passwords, as `ACL SETUSER` takes them.
    async fn rules(&mut self, user: &str) -> Result<Option<Vec<String>>, TargetError> {
        let users = self.call_checked(&["ACL", "LIST"], "show its users").await?;
        let prefix = format!("user {user} ");
        let rules = users.texts().into_iter().find_map(|line| line.strip_prefix(&prefix));
        let is_password = |rule: &&str| matches!(*rule, "on" | "off" | "nopass") || rule.starts_with('#');
        Ok(rules.map(|rules| rules.split(' ').filter(|rule| !is_password(rule)).map(str::to_owned).collect()))
    }

    /// Runs an ACL command and persists the result. Checks first that the server can persist users.
    async fn execute_and_save(&mut self, command: &[&str], action: &str) -> Result<(), TargetError> {
        let save_command = self.save().await?;
        let command: Vec<&[u8]> = command.iter().map(|part| part.as_bytes()).collect();
        // Pipeline both: after a disconnect between them, the next restart would restore the old password.
        let [changed, saved] = self.pipeline([command.as_slice(), save_command]).await?;
        if matches!(changed, Reply::Error(_)) {
            return Err(self.classify_error(action, &changed));
        }
        if matches!(saved, Reply::Error(_)) {
            // After `Refused`, the caller would discard a password that is now in effect.
            let why = self.classify_error(SAVE_ACTION, &saved);
            return Err(TargetError::Unavailable(format!("the change was applied, but a restart would undo it: {why}")));
        }
        Ok(())
    }

    /// Persists users to the ACL file or the configuration file. Returns the command that worked.
    async fn save(&mut self) -> Result<&'static [&'static [u8]], TargetError> {
        self.try_save().await?.ok_or_else(|| {
            TargetError::Refused(format!(
                "{} does not persist its users, so a restart would bring old passwords back: start it with the setting `aclfile`",
                self.server
            ))
        })
    }

    /// Like `save`, but returns `None` if the server has neither file.
    pub(super) async fn try_save(&mut self) -> Result<Option<&'static [&'static [u8]]>, TargetError> {
        let file = self.call(SAVE_FILE).await?;
        match &file {
            Reply::Error(message) if message.contains("not configured to use an ACL file") => {}
            Reply::Error(_) => return Err(self.classify_error(SAVE_ACTION, &file)),
            _ => return Ok(Some(SAVE_FILE)),
        }
        match self.call(SAVE_CONFIG).await? {
            Reply::Error(message) if message.contains("without a config file") => Ok(None),
            refused @ Reply::Error(_) => Err(self.classify_error(SAVE_ACTION, &refused)),
            _ => Ok(Some(SAVE_CONFIG)),
        }
    }

    async fn call_checked(&mut self, command: &[&str], action: &str) -> Result<Reply, TargetError> {
        let command: Vec<&[u8]> = command.iter().map(|part| part.as_bytes()).collect();
        match self.call(&command).await? {
            refused @ Reply::Error(_) => Err(self.classify_error(action, &refused)),
            reply => Ok(reply),
        }
    }

    pub(super) async fn call(&mut self, command: &[&[u8]]) -> Result<Reply, TargetError> {
        let [reply] = self.pipeline([command]).await?;
        Ok(reply)
    }

    /// Sends several commands in one write, and returns their replies.
    async fn pipeline<const N: usize>(&mut self, commands: [&[&[u8]]; N]) -> Result<[Reply; N], TargetError> {
        let exchange = async {
            send(&mut self.stream, &commands).await?;
            let mut replies: [Reply; N] = std::array::from_fn(|_| Reply::Nil);
            for reply in &mut replies {
                *reply = receive(&mut self.stream).await?;
            }
            Ok::<_, std::io::Error>(replies)
        };
        exchange.await.map_err(|error| {
            let server = &self.server;
            TargetError::Unavailable(format!(
                "the connection to {server} was lost ({error}): check that it is running and whether it requires TLS; the \
                 change may have been applied"
            ))
        })
    }

    fn classify_error(&self, action: &str, reply: &Reply) -> TargetError {
        let server = &self.server;
        let Reply::Error(message) = reply else {
            return TargetError::Refused(format!("{server} does not respond like Redis 6 or newer"));
        };
        let message = without_arguments(message);
        if TRANSIENT.iter().any(|prefix| message.starts_with(prefix)) {
            return TargetError::Unavailable(format!("{server} could not {action} now ({message}): it will be retried"));
        }
        let help =
            if message.starts_with("NOPERM") { format!(": run `ACL SETUSER {} {ADMIN_ACL}`", self.user) } else { String::new() };
        TargetError::Refused(format!("{server} refused to {action} ({message}){help}"))
    }
}

/// Redis quotes the arguments of a command that it does not know, such as an `AUTH` that was renamed. Passwords are among them.
fn without_arguments(message: &str) -> &str {
    message.split_once(", with args beginning with").map_or(message, |(before, _)| before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_arguments_of_an_unknown_command_are_not_passed_on() {
        let message = "ERR unknown command 'AUTH', with args beginning with: 'admin' 'hunter2' ";
        assert_eq!(without_arguments(message), "ERR unknown command 'AUTH'");
    }

    #[tokio::test]
    async fn a_change_is_reported_as_refused_only_if_it_was_not_applied() {
        use tokio::io::AsyncWriteExt as _;
        // The replies to the trial save, the change and the save.
        for (replies, is_applied) in
            [("-ERR disk\r\n", false), ("+OK\r\n-ERR rule\r\n+OK\r\n", false), ("+OK\r\n+OK\r\n-ERR disk\r\n", true)]
        {
            let (client, mut server) = tokio::io::duplex(1024);
            server.write_all(replies.as_bytes()).await.unwrap();
            let stream: Box<dyn Duplex> = Box::new(client);
            let mut session = Session { stream: BufReader::new(stream), server: "redis".into(), user: "admin".into() };
            let error = session.execute_and_save(&["ACL", "DELUSER", "app"], "remove app").await.unwrap_err();
            assert_eq!(matches!(error, TargetError::Unavailable(_)), is_applied, "{error}");
        }
    }
}
