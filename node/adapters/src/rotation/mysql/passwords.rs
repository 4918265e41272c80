//! Authentication methods and password hashes of MySQL and MariaDB.

use curve25519_dalek::EdwardsPoint;
use data_encoding::{BASE64_NOPAD, HEXUPPER};
use sha1::Sha1;
use sha2::{Digest as _, Sha512};

use super::quoting::{literal, split, split_once};

/// Password authentication plugins.
const NATIVE: &str = "mysql_native_password";
const ED25519: &str = "ed25519";
/// The driver cannot log in with this one, so a new password could not be verified.
pub(super) const PARSEC: &str = "parsec";
const PASSWORD_PLUGINS: [&str; 5] = [NATIVE, ED25519, "caching_sha2_password", "sha256_password", PARSEC];

/// One authentication method of an account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AuthMethod {
    plugin: String,
    /// The stored authentication string, quoted as the server printed it.
    auth_string: Option<String>,
}

/// How a password is written in a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PasswordForm {
    /// As its hash.
    Hashed,
    /// In plaintext, so that the server can validate it.
    Plain,
}

impl AuthMethod {
    /// `mysql_native_password`, which every MariaDB client supports.
    pub(super) fn native() -> AuthMethod {
        AuthMethod { plugin: NATIVE.to_owned(), auth_string: None }
    }

    /// The server's default plugin.
    pub(super) fn server_default() -> AuthMethod {
        AuthMethod { plugin: String::new(), auth_string: None }
    }

    /// Reads what follows `IDENTIFIED` in `SHOW CREATE USER`.
    pub(super) fn parse(identified: &str) -> Vec<AuthMethod> {
        if let Some(auth_string) = identified.strip_prefix("BY PASSWORD ") {
            return vec![AuthMethod { plugin: NATIVE.to_owned(), auth_string: Some(auth_string.trim().to_owned()) }];
        }
        let Some(methods) = identified.strip_prefix("VIA ").or_else(|| identified.strip_prefix("WITH ")) else {
            return vec![AuthMethod::native()];
        };
        let parsed = split(methods, " OR ").into_iter().map(|method| {
            let (plugin, auth_string) =
                split_once(method, " USING ").or_else(|| split_once(method, " AS ")).unwrap_or((method, ""));
            let auth_string = Some(auth_string.trim().to_owned()).filter(|auth_string| !auth_string.is_empty());
            AuthMethod { plugin: plugin.trim().trim_matches(['\'', '`']).to_owned(), auth_string }
        });
        parsed.collect()
    }

    /// Whether the account has a password of this kind.
    pub(super) fn is_set(&self) -> bool {
        self.uses_password() && self.auth_string.is_some()
    }

    pub(super) fn is_parsec(&self) -> bool {
        self.plugin == PARSEC
    }

    pub(super) fn uses_password(&self) -> bool {
        self.plugin.is_empty() || PASSWORD_PLUGINS.contains(&self.plugin.as_str())
    }

    /// Formats the method for MariaDB, with the new password if it uses one.
    fn to_mariadb_sql(&self, password: &str, form: PasswordForm) -> String {
        let plugin = &self.plugin;
        if !self.uses_password() {
            return self
                .auth_string
                .as_ref()
                .map_or_else(|| plugin.clone(), |auth_string| format!("{plugin} USING {auth_string}"));
        }
        let hash = match plugin.as_str() {
            NATIVE if form == PasswordForm::Hashed => literal(&native_hash(password)),
            ED25519 if form == PasswordForm::Hashed => literal(&ed25519_key(password)),
            _ => format!("PASSWORD({})", literal(password)),
        };
        format!("{plugin} USING {hash}")
    }
}

/// `IDENTIFIED …` with a new password.
pub(super) fn identified_sql(methods: &[AuthMethod], password: &str, is_mariadb: bool, form: PasswordForm) -> String {
    if is_mariadb {
        let methods: Vec<String> = methods.iter().map(|method| method.to_mariadb_sql(password, form)).collect();
        return format!("IDENTIFIED VIA {}", methods.join(" OR "));
    }
    let plugin = methods.iter().map(|method| method.plugin.as_str()).find(|plugin| !plugin.is_empty());
    let with = plugin.map(|plugin| format!("WITH {} ", literal(plugin))).unwrap_or_default();
    format!("IDENTIFIED {with}BY {}", literal(password))
}

/// Computes the `mysql_native_password` hash.
pub(super) fn native_hash(password: &str) -> String {
    format!("*{}", HEXUPPER.encode(&Sha1::digest(Sha1::digest(password))))
}

/// Computes the public key that MariaDB's `ed25519` plugin stores. The private key is derived from the password's hash.
fn ed25519_key(password: &str) -> String {
    let hash: [u8; 64] = Sha512::digest(password).into();
    let mut private = [0; 32];
    private.copy_from_slice(&hash[..32]);
    BASE64_NOPAD.encode(EdwardsPoint::mul_base_clamped(private).compress().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_those_that_the_server_makes() {
        // SELECT PASSWORD('x''y'), and what MariaDB 10.11 kept for ed25519 and 'secret'.
        assert_eq!(native_hash("x'y"), "*14C12EB4A9ED140666EDFEB32522E66C11EBC0AE");
        assert_eq!(ed25519_key("secret"), "ZIgUREUg5PVgQ6LskhXmO+eZLS0nC8be6HPjYWR4YJY");
    }

    #[test]
    fn only_what_is_by_password_changes() {
        let ways = AuthMethod::parse("VIA ed25519 USING 'old' OR unix_socket");
        let changed = identified_sql(&ways, "secret", true, PasswordForm::Hashed);
        assert_eq!(changed, "IDENTIFIED VIA ed25519 USING 'ZIgUREUg5PVgQ6LskhXmO+eZLS0nC8be6HPjYWR4YJY' OR unix_socket");
        assert!(!AuthMethod::parse("VIA unix_socket").iter().any(AuthMethod::uses_password));
        assert!(AuthMethod::parse("").iter().all(AuthMethod::uses_password));
    }

    #[test]
    fn mysql_keeps_the_plugin_and_gets_the_password_which_it_hides_by_itself() {
        let ways = AuthMethod::parse("WITH 'caching_sha2_password' AS '$A$005$\\'x'");
        assert_eq!(
            identified_sql(&ways, "it's", false, PasswordForm::Hashed),
            "IDENTIFIED WITH 'caching_sha2_password' BY 'it''s'"
        );
        assert_eq!(identified_sql(&[AuthMethod::server_default()], "p", false, PasswordForm::Hashed), "IDENTIFIED BY 'p'");
    }
}
