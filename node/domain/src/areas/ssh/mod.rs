//! SSH: authorities that sign the keys of people and hosts, and passwords that log in once.
//!
//! A request names a role. The role says whose keys are signed and for how long, or on which hosts a password counts. An authority is
//! called `ca`, and signs for the roles that stand beside it: `team/ca` for `team/web`.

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
