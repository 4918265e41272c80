//! Codes of a second factor: TOTP (RFC 6238: SHA-1, six digits, 30 seconds, as authenticators have it), and recovery codes.

use bytes::Bytes;
use node_core::engine::Barrier;
use node_core::engine::barrier::BarrierError;
use node_domain::identity::SecondFactor;
use node_domain::ids::{ClockTime, IdentityName};
use node_domain::limits;
use storage_crypto::entropy::{Entropy, random};
use totp_rs::{Builder, Totp};
use zeroize::Zeroizing;

/// What entries in authenticators are called, before the cluster's name.
const ISSUER: &str = "Holdfast";
/// Digits of the cluster's id in that name: an authenticator may put one cluster's entry in place of another's that is called the same.
const CLUSTER_DIGITS: usize = 8;
const PURPOSE: &str = "totp";
const DIGITS: usize = 6;
const STEP_SECONDS: u64 = limits::TOTP_STEP_US / 1_000_000;
/// The door looks this many steps around its own clock, so that it may be an hour off: which step counts the leader's stamp decides.
const WINDOW_STEPS: u64 = 125;
/// Letters that are not mistaken for each other.
const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
const RECOVERY_LETTERS: usize = 16;

/// A new second factor.
pub(crate) struct NewFactor {
    pub(crate) sealed: Bytes,
    pub(crate) uri: Zeroizing<String>,
    pub(crate) recovery: Vec<Zeroizing<String>>,
}

/// Draws a secret and recovery codes for a user.
pub(crate) fn generate(barrier: &Barrier, name: &IdentityName) -> Result<NewFactor, String> {
    let secret = Zeroizing::new(random::<20>(barrier.entropy()));
    let cluster = storage_crypto::hex::encode(&barrier.cluster());
    let issuer = format!("{ISSUER} {}", &cluster[..CLUSTER_DIGITS]);
    let uri = totp(&*secret, name.as_str(), &issuer)?.to_url().map_err(|error| error.to_string())?;
    let recovery = recovery_codes(barrier);
    let sealed = barrier.seal_system(&encryption_context(name), &*secret).map_err(|error| error.to_string())?.into();
    Ok(NewFactor { sealed, uri: Zeroizing::new(uri), recovery })
}

/// Whose it is: it opens as nobody else's.
fn encryption_context(name: &IdentityName) -> String {
    format!("{PURPOSE}/{name}")
}

fn totp(secret: &[u8], name: &str, issuer: &str) -> Result<Totp, String> {
    let builder = Builder::new().with_secret(secret).with_skew(0).with_account_name(name).with_issuer(Some(issuer));
    builder.build().map_err(|error| error.to_string())
}

pub(crate) fn recovery_codes(barrier: &Barrier) -> Vec<Zeroizing<String>> {
    (0..limits::RECOVERY_CODES).map(|_| recovery_code(barrier.entropy())).collect()
}

fn recovery_code(entropy: &dyn Entropy) -> Zeroizing<String> {
    let bytes = Zeroizing::new(random::<RECOVERY_LETTERS>(entropy));
    // 32 letters: five bits of each byte, evenly.
    let letters = bytes.iter().map(|byte| char::from(LETTERS[usize::from(*byte % 32)]));
    Zeroizing::new(letters.enumerate().fold(String::with_capacity(20), |mut code, (index, letter)| {
        if index > 0 && index % 4 == 0 {
            code.push('-');
        }
        code.push(letter);
        code
    }))
}

/// The keyed hash by which the state knows a recovery code.
pub(crate) fn recovery_hash(barrier: &Barrier, code: &str) -> [u8; 32] {
    let letters: Zeroizing<String> =
        Zeroizing::new(code.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect());
    barrier.token_hash(&Zeroizing::new(format!("recovery {}", letters.as_str())))
}

/// What a code is: steps that it fits, or what may be a recovery code. `sealed` is the secret that the state has, if any.
pub(crate) fn second_factor(
    barrier: &Barrier,
    name: &IdentityName,
    sealed: Option<&Bytes>,
    code: &str,
    now: ClockTime,
) -> Result<SecondFactor, BarrierError> {
    let code = strip_whitespace(code);
    let is_code = code.len() == DIGITS && code.bytes().all(|byte| byte.is_ascii_digit());
    match sealed {
        _ if code.is_empty() => Ok(SecondFactor::None),
        _ if !is_code => Ok(SecondFactor::Recovery(recovery_hash(barrier, &code))),
        Some(sealed) => Ok(SecondFactor::Code(matching_steps(barrier, name, sealed, &code, now)?)),
        None => Ok(SecondFactor::Code(Vec::new())),
    }
}

/// Authenticators show `123 456`, and people type the space, too.
fn strip_whitespace(code: &str) -> Zeroizing<String> {
    Zeroizing::new(code.split_whitespace().collect())
}

/// The steps around now that a code fits.
pub(crate) fn matching_steps(
    barrier: &Barrier,
    name: &IdentityName,
    sealed: &Bytes,
    code: &str,
    now: ClockTime,
) -> Result<Vec<u64>, BarrierError> {
    let secret = barrier.open_system(&encryption_context(name), sealed)?;
    // A secret that was sealed here has the length that it takes.
    let Ok(totp) = totp(secret.expose(), name.as_str(), ISSUER) else { return Ok(Vec::new()) };
    let current = now.0 / limits::TOTP_STEP_US;
    let window = current.saturating_sub(WINDOW_STEPS)..=current + WINDOW_STEPS;
    let code = strip_whitespace(code);
    let is_match = |step: &u64| totp.check(code.as_str(), step * STEP_SECONDS).is_some();
    Ok(window.filter(is_match).take(limits::TOTP_MATCHING_STEPS_MAX).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::testing::fixture_for;
    use std::sync::Arc;

    fn sealing() -> Arc<Barrier> {
        fixture_for([1; 16]).barrier
    }

    #[test]
    fn a_code_fits_its_own_step_even_where_the_doors_clock_is_an_hour_off() {
        let (sealing, ana) = (sealing(), IdentityName::parse("ana").unwrap());
        let new = generate(&sealing, &ana).unwrap();
        let theirs = Totp::from_url(new.uri.as_str()).unwrap();
        let now = 1_790_000_000_u64;
        let code = theirs.generate(now).to_string();
        let step = now / STEP_SECONDS;
        for offset in [-3600_i64, 0, 3600] {
            let clock = ClockTime((now as i64 + offset) as u64 * 1_000_000);
            let steps = matching_steps(&sealing, &ana, &new.sealed, &code, clock).unwrap();
            assert!(steps.contains(&step), "{offset}");
        }
        let spaced = format!("{} {}", &code[..3], &code[3..]);
        let shown = second_factor(&sealing, &ana, Some(&new.sealed), &spaced, ClockTime(now * 1_000_000)).unwrap();
        assert!(matches!(shown, SecondFactor::Code(steps) if steps.contains(&step)), "as an authenticator shows it");
        let bob = IdentityName::parse("bob").unwrap();
        assert!(matching_steps(&sealing, &bob, &new.sealed, &code, ClockTime(now * 1_000_000)).is_err(), "moved to another user");
    }

    #[test]
    fn an_authenticator_tells_clusters_apart() {
        let ana = IdentityName::parse("ana").unwrap();
        let called = |cluster| {
            let sealing = fixture_for([cluster; 16]).barrier;
            let uri = generate(&sealing, &ana).unwrap().uri;
            (
                Totp::from_url(uri.as_str()).unwrap().issuer().map(str::to_owned),
                uri.contains("otpauth://totp/Holdfast%2001010101:ana"),
            )
        };
        assert_eq!(called(1), (Some("Holdfast 01010101".to_owned()), true));
        assert_ne!(called(1).0, called(2).0);
    }

    #[test]
    fn recovery_codes_differ_and_are_forgiving_about_their_spelling() {
        let sealing = sealing();
        let new = generate(&sealing, &IdentityName::parse("ana").unwrap()).unwrap();
        let codes: std::collections::HashSet<_> = new.recovery.iter().map(|code| code.to_string()).collect();
        assert_eq!(codes.len(), limits::RECOVERY_CODES);
        let code = new.recovery[0].as_str();
        assert_eq!(code.len(), 19);
        assert_eq!(recovery_hash(&sealing, code), recovery_hash(&sealing, &code.to_uppercase().replace('-', " ")));
        assert_ne!(recovery_hash(&sealing, code), recovery_hash(&sealing, new.recovery[1].as_str()));
    }
}
