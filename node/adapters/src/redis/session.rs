//! One session on one server of Redis.

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use tokio::io::BufReader;

use super::resp::{Reply, receive, send};
use crate::dialer::{Duplex, Wire};
use crate::login_error::NoEntry;
use crate::{Fault, Login};

/// What an administrator needs, as an access control list says it.
const RIGHTS: &str = "+acl|setuser +acl|getuser +acl|list +acl|deluser +acl|save +config|rewrite +client|list +client|kill";
/// Words that begin an error which passes by itself.
const PASSING: [&str; 6] = ["LOADING", "BUSY", "TRYAGAIN", "MASTERDOWN", "CLUSTERDOWN", "ERR max number of clients"];
/// What saves users that are kept in a file of their own, and those that are kept in the settings.
const SAVE_FILE: &[&[u8]] = &[b"ACL", b"SAVE"];
const SAVE_SETTINGS: &[&[u8]] = &[b"CONFIG", b"REWRITE"];
/// What is asked by that, in refusals.
const SAVING: &str = "save its users";

/// A session. It ends when it is dropped.
pub(super) struct Session {
    stream: BufReader<Box<dyn Duplex>>,
    server: String,
    user: String,
}

impl Session {
    pub(super) async fn open(wire: &Wire, login: &Login) -> Result<Session, NoEntry> {
        let stream = BufReader::new(wire.secure(wire.dial_for_now().await?).await?);
        let mut session = Session { stream, server: wire.to_string(), user: login.user.clone() };
        match session.ask(&[b"AUTH", login.user.as_bytes(), login.password.expose()]).await? {
            Reply::Text(_) => Ok(session),
            Reply::Error(said) if said.starts_with("WRONGPASS") => Err(NoEntry::Denied(said)),
            other => Err(session.fault("authenticate users", &other).into()),
        }
    }

    /// Refuses what `set` would refuse, and changes nothing.
    pub(super) async fn check_set(&mut self, login: &Login, like: Option<&str>) -> Result<(), Fault> {
        self.rules_for(login, like).await?;
        self.save().await?;
        // Without rules this leaves a user as it is, and takes the same right.
        let own = self.user.clone();
        self.must(&["ACL", "SETUSER", &own], "change its users").await.map(drop)
    }

    pub(super) async fn set(&mut self, login: &Login, like: Option<&str>) -> Result<(), Fault> {
        let rules = self.rules_for(login, like).await?;
        let hash = format!("#{}", HEXLOWER.encode(&Sha256::digest(login.password.expose())));
        let mut command = vec!["ACL", "SETUSER", &login.user];
        match &rules {
            Some(rules) => command.extend(["reset"].into_iter().chain(rules.iter().map(String::as_str))),
            None => command.push("resetpass"),
        }
        command.extend(["on", &hash]);
        self.change(&command, &format!("set the password of {}", login.user)).await
    }

    /// The rules that a user gets with its password: those of `like`. `None`: it keeps its own.
    async fn rules_for(&mut self, login: &Login, like: Option<&str>) -> Result<Option<Vec<String>>, Fault> {
        let Some(like) = like else {
            if self.exists(&login.user).await? {
                return Ok(None);
            }
            return Err(Fault::Refused(format!("user {} does not exist at {}: create it first", login.user, self.server)));
        };
        let rules = self.rules(like).await?;
        let missing = || {
            Fault::Refused(format!(
                "user {like} does not exist at {}, so its permissions cannot be copied to {}",
                self.server, login.user
            ))
        };
        rules.map(Some).ok_or_else(missing)
    }

    pub(super) async fn shut_out(&mut self, user: &str) -> Result<u32, Fault> {
        if self.exists(user).await? {
            self.change(&["ACL", "SETUSER", user, "off"], &format!("lock the account {user}")).await?;
        }
        let Reply::Text(clients) = self.must(&["CLIENT", "LIST"], "show its sessions").await? else { return Ok(0) };
        let own = format!("user={user}");
        let count = clients.lines().filter(|client| client.split(' ').any(|field| field == own)).count();
        Ok(u32::try_from(count).unwrap_or(u32::MAX))
    }

    pub(super) async fn end_sessions(&mut self, user: &str) -> Result<(), Fault> {
        if !self.exists(user).await? {
            return Ok(());
        }
        self.must(&["CLIENT", "KILL", "USER", user], &format!("end the sessions of {user}")).await.map(drop)
    }

    /// The server ends the sessions of a user that it removes.
    pub(super) async fn remove(&mut self, user: &str) -> Result<(), Fault> {
        if !self.exists(user).await? {
            // An earlier try may have removed it and not saved that: a restart would bring it back.
            return self.save_if_kept().await.map(drop);
        }
        self.change(&["ACL", "DELUSER", user], &format!("remove {user}")).await
    }

    /// What is missing for `users` to rotate.
    pub(super) async fn missing(&mut self, administrator: &str, users: &[&str]) -> Result<Vec<String>, Fault> {
        let mut missing = Vec::new();
        for (index, user) in users.iter().enumerate() {
            let described = self.must(&["ACL", "GETUSER", user], "show its users").await?;
            if described == Reply::Nothing && index == 0 {
                missing
                    .push(format!("there is no user {user} at {}: run `ACL SETUSER {user}` with its permissions", self.server));
            }
            if let Reply::List(fields) = &described
                && fields.get(1).is_some_and(|flags| flags.texts().contains(&"nopass"))
            {
                missing.push(format!("{} lets {user} in with any password, until its first rotation", self.server));
            }
        }
        if let Err(Fault::Refused(why)) = self.save().await {
            missing.push(why);
        }
        // Without rules this leaves the user as it is.
        if let Err(Fault::Refused(why)) = self.must(&["ACL", "SETUSER", administrator], "change its users").await {
            missing.push(why);
        }
        // No session has this number: nothing ends.
        let nobody = i64::MAX.to_string();
        for command in [["CLIENT", "LIST"].as_slice(), &["CLIENT", "KILL", "USER", administrator, "ID", &nobody]] {
            if let Err(Fault::Refused(why)) = self.must(command, "show and end sessions").await {
                missing.push(why);
            }
        }
        missing.dedup();
        Ok(missing)
    }

    /// Whether the user exists and may log in.
    pub(super) async fn is_on(&mut self, user: &str) -> Result<bool, Fault> {
        let described = self.must(&["ACL", "GETUSER", user], "show its users").await?;
        let Reply::List(fields) = &described else { return Ok(false) };
        Ok(fields.get(1).is_some_and(|flags| flags.texts().contains(&"on")))
    }

    pub(super) async fn exists(&mut self, user: &str) -> Result<bool, Fault> {
        Ok(self.must(&["ACL", "GETUSER", user], "show its users").await? != Reply::Nothing)
    }

    /// The rules of a user without its passwords, as `ACL SETUSER` takes them.
    async fn rules(&mut self, user: &str) -> Result<Option<Vec<String>>, Fault> {
        let users = self.must(&["ACL", "LIST"], "show its users").await?;
        let begin = format!("user {user} ");
        let rules = users.texts().into_iter().find_map(|line| line.strip_prefix(&begin));
        let is_password = |rule: &&str| matches!(*rule, "on" | "off" | "nopass") || rule.starts_with('#');
        Ok(rules.map(|rules| rules.split(' ').filter(|rule| !is_password(rule)).map(str::to_owned).collect()))
    }

    /// Changes users, and has the server remember it. Whether it can is found out before anything changes.
    async fn change(&mut self, command: &[&str], doing: &str) -> Result<(), Fault> {
        let saving = self.save().await?;
        let command: Vec<&[u8]> = command.iter().map(|part| part.as_bytes()).collect();
        // Both at once: after a break in between, the new password would work until the next restart, and then the old one again.
        let [changed, saved] = self.ask_at_once([command.as_slice(), saving]).await?;
        for (reply, doing) in [(changed, doing), (saved, SAVING)] {
            if matches!(reply, Reply::Error(_)) {
                return Err(self.fault(doing, &reply));
            }
        }
        Ok(())
    }

    /// Saves users where the server keeps them: in a file of their own, or in the settings. Answers with the command that does it.
    async fn save(&mut self) -> Result<&'static [&'static [u8]], Fault> {
        self.save_if_kept().await?.ok_or_else(|| {
            Fault::Refused(format!(
                "{} does not persist its users, so a restart would bring old passwords back: start it with the setting `aclfile`",
                self.server
            ))
        })
    }

    /// As `save`; `None` where the server keeps its users nowhere.
    async fn save_if_kept(&mut self) -> Result<Option<&'static [&'static [u8]]>, Fault> {
        let file = self.ask(SAVE_FILE).await?;
        match &file {
            Reply::Error(said) if said.contains("not configured to use an ACL file") => {}
            Reply::Error(_) => return Err(self.fault(SAVING, &file)),
            _ => return Ok(Some(SAVE_FILE)),
        }
        match self.ask(SAVE_SETTINGS).await? {
            Reply::Error(said) if said.contains("without a config file") => Ok(None),
            refused @ Reply::Error(_) => Err(self.fault(SAVING, &refused)),
            _ => Ok(Some(SAVE_SETTINGS)),
        }
    }

    async fn must(&mut self, command: &[&str], doing: &str) -> Result<Reply, Fault> {
        let command: Vec<&[u8]> = command.iter().map(|part| part.as_bytes()).collect();
        match self.ask(&command).await? {
            refused @ Reply::Error(_) => Err(self.fault(doing, &refused)),
            done => Ok(done),
        }
    }

    pub(super) async fn ask(&mut self, command: &[&[u8]]) -> Result<Reply, Fault> {
        let [reply] = self.ask_at_once([command]).await?;
        Ok(reply)
    }

    /// Sends several commands at once, and answers with a reply to each.
    async fn ask_at_once<const N: usize>(&mut self, commands: [&[&[u8]]; N]) -> Result<[Reply; N], Fault> {
        let asked = async {
            send(&mut self.stream, &commands).await?;
            let mut replies: [Reply; N] = std::array::from_fn(|_| Reply::Nothing);
            for reply in &mut replies {
                *reply = receive(&mut self.stream).await?;
            }
            Ok::<_, std::io::Error>(replies)
        };
        asked.await.map_err(|error| {
            let server = &self.server;
            Fault::Away(format!(
                "the connection to {server} was lost ({error}): check that it is running and whether it requires TLS; the \
                 change may have been applied"
            ))
        })
    }

    fn fault(&self, doing: &str, reply: &Reply) -> Fault {
        let server = &self.server;
        let Reply::Error(said) = reply else { return Fault::Refused(format!("{server} does not respond like Redis 6 or newer")) };
        let said = without_arguments(said);
        if PASSING.iter().any(|passing| said.starts_with(passing)) {
            return Fault::Away(format!("{server} could not {doing} now ({said}): it will be retried"));
        }
        let help = if said.starts_with("NOPERM") { format!(": run `ACL SETUSER {} {RIGHTS}`", self.user) } else { String::new() };
        Fault::Refused(format!("{server} refused to {doing} ({said}){help}"))
    }
}

/// Redis quotes the arguments of a command that it does not know, such as an `AUTH` that was renamed. Passwords are among them.
fn without_arguments(said: &str) -> &str {
    said.split_once(", with args beginning with").map_or(said, |(before, _)| before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_arguments_of_an_unknown_command_are_not_passed_on() {
        let said = "ERR unknown command 'AUTH', with args beginning with: 'admin' 'hunter2' ";
        assert_eq!(without_arguments(said), "ERR unknown command 'AUTH'");
    }
}
