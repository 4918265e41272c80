//! Tokens: who is calling. Only a keyed hash of the text is kept.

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
    /// Who stands in the journal.
    pub principal: PrincipalName,
    /// What it may, by name: a changed policy counts at once.
    pub policies: Vec<PolicyName>,
    /// What it may besides, by role: a changed role counts at once.
    pub roles: Vec<RoleName>,
    /// When it was made: the stamp of its record.
    pub created: Stamp,
    /// Who made it.
    pub created_by: PrincipalName,
    /// How its holder proved who it is.
    pub login: Login,
    /// Whether a second factor was shown.
    pub mfa: bool,
    /// When it ends, by the stamps of the log alone.
    pub expires: Option<Stamp>,
    /// Terms that most tokens do not have.
    pub terms: TokenLimits,
}

/// How the holder of a token proved who it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Login {
    /// The token was made by the holder of another.
    #[default]
    Token,
    /// It came with the founding of the cluster.
    Founding,
    /// A user's password, and a second factor where `mfa` says so.
    Password,
    /// A machine's role and secret id.
    Machine,
    /// A TLS client certificate.
    Certificate,
    /// A signed token of another issuer.
    Jwt,
}

/// How long, how often, from where and for what a token counts, beyond its end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenLimits {
    /// How long one renewal lasts; 0 where it cannot be renewed.
    pub renewal_ms: u64,
    /// No renewal goes beyond this.
    pub expires_latest: Option<Stamp>,
    /// Requests left, where they are counted.
    pub uses_left: Option<u32>,
    /// Networks from where it counts; empty: any.
    pub networks: Vec<IpNet>,
    /// Environments in which it counts; empty: as its policies say.
    pub environments: Vec<EnvironmentName>,
    /// The token that made it, and that it ends with.
    pub parent: Option<Accessor>,
}

/// A token that somebody asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenSpec {
    /// Keyed hash of the text that the door drew.
    pub hash: TokenHash,
    /// The name that the journal shows for requests with it.
    pub principal: PrincipalName,
    /// Its policies.
    pub policies: Vec<PolicyName>,
    /// Its roles, which give more policies.
    pub roles: Vec<RoleName>,
    /// How long it is valid; 0 for ever.
    pub ttl_ms: u64,
    /// How long one renewal lasts; 0 where it cannot be renewed.
    pub renewal_ms: u64,
    /// How long it lasts however often it is renewed; 0 for ever.
    pub ttl_ms_max: u64,
    /// How many requests it is good for; 0 for any number.
    pub uses_max: u32,
    /// Networks from where it counts; empty: any.
    pub networks: Vec<IpNet>,
    /// Environments in which it counts; empty: as its policies say.
    pub environments: Vec<EnvironmentName>,
    /// Whether it outlives the token that makes it.
    pub orphan: bool,
}

impl Login {
    /// The word people use.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Login::Token => "token",
            Login::Founding => "founding",
            Login::Password => "password",
            Login::Machine => "machine",
            Login::Certificate => "certificate",
            Login::Jwt => "jwt",
        }
    }

    /// Whether its holder came without another token.
    #[must_use]
    pub fn is_auth_method(self) -> bool {
        !matches!(self, Login::Token | Login::Founding)
    }
}

impl Token {
    /// Whether it counts when it is shown from `address`. One that is bound to networks counts from nowhere that is not known.
    #[must_use]
    pub fn allows_address(&self, address: Option<IpAddr>) -> bool {
        is_within(&self.terms.networks, address)
    }

    /// Whether it counts when it is shown from `address` at `now`.
    #[must_use]
    pub fn is_usable(&self, address: Option<IpAddr>, now: Stamp) -> bool {
        self.is_valid_at(now) && self.allows_address(address)
    }

    /// About how many bytes of varying size it takes.
    pub(crate) fn varying_bytes(&self) -> usize {
        let names = self.policies.len() + self.roles.len() + self.terms.environments.len();
        names * (limits::NAME_BYTES_MAX + 2) + self.terms.networks.len() * 20
    }

    /// Whether it still counts at `now`.
    #[must_use]
    pub fn is_valid_at(&self, now: Stamp) -> bool {
        self.expires.is_none_or(|end| now < end)
    }
}

impl TokenSpec {
    /// A token without special terms.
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

/// Whether `address` lies in one of `networks`; where none are named, every address does.
#[must_use]
pub fn is_within(networks: &[IpNet], address: Option<IpAddr>) -> bool {
    networks.is_empty() || address.is_some_and(|address| networks.iter().any(|network| network.contains(&address)))
}

/// A token that nobody holds. Its accessor is that of no text.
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
