//! Keys and certificates of an authority itself.

use super::context::Bench;
use super::{PkiService, specs, to_proto};
use crate::pki::{Key, bundle, check_issuer, is_root, issuer, renewed_root, repeated, request, root, serial};
use crate::request::Caller;
use crate::transit::pem;
use node_core::status::Refused;
use node_domain::areas::pki::{Adding, Authority, CaKey, Issuer, PkiAsk, PkiKeyKind, PkiRole, Wish};
use node_domain::ids::PkiName;
use node_domain::{Answer, Rejection, limits};
use proto::v1;

/// How long a root is valid where nobody says it, in milliseconds: ten years.
const ROOT_MS: u64 = 10 * 365 * 24 * 60 * 60 * 1000;

/// What an authority gets, and what only this answer has.
struct Created {
    key: CaKey,
    issuer: Option<Issuer>,
    request: String,
    private_key: zeroize::Zeroizing<String>,
}

impl PkiService {
    pub(super) async fn created(
        &self,
        caller: &Caller,
        message: &v1::CreatePkiRequest,
    ) -> Result<v1::CreatePkiResponse, Refused> {
        let is_exported = message.exported;
        let how = match (message.key_only, message.intermediate) {
            (true, _) => Adding::Key { is_exported },
            (_, true) => Adding::Request { is_exported },
            _ => Adding::Root { is_exported },
        };
        let made = self.bench(caller, message, how).await;
        let made = match made {
            Ok(bench) => {
                let message = message.clone();
                bench.work(move |bench| create(bench, &message)).await
            }
            Err(rejection) => Err(rejection),
        };
        let ask = made.as_ref().map_err(Clone::clone).map(|made| PkiAsk::Add {
            how,
            keys: vec![made.key.clone()],
            issuers: made.issuer.iter().cloned().collect(),
        });
        let (done, known) = self.ask(caller, message, ask).await?;
        let made = made?;
        if let Answer::Versions(_) = &done.answer {
            let Created { key, issuer, request, mut private_key } = made;
            let private_key = if is_exported { std::mem::take(&mut *private_key) } else { String::new() };
            let issuer = issuer.map(|issuer| to_proto::issuer(&known, &issuer));
            return Ok(v1::CreatePkiResponse { issuer, key: Some(to_proto::key(&key)), request, private_key, index: done.index });
        }
        // The same request was answered before.
        let lost =
            || Refused::aborted("this request was already answered, and the response is lost: retry with a new request id");
        let root = known.made_by(&caller.ask.request).and_then(|signed| known.issuers.get(&signed.issuer)).ok_or_else(lost)?;
        let key = known.keys.get(&root.key).map(|key| to_proto::key(key));
        Ok(v1::CreatePkiResponse { issuer: Some(to_proto::issuer(&known, root)), key, index: done.index, ..Default::default() })
    }

    async fn bench<T: super::OfAuthority>(&self, caller: &Caller, message: &T, how: Adding) -> Result<Bench, Rejection> {
        Bench::new(&self.0, caller, &message.place()?, how.place()).await
    }

    pub(super) async fn imported(
        &self,
        caller: &Caller,
        message: &v1::ImportPkiRequest,
    ) -> Result<v1::ImportPkiResponse, Refused> {
        let how = match (message.key_only, message.signed) {
            (true, _) => Adding::ForeignKey,
            (_, true) => Adding::Signed,
            _ => Adding::Bundle,
        };
        let key_name = message.key_name.clone();
        let read = match self.bench(caller, message, how).await {
            Ok(bench) => {
                let text = zeroize::Zeroizing::new(message.bundle.clone());
                bench.work(move |bench| Ok((import(bench, (&text, &key_name), how)?, bench.authority.clone()))).await
            }
            Err(rejection) => Err(rejection),
        };
        let ask = read.as_ref().map_err(Clone::clone).map(|((keys, issuers), _)| PkiAsk::Add {
            how,
            keys: keys.clone(),
            issuers: issuers.clone(),
        });
        let (done, _) = self.ask(caller, message, ask).await?;
        let ((keys, issuers), before) = read?;
        let told = |ids: Vec<(PkiName, bool)>| {
            let (known, new): (Vec<_>, Vec<_>) = ids.into_iter().partition(|(_, is_known)| *is_known);
            let text = |ids: Vec<(PkiName, bool)>| ids.into_iter().map(|(id, _)| id.to_string()).collect::<Vec<_>>();
            (text(new), text(known))
        };
        let (keys, known_keys) = told(keys.into_iter().map(|key| (key.id.clone(), before.keys.contains_key(&key.id))).collect());
        let issuers = issuers.into_iter().map(|issuer| (issuer.id.clone(), before.issuers.contains_key(&issuer.id)));
        let (issuers, known_issuers) = told(issuers.collect());
        Ok(v1::ImportPkiResponse { issuers, keys, known_issuers, known_keys, index: done.index })
    }
}

fn create(bench: &Bench, message: &v1::CreatePkiRequest) -> Result<Created, Rejection> {
    if !message.renews.is_empty() {
        return renew(bench, message);
    }
    let (key, kept) = key(bench, message)?;
    if message.key_only {
        return Ok(Created { key: kept, issuer: None, request: String::new(), private_key: key.pem() });
    }
    let kind = kept.kind;
    let mut wish = bench.within_mount(specs::parse(message.wish.as_ref(), kind)?, ROOT_MS);
    wish.rank = specs::rank(message.path_length, &message.domains)?;
    if wish.ttl_ms == 0 {
        wish.ttl_ms = ROOT_MS;
    }
    let draft = PkiRole::boundless(None).draft(&wish, bench.now, None)?;
    if message.intermediate {
        let der = request(&draft, &key).map_err(Rejection::Invalid)?;
        let request = pem("CERTIFICATE REQUEST", &der).to_string();
        return Ok(Created { key: kept, issuer: None, request, private_key: key.pem() });
    }
    let number = serial(bench.door.sealing.entropy());
    let der = root(&draft, &key, &bench.authority.terms(), &number).map_err(Rejection::Invalid)?;
    let issuer = issuer(&der, &message.issuer_name).map_err(Rejection::NodeFault)?;
    Ok(Created { key: kept, issuer: Some(issuer), request: String::new(), private_key: key.pem() })
}

/// A new certificate for an existing issuer, or the request for one.
fn renew(bench: &Bench, message: &v1::CreatePkiRequest) -> Result<Created, Rejection> {
    let ttl_ms = message.wish.as_ref().map_or(0, |wish| wish.ttl_ms);
    let v1::CreatePkiRequest { environment, authority, intermediate, issuer_name, renews, wish, .. } = message.clone();
    let wish = wish.map(|_| v1::CertificateWish { ttl_ms, ..Default::default() });
    if *message
        != (v1::CreatePkiRequest { environment, authority, wish, intermediate, issuer_name, renews, ..Default::default() })
    {
        return Err(Rejection::invalid(
            "a renewal keeps the key, subject and constraints: set only the lifetime and the issuer name",
        ));
    }
    let old = bench.authority.issuer(&message.renews).ok_or_else(|| Rejection::not_found("issuer", &message.renews))?;
    let kept = bench.authority.keys.get(&old.key).ok_or_else(|| Rejection::not_found("key of the issuer", &message.renews))?;
    if old.revoked.is_some() {
        return Err(Rejection::invalid("a revoked issuer cannot be renewed: create one with a new key"));
    }
    if !intermediate && !is_root(&old.certificate) {
        return Err(Rejection::invalid("the issuer is not a root: set `intermediate`, and have its parent sign the request"));
    }
    let (key, same) = (bench.open(kept)?, repeated(&old.certificate).map_err(Rejection::Invalid)?);
    if let Some(what) = &same.left_out {
        return Err(Rejection::invalid(format!(
            "the certificate has content that Holdfast cannot repeat ({what}): import a new one"
        )));
    }
    let ttl_ms = if ttl_ms > 0 { ttl_ms } else { old.ends.as_ms().saturating_sub(old.begins.as_ms()) };
    let wish = bench.within_mount(Wish { ttl_ms, begins: None, ends: None, ..same.wish.clone() }, ROOT_MS);
    let draft = PkiRole::boundless(None).draft(&wish, bench.now, None)?;
    let created = Created { key: CaKey::clone(kept), issuer: None, request: String::new(), private_key: String::new().into() };
    if intermediate {
        let der = request(&draft, &key).map_err(Rejection::Invalid)?;
        return Ok(Created { request: pem("CERTIFICATE REQUEST", &der).to_string(), ..created });
    }
    let number = serial(bench.door.sealing.entropy());
    let der = renewed_root(&draft, (&same, &key), &bench.authority.terms(), &number).map_err(Rejection::Invalid)?;
    Ok(Created { issuer: Some(issuer(&der, &message.issuer_name).map_err(Rejection::NodeFault)?), ..created })
}

/// A new key, or the key of this authority that the request names.
fn key(bench: &Bench, message: &v1::CreatePkiRequest) -> Result<(Key, CaKey), Rejection> {
    if message.key.is_empty() {
        let word = if message.r#type.is_empty() { "rsa" } else { &message.r#type };
        let key = Key::draw(PkiKeyKind::parse(word, message.bits)?).map_err(Rejection::NodeFault)?;
        let kept = bench.kept(&key, &message.key_name)?;
        return Ok((key, kept));
    }
    if message.exported || message.key_only {
        return Err(Rejection::invalid("an existing key cannot be exported or generated"));
    }
    let known = &bench.authority;
    let usual = || match known.issuer("") {
        Some(issuer) => known.keys.get(&issuer.key),
        None => known.keys.values().next().filter(|_| known.keys.len() == 1),
    };
    let found = if message.key == "default" { usual() } else { known.key(&message.key) };
    let found = found.ok_or_else(|| Rejection::not_found("key", &message.key))?;
    Ok((bench.open(found)?, CaKey::clone(found)))
}

/// What is in a bundle, each certificate held against its key where that is there.
fn import(bench: &Bench, (text, key_name): (&str, &str), how: Adding) -> Result<(Vec<CaKey>, Vec<Issuer>), Rejection> {
    let (certificates, keys) = bundle(text).map_err(Rejection::Invalid)?;
    if how == Adding::Signed && !keys.is_empty() {
        return Err(Rejection::invalid(
            "private keys found in the PEM bundle but not allowed by the path; use /issuers/import/bundle",
        ));
    }
    if how == Adding::ForeignKey && (keys.len(), certificates.len()) != (1, 0) {
        return Err(Rejection::invalid("only a single key can be present within the pem_bundle for importing"));
    }
    crate::api::convert::check_count("certificates and keys", certificates.len() + keys.len(), limits::PKI_ISSUERS_MAX)?;
    let mut issuers = Vec::with_capacity(certificates.len());
    for der in &certificates {
        let found = issuer(der, "").map_err(Rejection::Invalid)?;
        check(&bench.authority, bench, &keys, &found)?;
        issuers.push(found);
    }
    let kept = keys.iter().map(|key| bench.kept(key, key_name)).collect::<Result<_, _>>()?;
    Ok((kept, issuers))
}

fn check(known: &Authority, bench: &Bench, keys: &[Key], issuer: &Issuer) -> Result<(), Rejection> {
    if let Some(key) = keys.iter().find(|key| key.id() == issuer.key) {
        return check_issuer(issuer, key).map_err(Rejection::Invalid);
    }
    match known.keys.get(&issuer.key) {
        Some(key) => check_issuer(issuer, &bench.open(key)?).map_err(Rejection::Invalid),
        None => Ok(()),
    }
}
