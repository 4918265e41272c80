//! An in-memory [`RotationTarget`] for tests, with fault injection. It passes the same conformance suite as the real ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use storage_crypto::SecretBytes;

use crate::rotation::bounded::BoundedTarget;
use crate::rotation::login_error::{LoginError, is_accepted};
use crate::{Login, Privileges, RotationTarget, TargetError, TargetFuture};

/// A handle to a fake system. Clones share its state.
#[derive(Clone, Default)]
pub struct FakeTarget(Arc<Mutex<System>>);

/// A fault to inject into one call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InjectedFault {
    /// The call does not arrive.
    RequestLost,
    /// The call is applied, but its response is lost.
    ResponseLost,
    /// The call is rejected with this message.
    Refused(String),
}

#[derive(Default)]
struct System {
    users: BTreeMap<String, User>,
    is_stopped: bool,
    faults: VecDeque<InjectedFault>,
    calls: Vec<String>,
}

#[derive(Default)]
struct User {
    /// Roles have none.
    password: Option<SecretBytes>,
    is_locked: bool,
    sessions: u32,
    privileges: BTreeSet<String>,
    /// The user or role from which it inherits privileges.
    parent: Option<String>,
    until_unix: Option<u64>,
}

/// A client of the fake, with one administrator's credentials.
struct FakeClient {
    fake: FakeTarget,
    administrator: Login,
}

impl FakeTarget {
    /// A system with an administrator.
    #[must_use]
    pub fn new(administrator: &str, password: &str) -> FakeTarget {
        let fake = FakeTarget::default();
        fake.add_user(administrator, password);
        fake
    }

    /// Creates a client, as [`crate::connect`] does for a real system.
    #[must_use]
    pub fn connect(&self, administrator: Login) -> Box<dyn RotationTarget> {
        let user = administrator.user.clone();
        let client: Box<dyn RotationTarget> = Box::new(FakeClient { fake: self.clone(), administrator });
        Box::new(BoundedTarget::new(Ok(client), "the twin".to_owned(), user))
    }

    /// Creates a user directly, bypassing Holdfast.
    pub fn add_user(&self, user: &str, password: &str) {
        let password = Some(SecretBytes::from(password.to_owned()));
        self.0.lock().users.insert(user.to_owned(), User { password, ..User::default() });
    }

    /// Grants a privilege directly. Creates a role if the user does not exist.
    pub fn grant(&self, user: &str, privilege: &str) {
        self.0.lock().users.entry(user.to_owned()).or_default().privileges.insert(privilege.to_owned());
    }

    /// Simulates an application login. Opens a session and returns true if the login succeeds and the user has `privilege`.
    pub fn open_session(&self, user: &str, password: &str, privilege: &str) -> bool {
        let mut system = self.0.lock();
        if system.is_stopped || system.authenticate(user, password.as_bytes()).is_err() {
            return false;
        }
        let mut next = Some(user.to_owned());
        while let Some(existing) = next.take().and_then(|name| system.users.get(&name)) {
            if existing.privileges.contains(privilege) {
                system.users.entry(user.to_owned()).or_default().sessions += 1;
                return true;
            }
            next.clone_from(&existing.parent);
        }
        false
    }

    /// The number of open sessions of `user`.
    #[must_use]
    pub fn sessions(&self, user: &str) -> u32 {
        self.0.lock().users.get(user).map_or(0, |user| user.sessions)
    }

    /// Returns every user that can log in, with its password. A finished rotation should leave only one of its users.
    #[must_use]
    pub fn active_logins(&self) -> Vec<(String, String)> {
        let system = self.0.lock();
        let open = system.users.iter().filter(|(_, user)| !user.is_locked);
        open.filter_map(|(name, user)| {
            Some((name.clone(), String::from_utf8_lossy(user.password.as_ref()?.expose()).into_owned()))
        })
        .collect()
    }

    /// The expiry of a dynamic user, in Unix seconds.
    #[must_use]
    pub fn until_unix(&self, user: &str) -> Option<u64> {
        self.0.lock().users.get(user)?.until_unix
    }

    /// Makes the system unreachable until [`FakeTarget::start`].
    pub fn stop(&self) {
        self.0.lock().is_stopped = true;
    }

    /// Makes the system reachable again.
    pub fn start(&self) {
        self.0.lock().is_stopped = false;
    }

    /// Makes the system reachable and discards pending faults.
    pub fn clear_faults(&self) {
        let mut system = self.0.lock();
        system.is_stopped = false;
        system.faults.clear();
    }

    /// Queues faults for the next calls, one per call.
    pub fn inject_faults(&self, faults: impl IntoIterator<Item = InjectedFault>) {
        self.0.lock().faults.extend(faults);
    }

    /// Steps and users of all calls that arrived, such as `set app`.
    #[must_use]
    pub fn calls(&self) -> Vec<String> {
        self.0.lock().calls.clone()
    }
}

impl System {
    fn authenticate(&mut self, user: &str, password: &[u8]) -> Result<(), LoginError> {
        let existing = self.users.get(user).filter(|user| !user.is_locked);
        let is_valid = existing.and_then(|user| user.password.as_ref()).is_some_and(|stored| stored.expose() == password);
        if is_valid { Ok(()) } else { Err(LoginError::Denied("wrong password".to_owned())) }
    }

    fn set_password(&mut self, login: &Login, template: Option<&str>) -> Result<(), TargetError> {
        let refused = |user: &str| TargetError::Refused(format!("there is no user {user}"));
        if let Some(template) = template {
            let is_parent = self.users.get(template).ok_or_else(|| refused(template))?.parent.as_ref() == Some(&login.user);
            let user = self.users.entry(login.user.clone()).or_default();
            if !is_parent {
                user.parent = Some(template.to_owned());
            }
        }
        let user = self.users.get_mut(&login.user).ok_or_else(|| refused(&login.user))?;
        user.password = Some(SecretBytes::from(login.password.expose().to_vec()));
        user.is_locked = false;
        Ok(())
    }
}

impl FakeClient {
    /// Runs one call, applying the next injected fault.
    fn call<T>(&self, step: &str, user: &str, act: impl FnOnce(&mut System) -> Result<T, TargetError>) -> Result<T, TargetError> {
        let mut system = self.fake.0.lock();
        let unavailable = || Err(TargetError::Unavailable("the twin does not answer: start it".to_owned()));
        let fault = system.faults.pop_front();
        if system.is_stopped || fault == Some(InjectedFault::RequestLost) {
            return unavailable();
        }
        system.calls.push(format!("{step} {user}").trim_end().to_owned());
        if let Some(InjectedFault::Refused(why)) = fault {
            return Err(TargetError::Refused(why));
        }
        if step != "test" {
            let Login { user, password } = &self.administrator;
            system.authenticate(user, password.expose()).map_err(|error| error.into_admin_error(user, &"the twin"))?;
        }
        let result = act(&mut system);
        if fault == Some(InjectedFault::ResponseLost) { unavailable() } else { result }
    }
}

impl RotationTarget for FakeClient {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>> {
        let future = async move {
            self.call("check", users.first().unwrap_or(&""), |system| {
                let missing = users.first().filter(|first| !system.users.contains_key(**first));
                Ok(missing.map(|first| format!("there is no user {first}: make it")).into_iter().collect())
            })
        };
        Box::pin(future)
    }

    fn set_password<'a>(&'a self, login: &'a Login, template: Option<&'a str>) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.call("set", &login.user, |system| system.set_password(login, template)) })
    }

    fn exists<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async move { self.call("exists", user, |system| Ok(Some(system.users.contains_key(user)))) })
    }

    fn can_alternate<'a>(&'a self, user: &'a str, _other: &'a str) -> TargetFuture<'a, Option<bool>> {
        let future = async move {
            self.call("takes_turns", user, |system| Ok(Some(system.users.get(user).is_none_or(|existing| existing.is_locked))))
        };
        Box::pin(future)
    }

    fn test<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, bool> {
        Box::pin(async move {
            self.call("test", &login.user, |system| is_accepted(system.authenticate(&login.user, login.password.expose())))
        })
    }

    fn lock_user<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<u32>> {
        let future = async move {
            self.call("shut_out", user, |system| {
                let sessions = system.users.get_mut(user).map(|user| {
                    user.is_locked = true;
                    user.sessions
                });
                Ok(Some(sessions.unwrap_or(0)))
            })
        };
        Box::pin(future)
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        let future = async move {
            self.call("end_sessions", user, |system| {
                system.users.get_mut(user).into_iter().for_each(|user| user.sessions = 0);
                Ok(())
            })
        };
        Box::pin(future)
    }

    fn create<'a>(&'a self, login: &'a Login, privileges: &'a Privileges, until_unix: u64) -> TargetFuture<'a, ()> {
        let future = async move {
            self.call("create", &login.user, |system| {
                system.set_password(login, Some(&privileges.role))?;
                system.users.entry(login.user.clone()).or_default().until_unix = Some(until_unix);
                Ok(())
            })
        };
        Box::pin(future)
    }

    fn remove<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        let future = async move {
            self.call("remove", user, |system| {
                system.users.remove(user);
                Ok(())
            })
        };
        Box::pin(future)
    }
}
