//! Issues certificates. The node that receives the request signs, and returns the certificate once its record has committed.

use super::context::CaContext;
use super::{CaId, PkiService, command, specs, to_proto};
use crate::pki::{Key, ParsedRequest, certificate_pem, chain, parse_csr, parse_self_issued, random_serial, sign, sign_request};
use crate::request::{ATTEMPTS_MAX, Caller, Committed, RequestScope};
use node_core::status::Refused;
use node_domain::areas::pki::{
    Authority, Certificate, CertificateSpec, Issuance, Issuer, PkiAction, PkiKeyKind, PkiRole, SignMode,
};
use node_domain::ids::PkiName;
use node_domain::operation::Operation;
use node_domain::{CommandReply, Rejection, RejectionKind};
use proto::v1;
use std::sync::Arc;

/// A request to sign a certificate.
#[derive(Clone)]
struct SignJob {
    mode: SignMode,
    role: Option<PkiName>,
    /// The issuer that signs. If empty, the role's issuer or the default.
    issuer: String,
    key_source: KeySource,
}

/// Where the certificate's key comes from.
#[derive(Clone)]
enum KeySource {
    /// The node generates it. The request chooses its type if the role allows any.
    Generated(Box<v1::IssueCertificateRequest>),
    /// The caller supplies it, in a CSR or a self-issued certificate.
    Supplied(Box<v1::SignCertificateRequest>),
}

/// A certificate that is signed, but not yet recorded or returned.
struct PendingCertificate {
    issuance: Issuance,
    certificate: Certificate,
    key: Option<Key>,
    issuer: Arc<Issuer>,
}

impl PkiService {
    pub(super) async fn issue_certificate(
        &self,
        caller: &Caller,
        message: &v1::IssueCertificateRequest,
    ) -> Result<v1::IssuedCertificate, Refused> {
        let job = PkiName::parse(&message.role).map(|role| SignJob {
            mode: SignMode::Issued,
            role: Some(role),
            issuer: message.issuer.clone(),
            key_source: KeySource::Generated(Box::new(message.clone())),
        });
        let now_ms = self.0.authn.clock.now().as_ms();
        let issued = self.sign_and_record(caller, message, job.map_err(Rejection::from)).await?;
        Ok(crate::api::warnings::with_certificate(message.wish.as_ref(), now_ms, issued))
    }

    pub(super) async fn sign_certificate(
        &self,
        caller: &Caller,
        message: &v1::SignCertificateRequest,
    ) -> Result<v1::IssuedCertificate, Refused> {
        let mode = match message.kind() {
            v1::SigningKind::Unspecified => SignMode::Requested,
            v1::SigningKind::Verbatim => SignMode::Verbatim,
            v1::SigningKind::Authority => SignMode::Authority,
            v1::SigningKind::SelfIssued => SignMode::SelfIssued,
        };
        let role = if message.role.is_empty() { Ok(None) } else { PkiName::parse(&message.role).map(Some) };
        let job = role.map(|role| SignJob {
            mode,
            role,
            issuer: message.issuer.clone(),
            key_source: KeySource::Supplied(Box::new(message.clone())),
        });
        let now_ms = self.0.authn.clock.now().as_ms();
        let issued = self.sign_and_record(caller, message, job.map_err(Rejection::from)).await?;
        Ok(crate::api::warnings::with_certificate(message.wish.as_ref(), now_ms, issued))
    }

    /// Signs, records and returns a certificate. Signs again if the role has changed meanwhile.
    async fn sign_and_record<T: super::CaRequest>(
        &self,
        caller: &Caller,
        message: &T,
        job: Result<SignJob, Rejection>,
    ) -> Result<v1::IssuedCertificate, Refused> {
        let mut tries = ATTEMPTS_MAX;
        loop {
            tries -= 1;
            let (proposal, pending) = match self.prepare(caller, message, &job).await {
                Ok((ca_id, pending)) => (Ok(command(ca_id, PkiAction::Issue(pending.issuance.clone()))), Some(pending)),
                Err(rejection) => (Err(rejection), None),
            };
            let done = match self
                .0
                .try_submit(&caller.retrying_conflicts(tries > 0), message as &(dyn RequestScope + Sync), proposal)
                .await?
            {
                Err(rejection) if rejection.kind() == RejectionKind::Conflict && tries > 0 => continue,
                decided => decided.map_err(|rejection| self.0.refusal(caller, rejection))?,
            };
            // Only a first attempt gets a `Versions` reply. A retry returns the stored certificate.
            let ca = self.find_ca(message, &done)?;
            return match (pending, &done.reply) {
                (Some(pending), CommandReply::Versions(_)) => Ok(build_response(&ca, pending, done.index)),
                _ => retry_response(caller, &ca, done.index),
            };
        }
    }

    async fn prepare<T: super::CaRequest>(
        &self,
        caller: &Caller,
        message: &T,
        job: &Result<SignJob, Rejection>,
    ) -> Result<(CaId, PendingCertificate), Rejection> {
        let job = job.clone()?;
        let ca_id = message.ca_id()?;
        let (operation, path) = self.policy_path(caller, &ca_id, &job).await?;
        let ctx = CaContext::new(&self.0, caller, &ca_id, operation, path).await?;
        Ok((ca_id, ctx.offload(move |ctx| job.run(ctx)).await?))
    }

    /// Returns the operation to authorize, and its policy path relative to the CA.
    async fn policy_path(&self, caller: &Caller, ca_id: &CaId, job: &SignJob) -> Result<(Operation, String), Rejection> {
        let CaId { environment, authority } = ca_id;
        let role = job.role.as_ref();
        if job.issuer.is_empty() && (role.is_none() || job.mode.is_role_bound()) {
            return Ok(job.mode.endpoint(role));
        }
        if !job.issuer.is_empty() {
            PkiName::parse(&job.issuer)?;
        }
        // A stale view may not know yet which issuer the role names.
        self.0.check_authenticated(caller).await?;
        let view = self.0.catch_up(caller).await;
        let ca = view.state.areas().pki.authority(environment, authority).cloned().unwrap_or_default();
        Ok(job.mode.endpoint_in(&ca, role, &job.issuer))
    }

    fn find_ca<T: super::CaRequest>(&self, message: &T, done: &Committed) -> Result<Arc<Authority>, Refused> {
        let CaId { environment, authority } = message.ca_id()?;
        Ok(done.view.state.areas().pki.authority(&environment, &authority).cloned().unwrap_or_default())
    }
}

/// Responds to a retry with the stored certificate. The private key was only in the first response.
fn retry_response(caller: &Caller, ca: &Authority, index: u64) -> Result<v1::IssuedCertificate, Refused> {
    let lost =
        || Refused::aborted("this request was already answered, and its certificate was not stored: retry with a new request id");
    let signed = ca.find_by_request(&caller.meta.request).ok_or_else(lost)?;
    let ca_chain = ca.issuers.get(&signed.issuer).map(|issuer| chain(ca, issuer)).unwrap_or_default();
    Ok(v1::IssuedCertificate {
        certificate: Some(to_proto::certificate(signed, index)),
        chain: ca_chain.iter().map(|der| certificate_pem(der)).collect(),
        index,
        ..v1::IssuedCertificate::default()
    })
}

fn build_response(ca: &Authority, pending: PendingCertificate, index: u64) -> v1::IssuedCertificate {
    let kind = pending.issuance.spec.key;
    v1::IssuedCertificate {
        certificate: Some(to_proto::certificate(&pending.certificate, index)),
        chain: chain(ca, &pending.issuer).iter().map(|der| certificate_pem(der)).collect(),
        private_key: pending.key.map(|key| std::mem::take(&mut *key.pem())).unwrap_or_default(),
        r#type: kind.family.word().to_owned(),
        bits: kind.bits,
        index,
        warnings: Vec::new(),
    }
}

impl SignJob {
    fn run(self, ctx: &CaContext) -> Result<PendingCertificate, Rejection> {
        let role = self.role.as_ref().map(|name| ctx.role(name)).transpose()?;
        let limits = match role {
            Some(role) if self.mode.is_role_bound() => PkiRole::clone(role),
            None if self.mode.is_role_bound() => return Err(Rejection::invalid("name a role")),
            role => PkiRole::unrestricted(role.map(|role| &**role)),
        };
        let reference = if self.issuer.is_empty() { role.map_or("", |role| role.issuer.as_str()) } else { &self.issuer };
        let (issuer, ca_key) = ctx.signer(reference)?;
        let not_after_max = (!self.mode.may_outlive_issuer()).then_some(issuer.ends);
        let settings = ctx.settings_for(issuer);
        let serial = random_serial(ctx.services.barrier.entropy());
        let version = role.map(|role| (role.name.clone(), role.version));
        let (spec, draft, der, key) = match &self.key_source {
            KeySource::Generated(message) => {
                let spec = ctx.apply_mount_ttls(specs::parse(message.wish.as_ref(), key_kind(&limits, message)?)?, limits.ttl_ms);
                let draft = limits.draft(&spec, ctx.now, not_after_max)?;
                let key = Key::generate(spec.key).map_err(Rejection::NodeFault)?;
                let der = sign(&draft, key.pair(), issuer, &ca_key, &settings, &serial).map_err(Rejection::Invalid)?;
                (spec, draft, der, Some(key))
            }
            KeySource::Supplied(message) => {
                let request = read_csr(message, self.mode)?;
                let spec =
                    ctx.apply_mount_ttls(build_spec(message, &request, self.mode, role.map(|role| &**role))?, limits.ttl_ms);
                let draft = limits.draft(&spec, ctx.now, not_after_max)?;
                let der = sign_request(&draft, &request, issuer, &ca_key, &settings, &serial).map_err(Rejection::Invalid)?;
                (spec, draft, der, None)
            }
        };
        let mode = self.mode;
        let issuer = issuer.clone();
        let now = ctx.now;
        let issuance = Issuance { signing: mode, role: version, issuer: issuer.id.clone(), spec, now, serial, der: der.into() };
        let certificate = issuance.certificate(&draft, &issuer.id, [0; 16]);
        Ok(PendingCertificate { issuance, certificate, key, issuer })
    }
}

/// Returns the type of key to generate.
fn key_kind(role: &PkiRole, message: &v1::IssueCertificateRequest) -> Result<PkiKeyKind, Rejection> {
    match role.key {
        Some(kind) => Ok(kind),
        None if message.r#type.is_empty() => Err(Rejection::invalid(
            "role key type \"any\" not allowed for issuing certificates without key_type: specify key_type",
        )),
        None => PkiKeyKind::parse(&message.r#type, message.bits),
    }
}

fn read_csr(message: &v1::SignCertificateRequest, mode: SignMode) -> Result<ParsedRequest, Rejection> {
    let read = if mode == SignMode::SelfIssued { parse_self_issued(&message.request) } else { parse_csr(&message.request) };
    read.map_err(Rejection::Invalid)
}

fn build_spec(
    message: &v1::SignCertificateRequest,
    request: &ParsedRequest,
    mode: SignMode,
    role: Option<&PkiRole>,
) -> Result<CertificateSpec, Rejection> {
    let mut params = specs::parse(message.wish.as_ref(), request.spec.key)?;
    if mode == SignMode::Authority {
        params.rank = specs::ca_constraints(message.path_length, &message.domains)?;
    }
    specs::merge_csr(params, request, mode, role.filter(|_| mode == SignMode::Requested), message.as_requested)
}
