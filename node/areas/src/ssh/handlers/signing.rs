//! Issues SSH certificates by signing public keys.

use super::{SshService, parse_names, ssh};
use node_core::status::Refused;
use node_domain::areas::ssh::{
    CertificateSpec, CertificateType, PathKind, SshCommand, SshRole, SshRoleKind, SshTarget, authority_for,
};
use node_domain::areas::transit::{KeyKind, KeySettings};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::limits::SSH_CERTIFICATE_MS_DEFAULT;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::SSH;
use node_domain::state::MountTtls;
use node_domain::{CommandReply, Rejection, RejectionKind};
use node_services::api::convert;
use node_services::api::transit::decrypt_version;
use node_services::request::{ATTEMPTS_MAX, Call, Caller, Committed, Reply};
use node_services::ssh::{Issuance, PublicKey, certify, generate_pair};
use proto::v1;
use std::sync::Arc;
use storage_crypto::entropy::random;
use zeroize::Zeroizing;

/// The warning for a certificate without principals.
const NO_PRINCIPALS: &str = "the certificate has no principals: OpenSSH 10.3 and later reject it, and earlier versions may accept it for any \
                             name. Name the users or hosts that it is for";

/// A parsed signing request, with the supplied or generated key.
struct SignRequest {
    environment: EnvironmentName,
    role: SecretPath,
    key: PublicKey,
    /// Set if the key pair was generated for this request.
    private_key: Option<Zeroizing<String>>,
    spec: Box<CertificateSpec>,
}

/// The TTL for a request that gives none, within the limits of the role's mount. 0 leaves it to the role.
fn default_ttl_ms(role: &SshRole, mount: MountTtls) -> u64 {
    match &role.gives {
        SshRoleKind::Certificates(settings) if mount != MountTtls::default() => {
            let wanted_ms =
                if settings.ttl_ms > 0 { settings.ttl_ms } else { mount.default_ms.unwrap_or(SSH_CERTIFICATE_MS_DEFAULT) };
            mount.capped(wanted_ms).min(settings.max_ttl_ms())
        }
        _ => 0,
    }
}

impl SshService {
    pub(super) async fn sign(&self, call: Call<v1::SignSshKeyRequest>) -> Reply<v1::SshCertificate> {
        let (caller, message) = self.0.receive(call, Operation::SshSign);
        let mut request = match self.prepare(&caller, &message).await {
            Ok(request) => request,
            Err(rejection) => {
                self.0.submit(&caller, &message, Err(rejection.clone())).await?;
                return Err(rejection.into());
            }
        };
        let mut tries = ATTEMPTS_MAX;
        let (role, committed) = loop {
            tries -= 1;
            let role = self.find_role(&caller, &request).await;
            if message.ttl_ms == 0 {
                let mount = self.0.view().state.mount_ttls(&request.environment, SSH, request.role.as_str());
                request.spec.ttl_ms = role.as_deref().map_or(0, |role| default_ttl_ms(role, mount));
            }
            let command = SshCommand::Sign {
                environment: request.environment.clone(),
                role: request.role.clone(),
                // If this node does not know the role, the leader decides which error to return.
                version: role.as_ref().map_or(0, |role| role.version),
                spec: request.spec.clone(),
                issued: request.private_key.is_some(),
            };
            match (self.0.try_submit(&caller, &message, Ok(ssh(command))).await?, role) {
                // The role was changed meanwhile.
                (Err(rejection), _) if rejection.kind() == RejectionKind::Conflict && tries > 0 => {}
                (Err(rejection), _) => return Err(self.0.view().state.label_denial(rejection).into()),
                (Ok(committed), Some(role)) => break (role, committed),
                (Ok(_), None) => {
                    return Err(Refused::internal("the certificate was signed for an SSH role that this node does not know"));
                }
            }
        };
        self.issue(&caller, request, role, &committed).await
    }

    async fn prepare(&self, caller: &Caller, message: &v1::SignSshKeyRequest) -> Result<SignRequest, Rejection> {
        let (environment, role) = parse_names(&message.environment, &message.role)?;
        let (key, private_key) = match message.new_key_type.as_str() {
            "" => (PublicKey::parse(&message.public_key).map_err(Rejection::Invalid)?, None),
            _ if !message.public_key.is_empty() => {
                return Err(Rejection::invalid("give either a public key or the type of a key to generate, not both"));
            }
            word => {
                let kind = KeyKind::parse(word)?;
                let target = SshTarget::new(&environment, &role, PathKind::Issue)?;
                // Generating a key is expensive, so the permission is checked first.
                self.0.authorize_in(caller, Capability::Update, &environment, target.subject.as_str()).await?;
                let context = self.0.clone();
                let generated = raft::offload(move || generate_pair(kind, context.barrier.entropy())).await;
                let pair = generated.map_err(|error| Rejection::NodeFault(error.to_string()))?.map_err(Rejection::Invalid)?;
                (pair.public, Some(pair.private))
            }
        };
        let spec = Box::new(CertificateSpec {
            whose: if message.host { CertificateType::Host } else { CertificateType::User },
            principals: message.principals.clone(),
            ttl_ms: message.ttl_ms,
            key_id: message.key_id.clone(),
            critical_options: message.critical_options.clone(),
            extensions: message.extensions.clone(),
            key: key.metadata.clone(),
        });
        Ok(SignRequest { environment, role, key, private_key, spec })
    }

    async fn find_role(&self, caller: &Caller, request: &SignRequest) -> Option<Arc<SshRole>> {
        let found = self.0.view().state.areas().ssh.role(&request.environment, &request.role).cloned();
        match found {
            Some(found) => Some(found),
            // It may have just been created through another node.
            None => self.0.catch_up(caller).await.state.areas().ssh.role(&request.environment, &request.role).cloned(),
        }
    }

    /// Signs the certificate that the committed record describes.
    async fn issue(
        &self,
        caller: &Caller,
        request: SignRequest,
        role: Arc<SshRole>,
        committed: &Committed,
    ) -> Result<v1::SshCertificate, Refused> {
        let CommandReply::Written { version: serial, expires: Some(expires) } = committed.reply else {
            return Err(Refused::failed_precondition("this request id was used for another request"));
        };
        let state = &committed.view.state;
        let name = authority_for(&request.role)?;
        let gone = || Refused::not_found(format!("SSH authority {name} in {} was deleted meanwhile", request.environment));
        let authority = state.areas().ssh.authority(&request.environment, &name).cloned().ok_or_else(gone)?;
        let principal = caller.token_for_reply(&committed.view)?.principal.clone();
        let base = request.role.as_str().rsplit('/').next().unwrap_or_default();
        // The leader derived the same certificate from the same role.
        let certificate = role.certificate(base, principal.as_str(), &request.spec)?;
        let warnings = certificate.principals.is_empty().then(|| NO_PRINCIPALS.to_owned()).into_iter().collect();
        let env = state.environment(&request.environment)?.metadata.clone();
        let settings = KeySettings { kind: authority.kind, ..KeySettings::default() };
        let ca_key = decrypt_version(&self.0.barrier, &env, settings, authority.key.clone())?;
        let issuance = Issuance { serial, expires, nonce: random(self.0.barrier.entropy()) };
        let key = request.key;
        // Sign off the async threads, because RSA takes milliseconds.
        let signed = raft::offload(move || {
            let algorithm = match &role.gives {
                SshRoleKind::Certificates(settings) => settings.algorithm.as_str(),
                SshRoleKind::Passwords(_) => "",
            };
            certify(&ca_key, algorithm, &key, &certificate, &issuance)
        });
        let signed = signed.await.map_err(|error| Refused::fault("sign a key", &error))?;
        let certificate = signed.map_err(|why| Refused::fault("sign a key", &why))?;
        let kind = if request.spec.whose == CertificateType::Host { "host" } else { "user" };
        metrics::counter!("holdfast_ssh_certificates_total", "kind" => kind).increment(1);
        Ok(v1::SshCertificate {
            certificate,
            serial,
            expires_at_ms: convert::ms_or_zero(Some(expires)),
            private_key: request.private_key.map(|key| key.to_string()).unwrap_or_default(),
            index: committed.index,
            warnings,
        })
    }
}
