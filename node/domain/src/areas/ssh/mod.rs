//! The SSH engine: certificate authorities (CAs) for user and host keys, and one-time passwords (OTPs).
//!
//! A request names a role, which defines the principals and TTL of certificates, or the hosts on which an OTP is valid. A CA is
//! always named `ca`, and signs for the roles in its folder: `team/ca` for `team/web`.

mod authority;
mod certificate;
mod command;
mod event;
mod otp;
mod paths;
mod role;
mod state;

pub use authority::Authority;
pub use certificate::{Certificate, CertificateSpec, CertificateType, SignedKey};
pub use command::{PasswordSpec, SshCommand, SshSystemCommand};
pub use event::SshEvent;
pub use otp::OneTimePassword;
pub use paths::{PathKind, SshTarget, authority_for, matches_role};
pub use role::{CertificateSettings, KeySize, OptionRules, OtpSettings, SshRole, SshRoleKind};
pub use state::{Ssh, SshRow};
