//! Redis from version 6 on, and Valkey, by their access control lists.
//!
//! Passwords go there as SHA-256 hashes. Users live in memory and are saved at once, because a restart would bring old passwords back. Servers do
//! not tell each other of their users, so each server of a replicated set is named and changed.

mod resp;
mod session;
mod topology;

use std::time::Duration;

use crate::dialer::Wire;
use crate::login_error::works;
use crate::{Answer, Fault, Login, Outside, Place, Rights};
use session::Session;
use topology::Position;

const PORT: u16 = 6379;
/// How long each of several servers may take to say whether it would refuse a password.
const CHECKED_WITHIN: Duration = Duration::from_secs(1);

/// Servers of Redis that share their users.
pub(crate) struct Redis {
    servers: Vec<Wire>,
    administrator: Login,
}

impl Redis {
    pub(crate) fn new(place: &Place, administrator: Login) -> Result<Redis, Fault> {
        let servers = place.address.split(',').map(|address| Wire::new(address, PORT, &place.tls)).collect::<Result<_, _>>()?;
        Ok(Redis { servers, administrator })
    }

    async fn enter(&self, wire: &Wire) -> Result<Session, Fault> {
        let session = Session::open(wire, &self.administrator).await;
        session.map_err(|no_entry| no_entry.of_administrator(&self.administrator.user, wire))
    }

    /// Does the same on every server. Once one has changed, no refusal leaves everything as it was.
    async fn on_each(&self, change: &Change<'_>) -> Result<u32, Fault> {
        let (mut sessions, mut changed, mut failed) = (0, 0, None);
        for wire in &self.servers {
            match self.in_turn(wire, self.on_one(wire, change)).await {
                Ok(count) => (sessions, changed) = (sessions + count, changed + 1),
                Err(fault) => {
                    failed.get_or_insert(fault);
                    // What ends, ends wherever it can. A new password goes to no further server.
                    if matches!(change, Change::Set(..)) {
                        break;
                    }
                }
            }
        }
        match failed {
            None => Ok(sessions),
            Some(Fault::Refused(why)) if changed > 0 => {
                Err(Fault::Away(format!("only {changed} of {} Redis servers were updated: {why}", self.servers.len())))
            }
            Some(fault) => Err(fault),
        }
    }

    async fn on_one(&self, wire: &Wire, change: &Change<'_>) -> Result<u32, Fault> {
        let mut session = self.enter(wire).await?;
        match *change {
            Change::Set(login, like) => session.set(login, like).await.map(|()| 0),
            Change::ShutOut(user) => session.shut_out(user).await,
            Change::EndSessions(user) => session.end_sessions(user).await.map(|()| 0),
            Change::Remove(user) => session.remove(user).await.map(|()| 0),
        }
    }

    /// Gives one server its share of the time of a call, so that one that is away holds up no other.
    async fn in_turn<T>(&self, wire: &Wire, asked: impl Future<Output = Result<T, Fault>>) -> Result<T, Fault> {
        let share = Fault::LIMIT / u32::try_from(self.servers.len()).unwrap_or(u32::MAX);
        tokio::time::timeout(share, asked).await.unwrap_or_else(|_| Err(wire.away(&"no answer in time")))
    }

    /// What is wrong if the connection leaves out a server. While one does not answer, that cannot be known.
    async fn topology_problem(&self) -> Option<String> {
        let mut positions = Vec::new();
        for wire in &self.servers {
            let asked = async { Position::of(&mut self.enter(wire).await?).await };
            positions.push(tokio::time::timeout(CHECKED_WITHIN, asked).await.ok()?.ok()?);
        }
        topology::problem(&positions)
    }

    /// Gives a user a password on every server. A server that refuses it is found before another one has it: readers would be shut out there.
    async fn set_on_each(&self, login: &Login, like: Option<&str>) -> Result<(), Fault> {
        for wire in self.servers.iter().skip(1) {
            let checked = async { self.enter(wire).await?.check_set(login, like).await };
            // One that is away keeps no other from getting an old password back.
            if let Ok(Err(refused @ Fault::Refused(_))) = tokio::time::timeout(CHECKED_WITHIN, checked).await {
                return Err(refused);
            }
        }
        self.on_each(&Change::Set(login, like)).await.map(drop)
    }
}

/// One thing that is done on every server.
enum Change<'a> {
    Set(&'a Login, Option<&'a str>),
    ShutOut(&'a str),
    EndSessions(&'a str),
    Remove(&'a str),
}

impl Outside for Redis {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> Answer<'a, Vec<String>> {
        Box::pin(async move {
            let mut missing = Vec::new();
            for wire in &self.servers {
                missing.extend(self.enter(wire).await?.missing(&self.administrator.user, users).await?);
            }
            // A lease on a single server of a set leaves no old password behind.
            if !users.is_empty() {
                missing.extend(self.topology_problem().await);
            }
            Ok(missing)
        })
    }

    fn set<'a>(&'a self, login: &'a Login, like: Option<&'a str>) -> Answer<'a, ()> {
        Box::pin(async move {
            match self.topology_problem().await {
                Some(problem) => Err(Fault::Refused(problem)),
                None => self.set_on_each(login, like).await,
            }
        })
    }

    fn exists<'a>(&'a self, user: &'a str) -> Answer<'a, Option<bool>> {
        Box::pin(async move {
            for wire in &self.servers {
                if self.enter(wire).await?.exists(user).await? {
                    return Ok(Some(true));
                }
            }
            Ok(Some(false))
        })
    }

    fn takes_turns<'a>(&'a self, user: &'a str, _other: &'a str) -> Answer<'a, Option<bool>> {
        Box::pin(async move {
            for wire in &self.servers {
                if self.enter(wire).await?.is_on(user).await? {
                    return Ok(Some(false));
                }
            }
            Ok(Some(true))
        })
    }

    fn test<'a>(&'a self, login: &'a Login) -> Answer<'a, bool> {
        Box::pin(async move {
            for wire in &self.servers {
                if !works(Session::open(wire, login).await)? {
                    return Ok(false);
                }
            }
            Ok(true)
        })
    }

    fn shut_out<'a>(&'a self, user: &'a str) -> Answer<'a, Option<u32>> {
        Box::pin(async move { self.on_each(&Change::ShutOut(user)).await.map(Some) })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.on_each(&Change::EndSessions(user)).await.map(drop) })
    }

    /// Redis knows no end of a user: only `remove` ends it.
    fn create<'a>(&'a self, login: &'a Login, rights: &'a Rights, _until_unix: u64) -> Answer<'a, ()> {
        Box::pin(self.set_on_each(login, Some(&rights.role)))
    }

    fn remove<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.on_each(&Change::Remove(user)).await.map(drop) })
    }
}
