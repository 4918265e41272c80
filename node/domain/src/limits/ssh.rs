//! Limits of SSH certificate authorities and one-time passwords.

use super::{DECISION_BYTES_MAX, PATH_BYTES_MAX};

/// Most SSH CAs in one environment.
pub const SSH_AUTHORITIES_MAX: usize = 1_000;
/// Most roles of one environment.
pub const SSH_ROLES_MAX: usize = 10_000;
/// Longest name of a CA or role, in bytes. It must fit in a path after the operation's prefix.
pub const SSH_NAME_BYTES_MAX: usize = 400;
/// Most bytes in all text fields of a role or certificate.
pub const SSH_TEXT_BYTES_MAX: usize = 32 << 10;
/// Most principals of a certificate: OpenSSH reads no more.
pub const SSH_PRINCIPALS_MAX: usize = 256;
/// Default TTL of a certificate, in milliseconds: 32 days.
pub const SSH_CERTIFICATE_MS_DEFAULT: u64 = 32 * 24 * 60 * 60 * 1000;
/// Longest TTL of a certificate, in milliseconds: ten years.
pub const SSH_CERTIFICATE_MS_MAX: u64 = 3653 * 24 * 60 * 60 * 1000;
/// Most one-time passwords, including recently used ones.
pub const SSH_PASSWORDS_MAX: usize = 10_000;
/// Most unused one-time passwords of one principal.
pub const OWN_SSH_PASSWORDS_MAX: usize = 1_000;
/// Default TTL of a one-time password, in milliseconds: one hour.
pub const SSH_PASSWORD_MS_DEFAULT: u64 = 60 * 60 * 1000;
/// Longest TTL of a one-time password, in milliseconds: one day.
pub const SSH_PASSWORD_MS_MAX: u64 = 24 * 60 * 60 * 1000;
/// How long a used password stays stored, in milliseconds, so that the receiving node can still build its response.
pub const SSH_PASSWORD_USED_MS: u64 = 60 * 1000;

const _: () = {
    assert!(SSH_NAME_BYTES_MAX + "ssh/config/".len() <= PATH_BYTES_MAX);
    assert!(OWN_SSH_PASSWORDS_MAX < SSH_PASSWORDS_MAX, "nobody uses up what is there for all");
    assert!(SSH_CERTIFICATE_MS_DEFAULT <= SSH_CERTIFICATE_MS_MAX && SSH_PASSWORD_MS_DEFAULT <= SSH_PASSWORD_MS_MAX);
    assert!(2 * SSH_TEXT_BYTES_MAX < DECISION_BYTES_MAX);
};
