//! Signing keys.

use super::{SshService, named, ssh};
use node_core::status::Refused;
use node_domain::areas::ssh::{CertificateFor, CertificateWish, Part, Place, SshCommand, SshGives, SshRole, authority_beside};
use node_domain::areas::transit::{KeyKind, Terms};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::limits::SSH_CERTIFICATE_MS_USUAL;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::SSH;
use node_domain::state::MountTtls;
use node_domain::{Answer, Rejection};
use node_services::api::convert;
use node_services::api::transit::opened;
use node_services::request::{Call, Caller, Done, Reply, TRIES};
use node_services::ssh::{PublicKey, Stamped, certify, draw_pair};
use proto::v1;
use std::sync::Arc;
use storage_crypto::entropy::random;
use zeroize::Zeroizing;

/// The warning for a certificate without principals.
const NO_PRINCIPALS: &str = "the certificate has no principals: OpenSSH 10.3 and later reject it, and earlier versions may accept it for any \
                             name. Name the users or hosts that it is for";

/// A request whose key is at hand.
struct Draft {
    environment: EnvironmentName,
    role: SecretPath,
    key: PublicKey,
    /// Of a pair that was made for this request.
    private_key: Option<Zeroizing<String>>,
    wish: Box<CertificateWish>,
}

/// The lifetime of a certificate whose request names none, within the limits of the role's mount. 0 leaves it to the role.
fn default_ttl_ms(role: &SshRole, mount: MountTtls) -> u64 {
    match &role.gives {
        SshGives::Certificates(terms) if mount != MountTtls::default() => {
            let wanted_ms = if terms.ttl_ms > 0 { terms.ttl_ms } else { mount.default_ms.unwrap_or(SSH_CERTIFICATE_MS_USUAL) };
            mount.capped(wanted_ms).min(terms.longest_ms())
        }
        _ => 0,
    }
}

impl SshService {
    pub(super) async fn sign(&self, call: Call<v1::SignSshKeyRequest>) -> Reply<v1::SshCertificate> {
        let (caller, message) = self.0.receive(call, Operation::SshSign);
        let mut draft = match self.draft(&caller, &message).await {
            Ok(draft) => draft,
            Err(rejection) => {
                self.0.submit(&caller, &message, Err(rejection.clone())).await?;
                return Err(rejection.into());
            }
        };
        let mut tries = TRIES;
        let (role, done) = loop {
            tries -= 1;
            let role = self.known_role(&caller, &draft).await;
            if message.ttl_ms == 0 {
                let mount = self.0.view().state.mount_ttls(&draft.environment, SSH, draft.role.as_str());
                draft.wish.ttl_ms = role.as_deref().map_or(0, |role| default_ttl_ms(role, mount));
            }
            let command = SshCommand::Sign {
                environment: draft.environment.clone(),
                role: draft.role.clone(),
                // Where this node knows none, the leader says so: or that the caller may not know.
                version: role.as_ref().map_or(0, |role| role.version),
                wish: draft.wish.clone(),
                issued: draft.private_key.is_some(),
            };
            match (self.0.decided(&caller, &message, Ok(ssh(command))).await?, role) {
                // The role was changed meanwhile.
                (Err(Rejection::Conflict { .. }), _) if tries > 0 => {}
                (Err(rejection), _) => return Err(rejection.into()),
                (Ok(done), Some(role)) => break (role, done),
                (Ok(_), None) => {
                    return Err(Refused::internal("the certificate was signed for an SSH role that this node does not know"));
                }
            }
        };
        self.certified(&caller, draft, role, &done).await
    }

    async fn draft(&self, caller: &Caller, message: &v1::SignSshKeyRequest) -> Result<Draft, Rejection> {
        let (environment, role) = named(&message.environment, &message.role)?;
        let (key, private_key) = match message.new_key_type.as_str() {
            "" => (PublicKey::parse(&message.public_key).map_err(Rejection::Invalid)?, None),
            _ if !message.public_key.is_empty() => {
                return Err(Rejection::invalid("give either a public key or the type of a key to generate, not both"));
            }
            word => {
                let kind = KeyKind::parse(word)?;
                let place = Place::new(&environment, &role, Part::Issue)?;
                // Generating a key is expensive, so the permission is checked first.
                self.0.check_may_in(caller, Capability::Update, &environment, place.subject.as_str()).await?;
                let context = self.0.clone();
                let drawn = raft::offload(move || draw_pair(kind, context.sealing.entropy())).await;
                let pair = drawn.map_err(|error| Rejection::NodeFault(error.to_string()))?.map_err(Rejection::Invalid)?;
                (pair.public, Some(pair.private))
            }
        };
        let wish = Box::new(CertificateWish {
            whose: if message.host { CertificateFor::Host } else { CertificateFor::User },
            principals: message.principals.clone(),
            ttl_ms: message.ttl_ms,
            key_id: message.key_id.clone(),
            critical_options: message.critical_options.clone(),
            extensions: message.extensions.clone(),
            key: key.about.clone(),
        });
        Ok(Draft { environment, role, key, private_key, wish })
    }

    async fn known_role(&self, caller: &Caller, draft: &Draft) -> Option<Arc<SshRole>> {
        let found = self.0.view().state.areas().ssh.role(&draft.environment, &draft.role).cloned();
        match found {
            Some(found) => Some(found),
            // It may have come through another node a moment ago.
            None => self.0.catch_up(caller).await.state.areas().ssh.role(&draft.environment, &draft.role).cloned(),
        }
    }

    /// Signs what the record says.
    async fn certified(
        &self,
        caller: &Caller,
        draft: Draft,
        role: Arc<SshRole>,
        done: &Done,
    ) -> Result<v1::SshCertificate, Refused> {
        let Answer::Written { version: serial, expires: Some(expires) } = done.answer else {
            return Err(Refused::failed_precondition("this request id was used for another request"));
        };
        let state = &done.view.state;
        let name = authority_beside(&draft.role)?;
        let gone = || Refused::not_found(format!("SSH authority {name} in {} was deleted meanwhile", draft.environment));
        let authority = state.areas().ssh.authority(&draft.environment, &name).cloned().ok_or_else(gone)?;
        let who = caller.token_of_answer(&done.view)?.principal.clone();
        let base = draft.role.as_str().rsplit('/').next().unwrap_or_default();
        // The leader has come to the same by the same role.
        let certificate = role.certificate(base, who.as_str(), &draft.wish)?;
        let warnings = certificate.principals.is_empty().then(|| NO_PRINCIPALS.to_owned()).into_iter().collect();
        let home = state.environment(&draft.environment)?.about.clone();
        let terms = Terms { kind: authority.kind, ..Terms::default() };
        let opened = opened(&self.0.sealing, &home, terms, authority.key.clone())?;
        let stamped = Stamped { serial, expires, nonce: random(self.0.sealing.entropy()) };
        let key = draft.key;
        // RSA takes milliseconds.
        let signed = raft::offload(move || {
            let algorithm = match &role.gives {
                SshGives::Certificates(terms) => terms.algorithm.as_str(),
                SshGives::Passwords(_) => "",
            };
            certify(&opened, algorithm, &key, &certificate, &stamped)
        });
        let signed = signed.await.map_err(|error| Refused::fault("sign a key", &error))?;
        let certificate = signed.map_err(|why| Refused::fault("sign a key", &why))?;
        let kind = if draft.wish.whose == CertificateFor::Host { "host" } else { "user" };
        metrics::counter!("holdfast_ssh_certificates_total", "kind" => kind).increment(1);
        Ok(v1::SshCertificate {
            certificate,
            serial,
            expires_at_ms: convert::show_end(Some(expires)),
            private_key: draft.private_key.map(|key| key.to_string()).unwrap_or_default(),
            index: done.index,
            warnings,
        })
    }
}
