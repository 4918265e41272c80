//! Bounds of authorities that sign keys for SSH, and of passwords that log in once.

use super::{DECISION_BYTES_MAX, PATH_BYTES_MAX};

/// Most authorities of one environment.
pub const SSH_AUTHORITIES_MAX: usize = 1_000;
/// Most roles of one environment.
pub const SSH_ROLES_MAX: usize = 10_000;
/// Longest name of an authority or a role, in bytes: what is asked stands before it in a path.
pub const SSH_NAME_BYTES_MAX: usize = 400;
/// Most texts of a role or a certificate, in bytes.
pub const SSH_TEXT_BYTES_MAX: usize = 32 << 10;
/// Most principals of a certificate: OpenSSH reads no more.
pub const SSH_PRINCIPALS_MAX: usize = 256;
/// How long a certificate counts where nobody says, in milliseconds: 32 days …
pub const SSH_CERTIFICATE_MS_DEFAULT: u64 = 32 * 24 * 60 * 60 * 1000;
/// … and at most: ten years.
pub const SSH_CERTIFICATE_MS_MAX: u64 = 3653 * 24 * 60 * 60 * 1000;
/// Most passwords that log in once, those included that somebody has just used.
pub const SSH_PASSWORDS_MAX: usize = 10_000;
/// Most of them that wait and that one principal asked for.
pub const OWN_SSH_PASSWORDS_MAX: usize = 1_000;
/// How long such a password waits where nobody says, in milliseconds: one hour …
pub const SSH_PASSWORD_MS_DEFAULT: u64 = 60 * 60 * 1000;
/// … and at most: one day.
pub const SSH_PASSWORD_MS_MAX: u64 = 24 * 60 * 60 * 1000;
/// How long it is remembered after somebody has used it, in milliseconds: the node that was asked says then for whom it counts.
pub const SSH_PASSWORD_USED_MS: u64 = 60 * 1000;

const _: () = {
    assert!(SSH_NAME_BYTES_MAX + "ssh/config/".len() <= PATH_BYTES_MAX);
    assert!(OWN_SSH_PASSWORDS_MAX < SSH_PASSWORDS_MAX, "nobody uses up what is there for all");
    assert!(SSH_CERTIFICATE_MS_DEFAULT <= SSH_CERTIFICATE_MS_MAX && SSH_PASSWORD_MS_DEFAULT <= SSH_PASSWORD_MS_MAX);
    assert!(2 * SSH_TEXT_BYTES_MAX < DECISION_BYTES_MAX);
};
