//! Tokens, which identify callers. Only a keyed hash of a token's text is stored.

use crate::ids::{Accessor, EnvironmentName, PolicyName, PrincipalName, RoleName, Stamp, TokenHash};
use crate::limits;
use crate::rejection::Rejection;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// A live token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// Keyed hash of the text.
    pub hash: TokenHash,
    /// Public id.
    pub accessor: Accessor,
    /// The name that the journal records for its requests.
    pub principal: PrincipalName,
    /// Its policies, by name, so that a policy change applies at once.
    pub policies: Vec<PolicyName>,
    /// Its roles, which add policies. A role change applies at once.
    pub roles: Vec<RoleName>,
    /// When it was created: the stamp of its record.
    pub created: Stamp,
    /// Who created it.
    pub created_by: PrincipalName,
    /// How its holder authenticated.
    pub login: Login,
    /// Whether a second factor was verified.
    pub mfa: bool,
    /// When it expires, in log time.
    pub expires: Option<Stamp>,
    /// Its optional limits, and its parent.
    pub terms: TokenLimits,
}

/// The authentication method that produced a token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Login {
    /// Created with another token.
    #[default]
    Token,
    /// A root token, such as the one created when the cluster was initialized.
    Founding,
    /// A user's password, plus a second factor if `mfa` is set.
    Password,
    /// A machine's role and secret id.
    Machine,
    /// A TLS client certificate.
    Certificate,
    /// A JWT from an external issuer, or an LDAP login.
    Jwt,
    /// Like `Token`, for a read-only, names-only or use-only token.
    Scoped,
}

/// A token's limits other than its expiry: renewal, uses, networks, environments and parent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenLimits {
    /// How long one renewal lasts; 0 if it is not renewable.
    pub renewal_ms: u64,
    /// No renewal goes beyond this.
    pub expires_latest: Option<Stamp>,
    /// The remaining uses, if they are limited.
    pub uses_left: Option<u32>,
    /// The networks from which it is valid; empty for any.
    pub networks: Vec<IpNet>,
    /// The environments that it is bound to. If empty, only its policies restrict it.
    pub environments: Vec<EnvironmentName>,
    /// The token that created it. Revoking the parent revokes this one.
    pub parent: Option<Accessor>,
}

/// The parameters of a token to create.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenSpec {
    /// Keyed hash of the token text, which the API layer generated.
    pub hash: TokenHash,
    /// The name that the journal shows for requests with it.
    pub principal: PrincipalName,
    /// Its policies.
    pub policies: Vec<PolicyName>,
    /// Its roles, which give more policies.
    pub roles: Vec<RoleName>,
    /// Its TTL; 0 for no expiry.
    pub ttl_ms: u64,
    /// How long one renewal lasts; 0 if it is not renewable.
    pub renewal_ms: u64,
    /// Its maximum lifetime, including renewals; 0 for no limit.
    pub ttl_ms_max: u64,
    /// The maximum number of uses; 0 for no limit.
    pub uses_max: u32,
    /// The networks from which it is valid; empty for any.
    pub networks: Vec<IpNet>,
    /// The environments that it is bound to. If empty, only its policies restrict it.
    pub environments: Vec<EnvironmentName>,
    /// Whether it outlives the token that creates it.
    pub orphan: bool,
}

impl Login {
    /// The method's user-facing name.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Login::Token | Login::Scoped => "token",
            Login::Founding => "founding",
            Login::Password => "password",
            Login::Machine => "machine",
            Login::Certificate => "certificate",
            Login::Jwt => "jwt",
        }
    }

    /// Whether the token came from a login, which excludes `Token`, `Scoped` and `Founding`.
    #[must_use]
    pub fn is_auth_method(self) -> bool {
        !matches!(self, Login::Token | Login::Scoped | Login::Founding)
    }
}

impl Token {
    /// Whether it is a read-only, names-only or use-only token.
    #[must_use]
    pub fn is_scoped(&self) -> bool {
        self.login == Login::Scoped
    }

    /// Whether it may be used from `address`. A token that is bound to networks is rejected if the address is unknown.
    #[must_use]
    pub fn allows_address(&self, address: Option<IpAddr>) -> bool {
        is_within(&self.terms.networks, address)
    }

    /// Whether it is unexpired at `now` and may be used from `address`.
    #[must_use]
    pub fn is_usable(&self, address: Option<IpAddr>, now: Stamp) -> bool {
        self.is_valid_at(now) && self.allows_address(address)
    }

    /// The approximate size of its variable-length fields, in bytes.
    pub(crate) fn varying_bytes(&self) -> usize {
        let names = self.policies.len() + self.roles.len() + self.terms.environments.len();
        names * (limits::NAME_BYTES_MAX + 2) + self.terms.networks.len() * 20
    }

    /// Whether it is unexpired at `now`.
    #[must_use]
    pub fn is_valid_at(&self, now: Stamp) -> bool {
        self.expires.is_none_or(|end| now < end)
    }
}

impl TokenSpec {
    /// A token with only policies and a TTL.
    #[must_use]
    pub fn plain(hash: TokenHash, principal: PrincipalName, policies: Vec<PolicyName>, ttl_ms: u64) -> TokenSpec {
        TokenSpec {
            hash,
            principal,
            policies,
            roles: Vec::new(),
            ttl_ms,
            renewal_ms: 0,
            ttl_ms_max: 0,
            uses_max: 0,
            networks: Vec::new(),
            environments: Vec::new(),
            orphan: false,
        }
    }
}

/// Whether `address` is in one of `networks`. An empty list allows every address.
#[must_use]
pub fn is_within(networks: &[IpNet], address: Option<IpAddr>) -> bool {
    networks.is_empty() || address.is_some_and(|address| networks.iter().any(|network| network.contains(&address)))
}

/// Builds a placeholder token for policy evaluation. It matches no real token.
pub(crate) fn synthetic_token(policies: Vec<PolicyName>, roles: Vec<RoleName>, now: Stamp) -> Result<Token, Rejection> {
    Ok(Token {
        hash: [0; 32],
        accessor: Accessor([0; 12]),
        principal: PrincipalName::parse("somebody")?,
        policies,
        roles,
        created: now,
        created_by: PrincipalName::parse("somebody")?,
        login: Login::Token,
        mfa: false,
        expires: None,
        terms: TokenLimits::default(),
    })
}
