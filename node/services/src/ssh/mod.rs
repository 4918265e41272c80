//! OpenSSH key and certificate formats: see `PROTOCOL.certkeys` at <https://www.openssh.com/specs.html>.

mod certificate;
mod keys;

pub use certificate::{Issuance, certify};
pub use keys::authority_line;
pub use keys::{PublicKey, generate_pair};
