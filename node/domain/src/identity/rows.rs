//! What the state knows of identities, row by row.

use super::{Grants, NameGlob};
use crate::ids::{Accessor, BadName, ClockTime, EnvironmentName, IdentityName, PrincipalName, Stamp, TokenHash};
use crate::limits;
use bytes::Bytes;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A person who logs in with a password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// The name, which is also the principal of its tokens.
    pub name: IdentityName,
    /// How the password is checked; `None` in a journal leaf.
    pub password: Option<PasswordHash>,
    /// Changes with what proves the user, and never comes back, not for another of the name: what a door verified counts only while this stands still.
    pub credential: u64,
    /// What a login gives.
    pub grants: Grants,
    /// The second factor in use.
    pub totp: Option<Totp>,
    /// The second factor that waits for its first code.
    pub totp_pending: Option<Totp>,
    /// Whether a login without a second factor is refused.
    pub requires_totp: bool,
    /// Whether every login is refused.
    pub disabled: bool,
    /// Wrong passwords and codes.
    pub failures: Failures,
    /// When it was made.
    pub created: Stamp,
    /// Who made it.
    pub created_by: PrincipalName,
}

/// A password as the state keeps it: Argon2id, computed at the door.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordHash {
    /// Random, one for each password.
    pub salt: [u8; 16],
    /// What the password gives.
    pub hash: [u8; 32],
    /// Cost: memory, in KiB.
    pub memory_kib: u32,
    /// Cost: passes over it.
    pub passes: u32,
    /// Cost: lanes.
    pub lanes: u32,
}

impl PasswordHash {
    /// What the journal keeps of it.
    #[must_use]
    pub fn digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.salt);
        hasher.update(&self.hash);
        *hasher.finalize().as_bytes()
    }
}

/// A second factor: a TOTP secret (RFC 6238, SHA-1, six digits, 30 seconds) and codes for the day it is lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totp {
    /// The secret, sealed; empty in a journal leaf.
    pub sealed: Bytes,
    /// BLAKE3 of the sealed secret: which one a door checked a code against.
    pub digest: [u8; 32],
    /// The last step whose code was accepted, 0 before the first: no code is accepted twice, nor any before it.
    pub last_step: u64,
    /// Keyed hashes of the recovery codes that are left.
    pub recovery: Vec<[u8; 32]>,
}

/// Five minutes. After a smaller correction of the clocks, a user waits for a later code.
const TOTP_STEPS_AHEAD_MAX: u64 = 10;

impl Totp {
    /// A second factor that was never used.
    #[must_use]
    pub fn new(sealed: Bytes, recovery: Vec<[u8; 32]>) -> Totp {
        let digest = *blake3::hash(&sealed).as_bytes();
        Totp { sealed, digest, last_step: 0, recovery }
    }

    /// The one of the steps that a code fits which counts at `now`: in the window, and later than every step before it.
    #[must_use]
    pub fn valid_step(&self, steps: &[u64], now: ClockTime) -> Option<u64> {
        let current = now.0 / limits::TOTP_STEP_US;
        // A step that was accepted while the clocks were far ahead must not lock the user out until then.
        let last_step = if self.last_step > current + TOTP_STEPS_AHEAD_MAX { 0 } else { self.last_step };
        let is_valid = |step: &&u64| step.abs_diff(current) <= limits::TOTP_WINDOW && **step > last_step;
        steps.iter().find(is_valid).copied()
    }
}

/// Wrong passwords and codes of one user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failures {
    /// When. Invariant: fewer than lock the user, ascending.
    pub recent: Vec<Stamp>,
    /// No login before this.
    pub locked_until: Option<Stamp>,
}

impl Failures {
    /// Whether logins are refused at `now`.
    #[must_use]
    pub fn is_locked_at(&self, now: Stamp) -> bool {
        self.locked_until.is_some_and(|until| now < until)
    }

    /// One more at `now`; the one that is too many locks, and the count starts anew.
    pub(crate) fn add(&mut self, now: Stamp, lockout_ms: u64) {
        self.recent.retain(|then| now.0 - then.0 <= limits::LOGIN_FAILURES_WINDOW_US);
        self.recent.push(now);
        if self.recent.len() >= limits::LOGIN_FAILURES_MAX {
            *self = Failures { recent: Vec::new(), locked_until: Some(now.plus_ms(lockout_ms)) };
        }
    }
}

/// A program that logs in with its role id and a secret id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    /// The name; `machine/<name>` is the principal of its tokens.
    pub name: IdentityName,
    /// What it says who it is with; no secret.
    pub role_id: [u8; 16],
    /// What a login gives.
    pub grants: Grants,
    /// How long a new secret id counts; 0 for ever.
    pub secret_ttl_ms: u64,
    /// How many logins a new secret id is good for; 0 for any number.
    pub secret_uses: u32,
    /// When it was made.
    pub created: Stamp,
    /// Who made it.
    pub created_by: PrincipalName,
}

/// What a machine proves itself with. Only a keyed hash of the text is kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretId {
    /// Whose.
    pub machine: IdentityName,
    /// Keyed hash of the text.
    pub hash: TokenHash,
    /// Public id.
    pub accessor: Accessor,
    /// When it ends.
    pub expires: Option<Stamp>,
    /// Logins left, where they are counted.
    pub uses_left: Option<u32>,
    /// When it was made.
    pub created: Stamp,
    /// Who made it.
    pub created_by: PrincipalName,
}

/// What a secret id says beyond its end and its uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretIdOptions {
    /// Keyed hash of its text.
    pub hash: TokenHash,
    /// Networks from where it logs in, and from where the tokens count that come of it. Empty: as the machine says.
    pub networks: Vec<IpNet>,
    /// Free texts, for whoever issued it. Nothing secret.
    pub metadata: BTreeMap<String, String>,
}

impl SecretIdOptions {
    /// Whether there is nothing in it.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.networks.is_empty() && self.metadata.is_empty()
    }
}

/// Something wrapped for hand-over: whoever has the wrapping token opens it, once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wrapped {
    /// Keyed hash of the wrapping token's text.
    pub hash: TokenHash,
    /// Public id.
    pub accessor: Accessor,
    /// The contents, sealed; empty in a journal leaf, and once they were handed over.
    pub payload: Bytes,
    /// BLAKE3 of the sealed contents.
    pub digest: [u8; 32],
    /// What is in it: `token of ana`, `secret id of machine ci`. Whoever unwraps compares it with what he expects.
    pub about: String,
    /// When it was handed over.
    pub unwrapped: Option<Stamp>,
    /// When it ends.
    pub expires: Stamp,
    /// When it was made.
    pub created: Stamp,
    /// Who made it.
    pub created_by: PrincipalName,
}

/// Which version of which secret a wrapping holds: it opens only while that can be read. Where it is [`NO_SECRET`](WrappedOf::NO_SECRET),
/// something else of the environment is in it, and it opens unless that is sealed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrapSource {
    /// Keyed hash of the wrapping token's text.
    pub hash: TokenHash,
    /// Where the secret stands.
    pub environment: EnvironmentName,
    /// Which secret, wherever it was moved to since.
    pub secret: crate::ids::SecretId,
    /// Which version of it.
    pub version: u64,
}

impl WrapSource {
    /// No secret has this id.
    pub const NO_SECRET: crate::ids::SecretId = crate::ids::SecretId(0);
}

/// Which client certificates log in, and what that gives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertRole {
    /// The name; `cert/<name>/…` are the principals of its tokens.
    pub name: IdentityName,
    /// A certificate fits when one of its subject alternative names fits one of these.
    pub names: Vec<NameGlob>,
    /// A certificate fits when its common name is one of these.
    pub common_names: Vec<String>,
    /// What a login gives.
    pub grants: Grants,
    /// When it last changed.
    pub updated: Stamp,
}

/// Whose signed tokens (JWT) log in, and what that gives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issuer {
    /// The name; `jwt/<name>/…` are the principals of its tokens.
    pub name: IdentityName,
    /// What `iss` must be, unless the issuer [is not named](Issuer::is_named).
    pub url: String,
    /// What `aud` must hold, unless the issuer [has no audience](Issuer::has_audience).
    pub audience: String,
    /// Where the keys are.
    pub keys: IssuerKeys,
    /// Claims that must have exactly these values.
    pub bound_claims: BTreeMap<String, String>,
    /// What a login gives.
    pub grants: Grants,
    /// The record that changed it last: what a door verified counts only while this stands still.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
}

/// The claim in which an issuer's tokens list the user's groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupsClaim {
    /// The name of the issuer.
    pub issuer: IdentityName,
    /// The name of the claim, or a JSON pointer to it.
    pub claim: String,
}

/// Where the keys of an issuer are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IssuerKeys {
    /// A JSON Web Key Set.
    Inline(String),
    /// An address of one, which each node fetches for itself.
    Url(String),
}

/// The principal of a user's tokens.
///
/// # Panics
/// Never: every name of an identity is one of a principal.
#[must_use]
pub fn user_principal(name: &IdentityName) -> PrincipalName {
    PrincipalName::parse(name.as_str()).expect("names of identities are shorter and of fewer characters than principals")
}

/// The principal of a machine's tokens.
///
/// # Panics
/// Never: names of identities are short enough for what stands before them.
#[must_use]
pub fn machine_principal(name: &IdentityName) -> PrincipalName {
    PrincipalName::parse(&format!("machine/{name}")).expect("names of identities leave room for what stands before them")
}

/// The principal of who logs in by a certificate that shows `shown`.
///
/// # Errors
/// Never in practice: whatever is shown is cut and spelt so that it fits.
pub fn certificate_principal(role: &IdentityName, name: &str) -> Result<PrincipalName, BadName> {
    PrincipalName::parse(&encode_principal(&format!("cert/{role}/"), name))
}

/// The principal of who logs in by a token of `issuer` for `subject`.
///
/// # Errors
/// Never in practice: whatever is shown is cut and spelt so that it fits.
pub fn jwt_principal(issuer: &IdentityName, subject: &str) -> Result<PrincipalName, BadName> {
    PrincipalName::parse(&encode_principal(&format!("jwt/{issuer}/"), subject))
}

/// The principal of an alias at Vault's mount for tokens. A token that is made for the alias belongs to its entity. Nobody logs in as this
/// principal.
///
/// # Errors
/// Never in practice: whatever is named is cut and spelt so that it fits.
pub fn token_principal(alias: &str) -> Result<PrincipalName, BadName> {
    PrincipalName::parse(&encode_principal("token/", alias))
}

/// All who log in by a certificate role.
pub(crate) fn certificate_principals(role: &IdentityName) -> Option<PrincipalName> {
    PrincipalName::parse(&format!("cert/{role}/")).ok()
}

/// All who log in by tokens of an issuer.
pub(crate) fn jwt_principals(issuer: &IdentityName) -> Option<PrincipalName> {
    PrincipalName::parse(&format!("jwt/{issuer}/")).ok()
}

/// `name` behind `prefix`, as a principal may be spelt. Where that loses anything, a hash of the whole name keeps two from becoming one; so it
/// does where a name ends as if it had one already, or somebody would choose the name that another's is cut to, and belong to his entity.
///
/// The hash has 48 bits, and names of the first release are spelt so: the journal is asked by them, and who made or approved what is held
/// against them. What that allows somebody who chooses his name stands in `ops/docs/audit/threat-model.md`.
fn encode_principal(prefix: &str, name: &str) -> String {
    let legal = |letter: char| letter.is_ascii_alphanumeric() || "-_.@:/".contains(letter);
    let bytes_max = limits::NAME_BYTES_MAX - prefix.len();
    if name.chars().all(legal) && name.len() <= bytes_max && !name.is_empty() && !has_hash_suffix(name) {
        return format!("{prefix}{name}");
    }
    let hash = blake3::hash(name.as_bytes()).to_hex();
    let sanitized: String =
        name.chars().map(|letter| if legal(letter) { letter } else { '-' }).take(bytes_max.saturating_sub(13)).collect();
    let hashed = format!("{sanitized}-{}", &hash[..12]);
    match sanitized.rsplit_once('-') {
        // With the hash behind it the name would look like a UUID. Such names are not cut, so somebody else could have just this one.
        Some((start, end)) if !has_hash_suffix(&hashed) => format!("{prefix}{start}.{end}-{}", &hash[..12]),
        _ => prefix.to_owned() + &hashed,
    }
}

/// Whether a name looks like one that was cut, so that somebody could choose it to be taken for another. A UUID ends in the same way, but is
/// accepted as it is.
fn has_hash_suffix(name: &str) -> bool {
    let is_hex = |text: &str, digits| text.len() == digits && text.bytes().all(|byte| b"0123456789abcdef".contains(&byte));
    let mut parts = name.rsplit('-');
    let ends_in_hash = parts.next().is_some_and(|last| is_hex(last, 12));
    let is_uuid = [4, 4, 4].into_iter().all(|digits| parts.next().is_some_and(|part| is_hex(part, digits)));
    ends_in_hash && !is_uuid
}
