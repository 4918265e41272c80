//! Ways to log in to MySQL and MariaDB, and what stands for a password in them.

use curve25519_dalek::EdwardsPoint;
use data_encoding::{BASE64_NOPAD, HEXUPPER};
use sha1::Sha1;
use sha2::{Digest as _, Sha512};

use super::quoting::{cut, parts, text};

/// Ways by a password, for which each server has a plugin.
const NATIVE: &str = "mysql_native_password";
const ED25519: &str = "ed25519";
/// The driver cannot log in with this one, so a new password could not be verified.
pub(super) const PARSEC: &str = "parsec";
const BY_PASSWORD: [&str; 5] = [NATIVE, ED25519, "caching_sha2_password", "sha256_password", PARSEC];

/// One way of an account to log in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Way {
    plugin: String,
    /// What the server compares with, quoted as it showed it.
    proof: Option<String>,
}

/// How a password is written in a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Written {
    /// As its hash.
    Hashed,
    /// As it is, because the server wants to judge it.
    Plain,
}

impl Way {
    /// The way that each client of MariaDB knows.
    pub(super) fn native() -> Way {
        Way { plugin: NATIVE.to_owned(), proof: None }
    }

    /// The server's own choice.
    pub(super) fn usual() -> Way {
        Way { plugin: String::new(), proof: None }
    }

    /// Reads what follows `IDENTIFIED` in `SHOW CREATE USER`.
    pub(super) fn read(identified: &str) -> Vec<Way> {
        if let Some(proof) = identified.strip_prefix("BY PASSWORD ") {
            return vec![Way { plugin: NATIVE.to_owned(), proof: Some(proof.trim().to_owned()) }];
        }
        let Some(ways) = identified.strip_prefix("VIA ").or_else(|| identified.strip_prefix("WITH ")) else {
            return vec![Way::native()];
        };
        let read = parts(ways, " OR ").into_iter().map(|way| {
            let (plugin, proof) = cut(way, " USING ").or_else(|| cut(way, " AS ")).unwrap_or((way, ""));
            let proof = Some(proof.trim().to_owned()).filter(|proof| !proof.is_empty());
            Way { plugin: plugin.trim().trim_matches(['\'', '`']).to_owned(), proof }
        });
        read.collect()
    }

    /// Whether the account has a password of this kind.
    pub(super) fn is_set(&self) -> bool {
        self.is_by_password() && self.proof.is_some()
    }

    pub(super) fn is_parsec(&self) -> bool {
        self.plugin == PARSEC
    }

    pub(super) fn is_by_password(&self) -> bool {
        self.plugin.is_empty() || BY_PASSWORD.contains(&self.plugin.as_str())
    }

    /// This way for MariaDB, with a new password where it is one by password.
    fn mariadb(&self, password: &str, written: Written) -> String {
        let plugin = &self.plugin;
        if !self.is_by_password() {
            return self.proof.as_ref().map_or_else(|| plugin.clone(), |proof| format!("{plugin} USING {proof}"));
        }
        let hash = match plugin.as_str() {
            NATIVE if written == Written::Hashed => text(&native_hash(password)),
            ED25519 if written == Written::Hashed => text(&ed25519_key(password)),
            _ => format!("PASSWORD({})", text(password)),
        };
        format!("{plugin} USING {hash}")
    }
}

/// `IDENTIFIED …` with a new password.
pub(super) fn identified(ways: &[Way], password: &str, is_mariadb: bool, written: Written) -> String {
    if is_mariadb {
        let ways: Vec<String> = ways.iter().map(|way| way.mariadb(password, written)).collect();
        return format!("IDENTIFIED VIA {}", ways.join(" OR "));
    }
    let plugin = ways.iter().map(|way| way.plugin.as_str()).find(|plugin| !plugin.is_empty());
    let with = plugin.map(|plugin| format!("WITH {} ", text(plugin))).unwrap_or_default();
    format!("IDENTIFIED {with}BY {}", text(password))
}

/// What `mysql_native_password` compares with.
pub(super) fn native_hash(password: &str) -> String {
    format!("*{}", HEXUPPER.encode(&Sha1::digest(Sha1::digest(password))))
}

/// What MariaDB's `ed25519` compares with: the public key whose private key is the password's hash.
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
        let ways = Way::read("VIA ed25519 USING 'old' OR unix_socket");
        let changed = identified(&ways, "secret", true, Written::Hashed);
        assert_eq!(changed, "IDENTIFIED VIA ed25519 USING 'ZIgUREUg5PVgQ6LskhXmO+eZLS0nC8be6HPjYWR4YJY' OR unix_socket");
        assert!(!Way::read("VIA unix_socket").iter().any(Way::is_by_password));
        assert!(Way::read("").iter().all(Way::is_by_password));
    }

    #[test]
    fn mysql_keeps_the_plugin_and_gets_the_password_which_it_hides_by_itself() {
        let ways = Way::read("WITH 'caching_sha2_password' AS '$A$005$\\'x'");
        assert_eq!(identified(&ways, "it's", false, Written::Hashed), "IDENTIFIED WITH 'caching_sha2_password' BY 'it''s'");
        assert_eq!(identified(&[Way::usual()], "p", false, Written::Hashed), "IDENTIFIED BY 'p'");
    }
}
