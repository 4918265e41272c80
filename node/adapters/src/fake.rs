//! An outside system in memory, for tests of whoever uses [`Outside`]. It keeps the same promises, and fails when it is told to.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use storage_crypto::SecretBytes;

use crate::bounded::Bounded;
use crate::login_error::{NoEntry, works};
use crate::{Answer, Fault, Login, Outside, Rights};

/// What everybody sees of one system. Clones are the same system.
#[derive(Clone, Default)]
pub struct Twin(Arc<Mutex<System>>);

/// What happens to a call instead of an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// The call does not arrive.
    Lost,
    /// The call is carried out, and nobody hears of it.
    Unanswered,
    /// The system says no, with this text.
    Refused(String),
}

#[derive(Default)]
struct System {
    users: BTreeMap<String, User>,
    is_stopped: bool,
    troubles: VecDeque<Trouble>,
    calls: Vec<String>,
}

#[derive(Default)]
struct User {
    /// Roles have none.
    password: Option<SecretBytes>,
    is_locked: bool,
    sessions: u32,
    rights: BTreeSet<String>,
    /// Another user whose rights it has, too.
    like: Option<String>,
    until_unix: Option<u64>,
}

/// The system as one administrator sees it.
struct Entrance {
    twin: Twin,
    administrator: Login,
}

impl Twin {
    /// A system with an administrator.
    #[must_use]
    pub fn new(administrator: &str, password: &str) -> Twin {
        let twin = Twin::default();
        twin.add(administrator, password);
        twin
    }

    /// As [`crate::connect`] for a real one.
    #[must_use]
    pub fn connect(&self, administrator: Login) -> Box<dyn Outside> {
        let user = administrator.user.clone();
        let entrance: Box<dyn Outside> = Box::new(Entrance { twin: self.clone(), administrator });
        Box::new(Bounded::new(Ok(entrance), "the twin".to_owned(), user))
    }

    /// Somebody makes a user by hand.
    pub fn add(&self, user: &str, password: &str) {
        let password = Some(SecretBytes::from(password.to_owned()));
        self.0.lock().users.insert(user.to_owned(), User { password, ..User::default() });
    }

    /// Somebody gives a user a right by hand. Makes a role where there is no such user.
    pub fn grant(&self, user: &str, right: &str) {
        self.0.lock().users.entry(user.to_owned()).or_default().rights.insert(right.to_owned());
    }

    /// An application logs in and stays. Answers whether it got in and has this right.
    pub fn work(&self, user: &str, password: &str, right: &str) -> bool {
        let mut system = self.0.lock();
        if system.is_stopped || system.enter(user, password.as_bytes()).is_err() {
            return false;
        }
        let mut next = Some(user.to_owned());
        while let Some(known) = next.take().and_then(|name| system.users.get(&name)) {
            if known.rights.contains(right) {
                system.users.entry(user.to_owned()).or_default().sessions += 1;
                return true;
            }
            next.clone_from(&known.like);
        }
        false
    }

    /// How many applications have logged in as a user and stayed.
    #[must_use]
    pub fn sessions(&self, user: &str) -> u32 {
        self.0.lock().users.get(user).map_or(0, |user| user.sessions)
    }

    /// Every user that can log in now, with its password: in the end of a rotation there is to be one.
    #[must_use]
    pub fn open_logins(&self) -> Vec<(String, String)> {
        let system = self.0.lock();
        let open = system.users.iter().filter(|(_, user)| !user.is_locked);
        open.filter_map(|(name, user)| {
            Some((name.clone(), String::from_utf8_lossy(user.password.as_ref()?.expose()).into_owned()))
        })
        .collect()
    }

    /// When a user that was made for a while ends, in seconds since 1970.
    #[must_use]
    pub fn until_unix(&self, user: &str) -> Option<u64> {
        self.0.lock().users.get(user)?.until_unix
    }

    /// The system does not answer until [`Twin::start`].
    pub fn stop(&self) {
        self.0.lock().is_stopped = true;
    }

    /// The system answers again.
    pub fn start(&self) {
        self.0.lock().is_stopped = false;
    }

    /// The system answers again, and nothing more goes wrong.
    pub fn mend(&self) {
        let mut system = self.0.lock();
        system.is_stopped = false;
        system.troubles.clear();
    }

    /// What happens to the next calls, one each.
    pub fn trouble(&self, troubles: impl IntoIterator<Item = Trouble>) {
        self.0.lock().troubles.extend(troubles);
    }

    /// Steps and users of all calls that arrived, such as `set app`.
    #[must_use]
    pub fn calls(&self) -> Vec<String> {
        self.0.lock().calls.clone()
    }
}

impl System {
    fn enter(&mut self, user: &str, password: &[u8]) -> Result<(), NoEntry> {
        let known = self.users.get(user).filter(|user| !user.is_locked);
        let is_right = known.and_then(|user| user.password.as_ref()).is_some_and(|kept| kept.expose() == password);
        if is_right { Ok(()) } else { Err(NoEntry::Denied("wrong password".to_owned())) }
    }

    fn set(&mut self, login: &Login, like: Option<&str>) -> Result<(), Fault> {
        let refused = |user: &str| Fault::Refused(format!("there is no user {user}"));
        if let Some(like) = like {
            let leads = self.users.get(like).ok_or_else(|| refused(like))?.like.as_ref() == Some(&login.user);
            let user = self.users.entry(login.user.clone()).or_default();
            if !leads {
                user.like = Some(like.to_owned());
            }
        }
        let user = self.users.get_mut(&login.user).ok_or_else(|| refused(&login.user))?;
        user.password = Some(SecretBytes::from(login.password.expose().to_vec()));
        user.is_locked = false;
        Ok(())
    }
}

impl Entrance {
    /// One call, with what is to go wrong.
    fn call<T>(&self, step: &str, user: &str, act: impl FnOnce(&mut System) -> Result<T, Fault>) -> Result<T, Fault> {
        let mut system = self.twin.0.lock();
        let away = || Err(Fault::Away("the twin does not answer: start it".to_owned()));
        let trouble = system.troubles.pop_front();
        if system.is_stopped || trouble == Some(Trouble::Lost) {
            return away();
        }
        system.calls.push(format!("{step} {user}").trim_end().to_owned());
        if let Some(Trouble::Refused(why)) = trouble {
            return Err(Fault::Refused(why));
        }
        if step != "test" {
            let Login { user, password } = &self.administrator;
            system.enter(user, password.expose()).map_err(|no_entry| no_entry.of_administrator(user, &"the twin"))?;
        }
        let done = act(&mut system);
        if trouble == Some(Trouble::Unanswered) { away() } else { done }
    }
}

impl Outside for Entrance {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> Answer<'a, Vec<String>> {
        let checked = async move {
            self.call("check", users.first().unwrap_or(&""), |system| {
                let missing = users.first().filter(|first| !system.users.contains_key(**first));
                Ok(missing.map(|first| format!("there is no user {first}: make it")).into_iter().collect())
            })
        };
        Box::pin(checked)
    }

    fn set<'a>(&'a self, login: &'a Login, like: Option<&'a str>) -> Answer<'a, ()> {
        Box::pin(async move { self.call("set", &login.user, |system| system.set(login, like)) })
    }

    fn exists<'a>(&'a self, user: &'a str) -> Answer<'a, Option<bool>> {
        Box::pin(async move { self.call("exists", user, |system| Ok(Some(system.users.contains_key(user)))) })
    }

    fn takes_turns<'a>(&'a self, user: &'a str, _other: &'a str) -> Answer<'a, Option<bool>> {
        let asked = async move {
            self.call("takes_turns", user, |system| Ok(Some(system.users.get(user).is_none_or(|known| known.is_locked))))
        };
        Box::pin(asked)
    }

    fn test<'a>(&'a self, login: &'a Login) -> Answer<'a, bool> {
        Box::pin(
            async move { self.call("test", &login.user, |system| works(system.enter(&login.user, login.password.expose()))) },
        )
    }

    fn shut_out<'a>(&'a self, user: &'a str) -> Answer<'a, Option<u32>> {
        let shut = async move {
            self.call("shut_out", user, |system| {
                let known = system.users.get_mut(user).map(|user| {
                    user.is_locked = true;
                    user.sessions
                });
                Ok(Some(known.unwrap_or(0)))
            })
        };
        Box::pin(shut)
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        let ended = async move {
            self.call("end_sessions", user, |system| {
                system.users.get_mut(user).into_iter().for_each(|user| user.sessions = 0);
                Ok(())
            })
        };
        Box::pin(ended)
    }

    fn create<'a>(&'a self, login: &'a Login, rights: &'a Rights, until_unix: u64) -> Answer<'a, ()> {
        let created = async move {
            self.call("create", &login.user, |system| {
                system.set(login, Some(&rights.role))?;
                system.users.entry(login.user.clone()).or_default().until_unix = Some(until_unix);
                Ok(())
            })
        };
        Box::pin(created)
    }

    fn remove<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        let removed = async move {
            self.call("remove", user, |system| {
                system.users.remove(user);
                Ok(())
            })
        };
        Box::pin(removed)
    }
}
