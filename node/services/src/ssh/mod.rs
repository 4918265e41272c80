//! Keys and certificates in the forms of OpenSSH: <https://www.openssh.com/specs.html>, PROTOCOL.certkeys.

mod certificate;
mod keys;

pub use certificate::{Issuance, certify};
pub use keys::authority_line;
pub use keys::{PublicKey, generate_pair};
