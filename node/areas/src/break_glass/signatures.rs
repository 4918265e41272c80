//! Signed approvals, in the format of `ssh-keygen -Y sign` (OpenSSH's `PROTOCOL.sshsig`).

use super::views::strings;
use jiff::Timestamp;
use node_domain::areas::break_glass::{AccessRequest, Signature};
use node_domain::ids::{ClusterId, PrincipalName};
use node_domain::limits;
use ssh_key::{Algorithm, LineEnding, PublicKey, SshSig};
use storage_crypto::hex;

/// Keeps a signature for another purpose, such as a Git commit, from being accepted as an approval.
pub(super) const NAMESPACE: &str = "approval@holdfast";
/// A hardware key's signature ends with one byte of flags and a counter of four bytes (OpenSSH's `PROTOCOL.u2f`).
const HARDWARE_TRAILER_BYTES: usize = 5;
const USER_PRESENT: u8 = 1;

/// Builds the text that `approver` signs. Released clients display it and auditors keep it, so any format change needs a new
/// version in the first line.
pub(super) fn text_to_sign(cluster: &ClusterId, request: &AccessRequest, approver: &PrincipalName) -> String {
    let profile = &request.profile;
    let yes_or_no = |is_allowed: bool| if is_allowed { "yes" } else { "no" };
    let deadline = i64::try_from(request.approval_deadline().as_ms() / 1000).ok().and_then(|at| Timestamp::from_second(at).ok());
    let lines = [
        "holdfast break-glass approval v1".to_owned(),
        format!("cluster: {}", hex::encode(cluster)),
        format!("epoch: {}", request.epoch),
        format!("request: {}", request.id),
        format!("nonce: {}", hex::encode(&request.nonce)),
        format!("kind: {}", request.kind.word()),
        format!("profile: {} version {}", profile.name, profile.version),
        format!("requester: {}", request.requester),
        format!("policies: {}", strings(&profile.policies).join(", ")),
        format!("permission changes: {}", yes_or_no(profile.allow_permission_changes)),
        format!("lasting credentials: {}", yes_or_no(profile.allow_lasting_credentials)),
        format!("duration: {} seconds", request.ttl_ms / 1000),
        format!("expires: {}", deadline.unwrap_or(Timestamp::MAX)),
        format!("terms: {}", hex::encode(&request.terms)),
        format!("reason: {}", request.reason),
        format!("approver: {approver}"),
        "decision: approve".to_owned(),
    ];
    lines.join("\n") + "\n"
}

/// A public key without its comment. The error continues the sentence "an SSH key of ana …" and never quotes the input.
pub(super) fn parse_key(line: &str) -> Result<String, &'static str> {
    if line.contains("PRIVATE KEY") {
        return Err("is a private key: give the file that ends in .pub");
    }
    let line = proto_text::strip_bom(line).trim();
    if line.lines().count() > 1 {
        return Err("has several lines: give each key by itself");
    }
    let unreadable = "is not a public key in the form `ssh-ed25519 AAAA…`";
    let words: Vec<&str> = line.split_whitespace().take(2).collect();
    let key = PublicKey::from_openssh(&words.join(" ")).map_err(|_| unreadable)?;
    if !is_supported(&key.algorithm()) {
        return Err("is not an Ed25519 key: create one with `ssh-keygen -t ed25519`");
    }
    key.to_openssh().map_err(|_| unreadable)
}

/// Verifies that the key inside the signature signed `text`. The caller checks who owns that key.
pub(super) fn verify(armored: &str, text: String) -> Result<Signature, String> {
    if armored.len() > limits::BREAK_GLASS_SIGNATURE_BYTES_MAX {
        return Err(format!(
            "the signature is longer than {} bytes: sign with an Ed25519 key",
            limits::BREAK_GLASS_SIGNATURE_BYTES_MAX
        ));
    }
    let unreadable = || {
        "the signature is not in the format of `ssh-keygen -Y sign`, which begins with -----BEGIN SSH SIGNATURE-----".to_owned()
    };
    let lines: Vec<&str> = proto_text::strip_bom(armored).trim().lines().map(str::trim).collect();
    let signature = SshSig::from_pem(lines.join("\n")).map_err(|_| unreadable())?;
    let key = PublicKey::new(signature.public_key().clone(), "");
    if !is_supported(&key.algorithm()) {
        return Err("the signature is not by an Ed25519 key: sign with a key that the profile lists for you".to_owned());
    }
    if signature.namespace() != NAMESPACE {
        return Err(format!("the signature has another namespace: sign with `ssh-keygen -Y sign -n {NAMESPACE}`"));
    }
    key.verify(NAMESPACE, text.as_bytes(), &signature).map_err(|_| {
        "the signature does not match this request's text for you: sign exactly that text, with its final line break".to_owned()
    })?;
    let flags = signature.signature_bytes().iter().rev().nth(HARDWARE_TRAILER_BYTES - 1);
    if key.algorithm() == Algorithm::SkEd25519 && flags.is_none_or(|flags| flags & USER_PRESENT == 0) {
        return Err("the hardware key signed without being touched: use a key that requires a touch".to_owned());
    }
    let armored = signature.to_pem(LineEnding::LF).map_err(|_| unreadable())?;
    Ok(Signature { armored, text, key: key.to_openssh().map_err(|_| unreadable())? })
}

fn is_supported(algorithm: &Algorithm) -> bool {
    matches!(algorithm, Algorithm::Ed25519 | Algorithm::SkEd25519)
}
