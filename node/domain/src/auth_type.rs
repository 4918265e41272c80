//! The types of auth mounts in the Vault-compatible API.

use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};

words! {
    /// The type of an auth mount. A mount's settings store it as its word.
    AuthType, "the type" {
        /// The token store.
        Token "token",
        /// Machines with a role id and a secret id.
        AppRole "approle",
        /// Users with a password.
        Userpass "userpass",
        /// JWTs of a trusted issuer.
        Jwt "jwt",
        /// Kubernetes service accounts.
        Kubernetes "kubernetes",
        /// Client certificates.
        Cert "cert",
        /// An alias of `jwt`. It has no built-in mount.
        Oidc "oidc",
        /// LDAP. It has no built-in mount, because the server must be configured first.
        Ldap "ldap",
        /// IAM roles and users of AWS.
        Aws "aws",
    }
}
