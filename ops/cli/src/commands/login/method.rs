//! Selects the method of an interactive login, from the flags or else from the last login.

use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};

use super::callback::PORT_DEFAULT;
use crate::exit::Failure;

/// The flags of workload logins, which conflict with those of interactive logins.
const WORKLOAD_FLAGS: [&str; 3] = ["role_id", "certificate", "issuer"];

/// A login without its credentials. It is saved for the next `holdfast login`. A missing user is asked for, and an empty
/// mount is looked up on the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "method", rename_all = "lowercase")]
pub(super) enum Method {
    Oidc { mount: String, role: String, callback_port: u16 },
    Ldap { mount: String, user: Option<String> },
    Password { user: Option<String> },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Kind {
    /// Single sign-on in a browser.
    Oidc,
    /// The password of an LDAP directory.
    Ldap,
    /// The password of a Holdfast user.
    Password,
}

/// The flags of a person's login.
#[derive(Args, Default)]
pub(super) struct Options {
    /// How to log in (default: password if a user is named, else as last time, else what the server offers).
    #[arg(long, value_enum, conflicts_with_all = WORKLOAD_FLAGS)]
    pub(super) method: Option<Kind>,
    /// The user name for a password or LDAP login; you are prompted for the password.
    #[arg(long, value_name = "NAME", conflicts_with_all = WORKLOAD_FLAGS)]
    pub(super) user: Option<String>,
    /// File that holds the password, or - for standard input.
    #[arg(long, value_name = "FILE", conflicts_with_all = WORKLOAD_FLAGS)]
    pub(super) password_file: Option<String>,
    /// The authenticator code or a recovery code; each works once.
    #[arg(long, value_name = "CODE", conflicts_with_all = WORKLOAD_FLAGS)]
    pub(super) code: Option<String>,
    /// Mount path of the OIDC or LDAP login (default: the one that the server lists, else oidc or ldap).
    #[arg(long, value_name = "PATH", conflicts_with_all = WORKLOAD_FLAGS)]
    mount: Option<String>,
    /// The OIDC role (default: the mount's default role).
    #[arg(long, value_name = "NAME", conflicts_with_all = WORKLOAD_FLAGS)]
    role: Option<String>,
    /// Print the identity provider's address instead of opening it, and accept the final address on standard input.
    #[arg(long, conflicts_with_all = WORKLOAD_FLAGS)]
    pub(super) no_browser: bool,
    /// Port on localhost that the identity provider redirects to; 0 selects a free one (default: 8250).
    #[arg(long, value_name = "PORT", conflicts_with_all = WORKLOAD_FLAGS)]
    callback_port: Option<u16>,
}

impl Options {
    /// Single sign-on with the default role of this mount.
    pub(super) fn oidc(mount: &str, no_browser: bool, callback_port: Option<u16>) -> Options {
        Options { method: Some(Kind::Oidc), mount: Some(mount.to_owned()), no_browser, callback_port, ..Options::default() }
    }

    /// Returns the method that the flags select, with defaults from the `last` login, or `None` if neither implies one.
    /// `--method` ignores the last login.
    pub(super) fn method(&self, last: Option<Method>) -> Result<Option<Method>, Failure> {
        let last = last.filter(|_| self.method.is_none());
        let Some(kind) = self.method.or_else(|| self.implied_kind(last.as_ref())) else { return Ok(None) };
        self.check_flags(kind)?;
        let mount = self.mount.as_deref().map(|mount| mount.trim_matches('/').to_owned());
        let is_same = |last_mount: &String| mount.as_ref().is_none_or(|mount| mount == last_mount);
        let user = self.user.clone();
        let role = self.role.clone();
        let port = self.callback_port;
        Ok(Some(match (kind, last) {
            (Kind::Oidc, Some(Method::Oidc { mount, role: last_role, callback_port })) if is_same(&mount) => {
                Method::Oidc { mount, role: role.unwrap_or(last_role), callback_port: port.unwrap_or(callback_port) }
            }
            (Kind::Oidc, _) => Method::Oidc {
                mount: mount.unwrap_or_default(),
                role: role.unwrap_or_default(),
                callback_port: port.unwrap_or(PORT_DEFAULT),
            },
            (Kind::Ldap, Some(Method::Ldap { mount, user: last_user })) if is_same(&mount) => {
                Method::Ldap { mount, user: user.or(last_user) }
            }
            (Kind::Ldap, _) => Method::Ldap { mount: mount.unwrap_or_default(), user },
            (Kind::Password, Some(Method::Password { user: last_user })) => Method::Password { user: user.or(last_user) },
            (Kind::Password, _) => Method::Password { user },
        }))
    }

    fn implied_kind(&self, last: Option<&Method>) -> Option<Kind> {
        let has_credentials = self.password_file.is_some() || self.code.is_some();
        let with_password = if self.mount.is_some() { Kind::Ldap } else { Kind::Password };
        match last {
            _ if self.user.is_some() => Some(with_password),
            _ if self.role.is_some() || self.no_browser || self.callback_port.is_some() => Some(Kind::Oidc),
            Some(Method::Ldap { .. }) => Some(Kind::Ldap),
            _ if has_credentials => Some(with_password),
            _ if self.mount.is_some() => Some(Kind::Oidc),
            Some(Method::Oidc { .. }) => Some(Kind::Oidc),
            Some(Method::Password { .. }) => Some(Kind::Password),
            None => None,
        }
    }

    /// Refuses a flag that this kind of login would ignore.
    fn check_flags(&self, kind: Kind) -> Result<(), Failure> {
        let flags: [(bool, &str, &[Kind]); 7] = [
            (self.user.is_some(), "a user name", &[Kind::Ldap, Kind::Password]),
            (self.password_file.is_some(), "--password-file", &[Kind::Ldap, Kind::Password]),
            (self.code.is_some(), "--code", &[Kind::Password]),
            (self.mount.is_some(), "--mount", &[Kind::Oidc, Kind::Ldap]),
            (self.role.is_some(), "--role", &[Kind::Oidc]),
            (self.no_browser, "--no-browser", &[Kind::Oidc]),
            (self.callback_port.is_some(), "--callback-port", &[Kind::Oidc]),
        ];
        let Some((_, flag, _)) = flags.iter().find(|(is_given, _, kinds)| *is_given && !kinds.contains(&kind)) else {
            return Ok(());
        };
        let login = match kind {
            Kind::Oidc => "an OIDC login",
            Kind::Ldap => "an LDAP login",
            Kind::Password => "a password login",
        };
        Err(Failure::usage("cannot log in", format!("{flag} has no effect on {login}"), "omit it, or choose another --method"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn oidc(mount: &str, role: &str, callback_port: u16) -> Option<Method> {
        Some(Method::Oidc { mount: mount.into(), role: role.into(), callback_port })
    }

    #[test]
    fn flags_complete_the_last_login_and_a_method_or_another_mount_replaces_it() {
        let after_sso = |options: Options| options.method(oidc("corp", "admin", 9000)).unwrap();
        assert_eq!(after_sso(Options::default()), oidc("corp", "admin", 9000));
        assert_eq!(after_sso(Options { role: Some("dev".into()), ..Options::default() }), oidc("corp", "dev", 9000));
        assert_eq!(after_sso(Options { mount: Some("other/".into()), ..Options::default() }), oidc("other", "", 8250));
        assert_eq!(after_sso(Options { method: Some(Kind::Oidc), ..Options::default() }), oidc("", "", 8250));
        assert_eq!(Options::default().method(None).unwrap(), None);
    }

    #[test]
    fn a_user_name_alone_is_a_password_login_whatever_the_last_one_was() {
        let ldap = Some(Method::Ldap { mount: "ldap".into(), user: Some("ana".into()) });
        let named = Options { user: Some("bob".into()), ..Options::default() };
        assert_eq!(named.method(ldap.clone()).unwrap(), Some(Method::Password { user: Some("bob".into()) }));
        assert_eq!(Options { password_file: Some("-".into()), ..Options::default() }.method(ldap.clone()).unwrap(), ldap);
    }
}
