//! The reviewer token of a `kubernetes` mount: the credential with which nodes ask the API server to review the tokens of pods.

use super::credentials;
use crate::vault::Vault;
use crate::vault::auth::Mount;
use crate::vault::call::Call;
use crate::vault::pending_credential::PendingCredential;
use crate::vault::reply::Refusal;
use node_services::authn::kubernetes::REVIEWER_SET;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use zeroize::Zeroizing;

/// The token in a request; empty if there is none.
pub(super) fn reviewer_jwt(call: &Call) -> Result<Zeroizing<String>, Refusal> {
    let text = Zeroizing::new(call.text("token_reviewer_jwt")?.unwrap_or_default());
    // It usually comes from a file, so strip a byte order mark and whitespace.
    let token = proto_text::strip_bom(&text).trim();
    if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Refusal::invalid(
            "token_reviewer_jwt contains a space, a line break or a non-ASCII character; give the token alone",
        ));
    }
    Ok(Zeroizing::new(token.to_owned()))
}

/// Stores the token of a request together with its host. A request without one removes the stored token.
pub(super) async fn store_reviewer(vault: &Vault, call: &Call, mount: &Mount<'_>) -> Result<Option<PendingCredential>, Refusal> {
    let token = reviewer_jwt(call)?;
    if token.is_empty() && !credentials::exists(vault, mount) {
        return Ok(None);
    }
    vault.ensure_settings_env(call).await?;
    credentials::store(vault, call, mount, &call.text("kubernetes_host")?.unwrap_or_default(), &token).await
}

/// The warning for a role whose tokens cannot be reviewed under the settings of its mount.
pub(super) fn warning(mount: Option<&Call>, role: &Call) -> Option<String> {
    let has_reviewer = mount?.body.contains_key(REVIEWER_SET);
    let has_audience = role.nonempty_text("audience").is_ok_and(|audience| audience.is_some());
    let text = "the mount has no token_reviewer_jwt, so tokens with a custom audience cannot be reviewed: they log in only if the mount has \
                the cluster's keys, and stay valid until they expire, even after their pod is deleted";
    (has_audience && !has_reviewer).then(|| text.to_owned())
}

/// Warns about a `kubernetes_ca_cert` that cannot be used. OpenBao accepts one, too.
pub(super) fn check_ca(call: &Call) -> Result<(), Refusal> {
    let Some(pem) = call.nonempty_text("kubernetes_ca_cert")? else { return Ok(()) };
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    if certificates.unwrap_or_default().is_empty() {
        call.warn(
            "kubernetes_ca_cert is not a PEM certificate and has no effect; the nodes trust the system's CAs and outgoing.ca",
        );
    }
    Ok(())
}
