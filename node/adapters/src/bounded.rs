//! What holds for every outside system: a limit of time, input that makes sense, and no way for Holdfast to lock itself out.

use crate::generate::PasswordPolicy;
use crate::{Answer, Fault, Login, Outside, Rights, panics};

/// Shorter passwords are not looked for in errors: they would be found in any text.
pub(crate) const QUOTED_MIN: usize = 6;

/// An outside system behind the rules that all have in common.
pub(crate) struct Bounded {
    outside: Result<Box<dyn Outside>, Fault>,
    /// Its name in errors.
    server: String,
    /// Its administrator. Empty where it has none.
    administrator: String,
}

impl Bounded {
    pub(crate) fn new(outside: Result<Box<dyn Outside>, Fault>, server: String, administrator: String) -> Bounded {
        Bounded { outside, server, administrator }
    }

    fn outside(&self) -> Result<&dyn Outside, Fault> {
        self.outside.as_deref().map_err(Clone::clone)
    }

    async fn within<T>(&self, answer: Answer<'_, T>) -> Result<T, Fault> {
        within(&self.server, answer).await
    }

    /// A user that may be locked or removed: the administrator is not one.
    fn other<'u>(&self, user: &'u str) -> Result<&'u str, Fault> {
        if !user.is_empty() && user == self.administrator {
            return Err(Fault::Refused(format!(
                "cannot lock out {user}: Holdfast itself logs in to {} as that user",
                self.server
            )));
        }
        named(user)
    }
}

impl Outside for Bounded {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> Answer<'a, Vec<String>> {
        Box::pin(async move {
            users.iter().try_for_each(|user| named(user).map(drop))?;
            self.within(self.outside()?.check(users)).await
        })
    }

    fn missing_privileges(&self) -> Answer<'_, Vec<String>> {
        Box::pin(async move { self.within(self.outside()?.missing_privileges()).await })
    }

    fn password_policy(&self) -> Answer<'_, Option<PasswordPolicy>> {
        Box::pin(async move { self.within(self.outside()?.password_policy()).await })
    }

    fn exists<'a>(&'a self, user: &'a str) -> Answer<'a, Option<bool>> {
        Box::pin(async move { self.within(self.outside()?.exists(named(user)?)).await })
    }

    fn set<'a>(&'a self, login: &'a Login, like: Option<&'a str>) -> Answer<'a, ()> {
        Box::pin(async move {
            sound(login)?;
            let like = like.filter(|like| *like != login.user).map(named).transpose()?;
            let outside = self.outside()?;
            let set = async {
                let refused = match outside.set(login, like).await {
                    Err(Fault::Refused(refused)) if login.user == self.administrator => refused,
                    done => return done,
                };
                // An administrator whose own password has changed already cannot log in with the old one to change it again.
                if outside.test(login).await == Ok(true) { Ok(()) } else { Err(Fault::Refused(refused)) }
            };
            self.within(Box::pin(set)).await.map_err(|fault| unquoted(fault, login))
        })
    }

    fn asks_password<'a>(&'a self, user: &'a str) -> Answer<'a, bool> {
        Box::pin(async move { self.within(self.outside()?.asks_password(named(user)?)).await })
    }

    fn takes_turns<'a>(&'a self, user: &'a str, other: &'a str) -> Answer<'a, Option<bool>> {
        Box::pin(async move { self.within(self.outside()?.takes_turns(named(user)?, named(other)?)).await })
    }

    fn test<'a>(&'a self, login: &'a Login) -> Answer<'a, bool> {
        Box::pin(async move {
            sound(login)?;
            self.within(self.outside()?.test(login)).await.map_err(|fault| unquoted(fault, login))
        })
    }

    fn shut_out<'a>(&'a self, user: &'a str) -> Answer<'a, Option<u32>> {
        Box::pin(async move { self.within(self.outside()?.shut_out(self.other(user)?)).await })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.within(self.outside()?.end_sessions(named(user)?)).await })
    }

    fn end_replica_sessions<'a>(&'a self, user: &'a str, current: Option<&'a Login>) -> Answer<'a, ()> {
        Box::pin(async move {
            let ended = self.within(self.outside()?.end_replica_sessions(named(user)?, current)).await;
            ended.map_err(|fault| current.into_iter().fold(fault, unquoted))
        })
    }

    fn replica_problems(&self) -> Answer<'_, Vec<String>> {
        Box::pin(async move { self.within(self.outside()?.replica_problems()).await })
    }

    fn create<'a>(&'a self, login: &'a Login, rights: &'a Rights, until_unix: u64) -> Answer<'a, ()> {
        Box::pin(async move {
            sound(login)?;
            self.other(&login.user)?;
            named(&rights.role)?;
            self.within(self.outside()?.create(login, rights, until_unix)).await.map_err(|fault| unquoted(fault, login))
        })
    }

    fn remove<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.within(self.outside()?.remove(self.other(user)?)).await })
    }
}

/// The answer of `server`, unless it takes too long or its driver panics.
pub(crate) async fn within<T>(server: &str, answer: Answer<'_, T>) -> Result<T, Fault> {
    let late = || {
        let seconds = Fault::LIMIT.as_secs();
        Fault::Away(format!(
            "{server} did not answer within {seconds} seconds: check that it is not overloaded, and that no firewall is in between"
        ))
    };
    let answered = tokio::time::timeout(Fault::LIMIT, panics::catch(answer)).await.map_err(|_| late())?;
    answered.unwrap_or_else(|_| {
        Err(Fault::Away(format!("the driver for {server} panicked, so the outcome is unknown; the node's log has the details")))
    })
}

fn named(user: &str) -> Result<&str, Fault> {
    if user.is_empty() || user.chars().any(char::is_control) {
        return Err(Fault::Refused(format!("invalid user name {user:?}: it is empty or contains control characters")));
    }
    Ok(user)
}

/// Refuses a password that is empty or holds a zero byte: some systems take the first for no password, and cut the second short.
fn sound(login: &Login) -> Result<(), Fault> {
    named(&login.user)?;
    let password = login.password.expose();
    if password.is_empty() || password.contains(&0) || std::str::from_utf8(password).is_err() {
        return Err(Fault::Refused(format!(
            "the password for {} is empty or binary: databases accept only text passwords",
            login.user
        )));
    }
    Ok(())
}

/// The fault without the password, should the system have quoted it.
fn unquoted(fault: Fault, login: &Login) -> Fault {
    let password = String::from_utf8_lossy(login.password.expose());
    let cut = |text: String| if password.len() >= QUOTED_MIN { text.replace(&*password, "…") } else { text };
    match fault {
        Fault::Refused(text) => Fault::Refused(cut(text)),
        Fault::Away(text) => Fault::Away(cut(text)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_in_a_driver_fails_the_call_and_is_not_quoted() {
        let bounded = Bounded::new(Err(Fault::Refused(String::new())), "db:5432".to_owned(), String::new());
        let panicking: Answer<'_, ()> = Box::pin(async {
            tokio::task::yield_now().await;
            panic!("unexpected packet: hunter2")
        });
        let fault = bounded.within(panicking).await.unwrap_err();
        assert!(matches!(&fault, Fault::Away(why) if why.contains("db:5432") && !why.contains("hunter2")), "{fault:?}");
    }
}
