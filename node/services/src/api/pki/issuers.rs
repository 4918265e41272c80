//! Generates, renews and imports a CA's own keys and issuer certificates.

use super::context::CaContext;
use super::{PkiService, specs, to_proto};
use crate::pki::{
    Key, check_issuer, create_csr, is_root, parse_bundle, parse_issuer, random_serial, renew_root, renewal_request, self_sign,
};
use crate::request::Caller;
use crate::transit::pem;
use node_core::status::Refused;
use node_domain::areas::pki::{Authority, CaKey, CaSource, CertificateSpec, Issuer, PkiAction, PkiKeyKind, PkiRole};
use node_domain::ids::PkiName;
use node_domain::{CommandReply, ObjectKind, Rejection, limits};
use proto::v1;

/// The default lifetime of a root certificate: ten years.
const ROOT_TTL_MS: u64 = 10 * 365 * 24 * 60 * 60 * 1000;

/// The key and issuer to store, and the CSR and plaintext key that only the response contains.
struct CaMaterial {
    key: CaKey,
    issuer: Option<Issuer>,
    csr: String,
    private_key: zeroize::Zeroizing<String>,
}

impl PkiService {
    pub(super) async fn create_ca(
        &self,
        caller: &Caller,
        message: &v1::CreatePkiRequest,
    ) -> Result<v1::CreatePkiResponse, Refused> {
        let is_exported = message.exported;
        let source = match (message.key_only, message.intermediate) {
            (true, _) => CaSource::Key { is_exported },
            (_, true) => CaSource::Request { is_exported },
            _ => CaSource::Root { is_exported },
        };
        let material = self.context(caller, message, source).await;
        let material = match material {
            Ok(ctx) => {
                let message = message.clone();
                ctx.offload(move |ctx| create(ctx, &message)).await
            }
            Err(rejection) => Err(rejection),
        };
        let action = material.as_ref().map_err(Clone::clone).map(|material| PkiAction::Add {
            how: source,
            keys: vec![material.key.clone()],
            issuers: material.issuer.iter().cloned().collect(),
        });
        let (done, ca) = self.submit(caller, message, action).await?;
        let material = material?;
        if let CommandReply::Versions(_) = &done.reply {
            let CaMaterial { key, issuer, csr, mut private_key } = material;
            let private_key = if is_exported { std::mem::take(&mut *private_key) } else { String::new() };
            let issuer = issuer.map(|issuer| to_proto::issuer(&ca, &issuer));
            return Ok(v1::CreatePkiResponse {
                issuer,
                key: Some(to_proto::key(&key)),
                request: csr,
                private_key,
                index: done.index,
            });
        }
        // This is a retry of a completed request.
        let lost =
            || Refused::aborted("this request was already answered, and the response is lost: retry with a new request id");
        let root = ca.find_by_request(&caller.meta.request).and_then(|signed| ca.issuers.get(&signed.issuer)).ok_or_else(lost)?;
        let key = ca.keys.get(&root.key).map(|key| to_proto::key(key));
        Ok(v1::CreatePkiResponse { issuer: Some(to_proto::issuer(&ca, root)), key, index: done.index, ..Default::default() })
    }

    async fn context<T: super::CaRequest>(&self, caller: &Caller, message: &T, source: CaSource) -> Result<CaContext, Rejection> {
        let (operation, path) = source.endpoint();
        CaContext::new(&self.0, caller, &message.ca_id()?, operation, path).await
    }

    pub(super) async fn import_ca(
        &self,
        caller: &Caller,
        message: &v1::ImportPkiRequest,
    ) -> Result<v1::ImportPkiResponse, Refused> {
        let source = match (message.key_only, message.signed) {
            (true, _) => CaSource::ForeignKey,
            (_, true) => CaSource::Signed,
            _ => CaSource::Bundle,
        };
        let key_name = message.key_name.clone();
        let parsed = match self.context(caller, message, source).await {
            Ok(ctx) => {
                let text = zeroize::Zeroizing::new(message.bundle.clone());
                ctx.offload(move |ctx| Ok((import(ctx, &text, &key_name, source)?, ctx.authority.clone()))).await
            }
            Err(rejection) => Err(rejection),
        };
        let action = parsed.as_ref().map_err(Clone::clone).map(|((keys, issuers), _)| PkiAction::Add {
            how: source,
            keys: keys.clone(),
            issuers: issuers.clone(),
        });
        let (done, _) = self.submit(caller, message, action).await?;
        let ((keys, issuers), before) = parsed?;
        let split_new = |ids: Vec<(PkiName, bool)>| {
            let (existing, new): (Vec<_>, Vec<_>) = ids.into_iter().partition(|(_, is_known)| *is_known);
            let text = |ids: Vec<(PkiName, bool)>| ids.into_iter().map(|(id, _)| id.to_string()).collect::<Vec<_>>();
            (text(new), text(existing))
        };
        let (keys, known_keys) =
            split_new(keys.into_iter().map(|key| (key.id.clone(), before.keys.contains_key(&key.id))).collect());
        let issuers = issuers.into_iter().map(|issuer| (issuer.id.clone(), before.issuers.contains_key(&issuer.id)));
        let (issuers, known_issuers) = split_new(issuers.collect());
        Ok(v1::ImportPkiResponse { issuers, keys, known_issuers, known_keys, index: done.index })
    }
}

fn create(ctx: &CaContext, message: &v1::CreatePkiRequest) -> Result<CaMaterial, Rejection> {
    if !message.renews.is_empty() {
        return renew(ctx, message);
    }
    let (key, stored) = select_key(ctx, message)?;
    if message.key_only {
        return Ok(CaMaterial { key: stored, issuer: None, csr: String::new(), private_key: key.pem() });
    }
    let kind = stored.kind;
    let mut spec = ctx.apply_mount_ttls(specs::parse(message.wish.as_ref(), kind)?, ROOT_TTL_MS);
    spec.rank = specs::ca_constraints(message.path_length, &message.domains)?;
    if spec.ttl_ms == 0 {
        spec.ttl_ms = ROOT_TTL_MS;
    }
    let draft = PkiRole::unrestricted(None).draft(&spec, ctx.now, None)?;
    if message.intermediate {
        let der = create_csr(&draft, &key).map_err(Rejection::Invalid)?;
        let request = pem("CERTIFICATE REQUEST", &der).to_string();
        return Ok(CaMaterial { key: stored, issuer: None, csr: request, private_key: key.pem() });
    }
    let serial = random_serial(ctx.services.barrier.entropy());
    let der = self_sign(&draft, &key, &ctx.authority.settings(), &serial).map_err(Rejection::Invalid)?;
    let issuer = parse_issuer(&der, &message.issuer_name).map_err(Rejection::NodeFault)?;
    Ok(CaMaterial { key: stored, issuer: Some(issuer), csr: String::new(), private_key: key.pem() })
}

/// Creates a new certificate for an existing issuer, or a CSR for one.
fn renew(ctx: &CaContext, message: &v1::CreatePkiRequest) -> Result<CaMaterial, Rejection> {
    let ttl_ms = message.wish.as_ref().map_or(0, |spec| spec.ttl_ms);
    let v1::CreatePkiRequest { environment, authority, intermediate, issuer_name, renews, wish: spec, .. } = message.clone();
    let spec = spec.map(|_| v1::CertificateWish { ttl_ms, ..Default::default() });
    if *message
        != (v1::CreatePkiRequest { environment, authority, wish: spec, intermediate, issuer_name, renews, ..Default::default() })
    {
        return Err(Rejection::invalid(
            "a renewal keeps the key, subject and constraints: set only the lifetime and the issuer name",
        ));
    }
    let old = ctx.authority.issuer(&message.renews).ok_or_else(|| Rejection::missing(ObjectKind::Issuer, &message.renews))?;
    let stored = ctx.authority.keys.get(&old.key).ok_or_else(|| Rejection::not_found("key of the issuer", &message.renews))?;
    if old.revoked.is_some() {
        return Err(Rejection::invalid("a revoked issuer cannot be renewed: create one with a new key"));
    }
    if !intermediate && !is_root(&old.certificate) {
        return Err(Rejection::invalid("the issuer is not a root: set `intermediate`, and have its parent sign the request"));
    }
    let key = ctx.decrypt_key(stored)?;
    let template = renewal_request(&old.certificate).map_err(Rejection::Invalid)?;
    if let Some(what) = &template.unsupported {
        return Err(Rejection::invalid(format!(
            "the certificate has content that Holdfast cannot repeat ({what}): import a new one"
        )));
    }
    let ttl_ms = if ttl_ms > 0 { ttl_ms } else { old.ends.as_ms().saturating_sub(old.begins.as_ms()) };
    let spec = ctx.apply_mount_ttls(CertificateSpec { ttl_ms, begins: None, ends: None, ..template.spec.clone() }, ROOT_TTL_MS);
    let draft = PkiRole::unrestricted(None).draft(&spec, ctx.now, None)?;
    let created = CaMaterial { key: CaKey::clone(stored), issuer: None, csr: String::new(), private_key: String::new().into() };
    if intermediate {
        let der = create_csr(&draft, &key).map_err(Rejection::Invalid)?;
        return Ok(CaMaterial { csr: pem("CERTIFICATE REQUEST", &der).to_string(), ..created });
    }
    let serial = random_serial(ctx.services.barrier.entropy());
    let der = renew_root(&draft, &template, &key, &ctx.authority.settings(), &serial).map_err(Rejection::Invalid)?;
    Ok(CaMaterial { issuer: Some(parse_issuer(&der, &message.issuer_name).map_err(Rejection::NodeFault)?), ..created })
}

/// A new key, or the key of this authority that the request names.
fn select_key(ctx: &CaContext, message: &v1::CreatePkiRequest) -> Result<(Key, CaKey), Rejection> {
    if message.key.is_empty() {
        let key_type = if message.r#type.is_empty() { "rsa" } else { &message.r#type };
        let key = Key::generate(PkiKeyKind::parse(key_type, message.bits)?).map_err(Rejection::NodeFault)?;
        let stored = ctx.encrypt_key(&key, &message.key_name)?;
        return Ok((key, stored));
    }
    if message.exported || message.key_only {
        return Err(Rejection::invalid("an existing key cannot be exported or generated"));
    }
    let ca = &ctx.authority;
    let default_key = || match ca.issuer("") {
        Some(issuer) => ca.keys.get(&issuer.key),
        None => ca.keys.values().next().filter(|_| ca.keys.len() == 1),
    };
    let found = if message.key == "default" { default_key() } else { ca.key(&message.key) };
    let found = found.ok_or_else(|| Rejection::missing(ObjectKind::Key, &message.key))?;
    Ok((ctx.decrypt_key(found)?, CaKey::clone(found)))
}

/// Parses a PEM bundle, and checks each certificate against its private key if that is available.
fn import(ctx: &CaContext, text: &str, key_name: &str, source: CaSource) -> Result<(Vec<CaKey>, Vec<Issuer>), Rejection> {
    let (certificates, keys) = parse_bundle(text).map_err(Rejection::Invalid)?;
    if source == CaSource::Signed && !keys.is_empty() {
        return Err(Rejection::invalid(
            "private keys found in the PEM bundle but not allowed by the path; use /issuers/import/bundle",
        ));
    }
    if source == CaSource::ForeignKey && (keys.len(), certificates.len()) != (1, 0) {
        return Err(Rejection::invalid("only a single key can be present within the pem_bundle for importing"));
    }
    crate::api::convert::check_count("certificates and keys", certificates.len() + keys.len(), limits::PKI_ISSUERS_MAX)?;
    let mut issuers = Vec::with_capacity(certificates.len());
    for der in &certificates {
        let found = parse_issuer(der, "").map_err(Rejection::Invalid)?;
        check_key_match(&ctx.authority, ctx, &keys, &found)?;
        issuers.push(found);
    }
    let stored = keys.iter().map(|key| ctx.encrypt_key(key, key_name)).collect::<Result<_, _>>()?;
    Ok((stored, issuers))
}

fn check_key_match(ca: &Authority, ctx: &CaContext, keys: &[Key], issuer: &Issuer) -> Result<(), Rejection> {
    if let Some(key) = keys.iter().find(|key| key.id() == issuer.key) {
        return check_issuer(issuer, key).map_err(Rejection::Invalid);
    }
    match ca.keys.get(&issuer.key) {
        Some(key) => check_issuer(issuer, &ctx.decrypt_key(key)?).map_err(Rejection::Invalid),
        None => Ok(()),
    }
}
