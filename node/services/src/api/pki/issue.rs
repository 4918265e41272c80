//! A certificate is signed by the node that takes the request, and shown once its record has committed.

use super::context::Bench;
use super::{PkiService, Place, command, specs, to_proto};
use crate::pki::{Key, Requested, certificate_pem, chain, requested, self_issued, serial, sign, sign_request};
use crate::request::{Asked, Caller, Done, TRIES};
use node_core::status::Refused;
use node_domain::areas::pki::{Authority, Certificate, Issuer, Issuing, PkiAsk, PkiKeyKind, PkiRole, Signing, Wish};
use node_domain::ids::PkiName;
use node_domain::operation::Operation;
use node_domain::{Answer, Rejection};
use proto::v1;
use std::sync::Arc;

/// What is to be signed.
#[derive(Clone)]
struct Order {
    signing: Signing,
    role: Option<PkiName>,
    /// Who signs; empty: as the role says.
    issuer: String,
    about: About,
}

/// For whose key.
#[derive(Clone)]
enum About {
    /// One that the node makes, of this kind where the role allows any.
    New(Box<v1::IssueCertificateRequest>),
    /// The caller's.
    Known(Box<v1::SignCertificateRequest>),
}

/// A certificate that nobody has seen yet.
struct Made {
    issuing: Issuing,
    certificate: Certificate,
    key: Option<Key>,
    issuer: Arc<Issuer>,
}

impl PkiService {
    pub(super) async fn issued(
        &self,
        caller: &Caller,
        message: &v1::IssueCertificateRequest,
    ) -> Result<v1::IssuedCertificate, Refused> {
        let order = PkiName::parse(&message.role).map(|role| Order {
            signing: Signing::Issued,
            role: Some(role),
            issuer: message.issuer.clone(),
            about: About::New(Box::new(message.clone())),
        });
        let now_ms = self.0.authn.clock.now().as_ms();
        let issued = self.made(caller, message, order.map_err(Rejection::from)).await?;
        Ok(crate::api::warnings::with_certificate(message.wish.as_ref(), now_ms, issued))
    }

    pub(super) async fn signed(
        &self,
        caller: &Caller,
        message: &v1::SignCertificateRequest,
    ) -> Result<v1::IssuedCertificate, Refused> {
        let signing = match message.kind() {
            v1::SigningKind::Unspecified => Signing::Requested,
            v1::SigningKind::Verbatim => Signing::Verbatim,
            v1::SigningKind::Authority => Signing::Authority,
            v1::SigningKind::SelfIssued => Signing::SelfIssued,
        };
        let role = if message.role.is_empty() { Ok(None) } else { PkiName::parse(&message.role).map(Some) };
        let order = role.map(|role| Order {
            signing,
            role,
            issuer: message.issuer.clone(),
            about: About::Known(Box::new(message.clone())),
        });
        let now_ms = self.0.authn.clock.now().as_ms();
        let issued = self.made(caller, message, order.map_err(Rejection::from)).await?;
        Ok(crate::api::warnings::with_certificate(message.wish.as_ref(), now_ms, issued))
    }

    /// Signs, has it recorded, and shows it. Where the role has changed meanwhile, it is signed anew.
    async fn made<T: super::OfAuthority>(
        &self,
        caller: &Caller,
        message: &T,
        order: Result<Order, Rejection>,
    ) -> Result<v1::IssuedCertificate, Refused> {
        let mut tries = TRIES;
        loop {
            tries -= 1;
            let (ask, made) = match self.prepared(caller, message, &order).await {
                Ok((place, made)) => (Ok(command(place, PkiAsk::Issue(made.issuing.clone()))), Some(made)),
                Err(rejection) => (Err(rejection), None),
            };
            let done = match self.0.decided(&caller.retrying_conflicts(tries > 0), message as &(dyn Asked + Sync), ask).await? {
                Err(Rejection::Conflict { .. }) if tries > 0 => continue,
                decided => decided.map_err(|rejection| self.0.refusal(caller, rejection))?,
            };
            // Only a request that is asked for the first time is answered with its record.
            let known = self.known(message, &done)?;
            return match (made, &done.answer) {
                (Some(made), Answer::Versions(_)) => Ok(shown(&known, made, done.index)),
                _ => shown_again(caller, &known, done.index),
            };
        }
    }

    async fn prepared<T: super::OfAuthority>(
        &self,
        caller: &Caller,
        message: &T,
        order: &Result<Order, Rejection>,
    ) -> Result<(Place, Made), Rejection> {
        let (order, place) = (order.clone()?, message.place()?);
        let bench = Bench::new(&self.0, caller, &place, self.path(caller, &place, &order).await?).await?;
        Ok((place, bench.work(move |bench| order.make(bench)).await?))
    }

    /// What is done, and the path of that below the authority.
    async fn path(
        &self,
        caller: &Caller,
        (environment, authority): &Place,
        order: &Order,
    ) -> Result<(Operation, String), Rejection> {
        let role = order.role.as_ref();
        if order.issuer.is_empty() && (role.is_none() || order.signing.is_by_role()) {
            return Ok(order.signing.place(role));
        }
        if !order.issuer.is_empty() {
            PkiName::parse(&order.issuer)?;
        }
        // An old state may not know yet which issuer the role names.
        self.0.check_known(caller).await?;
        let view = self.0.catch_up(caller).await;
        let known = view.state.areas().pki.authority(environment, authority).cloned().unwrap_or_default();
        Ok(order.signing.place_by(&known, role, &order.issuer))
    }

    fn known<T: super::OfAuthority>(&self, message: &T, done: &Done) -> Result<Arc<Authority>, Refused> {
        let (environment, authority) = message.place()?;
        Ok(done.view.state.areas().pki.authority(&environment, &authority).cloned().unwrap_or_default())
    }
}

/// What the same request led to before. Its key was told then, and is nowhere any more.
fn shown_again(caller: &Caller, known: &Authority, index: u64) -> Result<v1::IssuedCertificate, Refused> {
    let lost =
        || Refused::aborted("this request was already answered, and its certificate was not stored: retry with a new request id");
    let signed = known.made_by(&caller.ask.request).ok_or_else(lost)?;
    let above = known.issuers.get(&signed.issuer).map(|issuer| chain(known, issuer)).unwrap_or_default();
    Ok(v1::IssuedCertificate {
        certificate: Some(to_proto::certificate(signed, index)),
        chain: above.iter().map(|der| certificate_pem(der)).collect(),
        index,
        ..v1::IssuedCertificate::default()
    })
}

fn shown(known: &Authority, made: Made, index: u64) -> v1::IssuedCertificate {
    let kind = made.issuing.wish.key;
    v1::IssuedCertificate {
        certificate: Some(to_proto::certificate(&made.certificate, index)),
        chain: chain(known, &made.issuer).iter().map(|der| certificate_pem(der)).collect(),
        private_key: made.key.map(|key| std::mem::take(&mut *key.pem())).unwrap_or_default(),
        r#type: kind.family.word().to_owned(),
        bits: kind.bits,
        index,
        warnings: Vec::new(),
    }
}

impl Order {
    fn make(self, bench: &Bench) -> Result<Made, Rejection> {
        let role = self.role.as_ref().map(|name| bench.role(name)).transpose()?;
        let limits = match role {
            Some(role) if self.signing.is_by_role() => PkiRole::clone(role),
            None if self.signing.is_by_role() => return Err(Rejection::invalid("name a role")),
            role => PkiRole::boundless(role.map(|role| &**role)),
        };
        let reference = if self.issuer.is_empty() { role.map_or("", |role| role.issuer.as_str()) } else { &self.issuer };
        let (issuer, ca_key) = bench.signer(reference)?;
        let latest = (!self.signing.may_outlast()).then_some(issuer.ends);
        let (terms, number) = (bench.terms_for(issuer), serial(bench.door.sealing.entropy()));
        let version = role.map(|role| (role.name.clone(), role.version));
        let (wish, draft, der, key) = match &self.about {
            About::New(message) => {
                let wish = bench.within_mount(specs::parse(message.wish.as_ref(), kind(&limits, message)?)?, limits.ttl_ms);
                let draft = limits.draft(&wish, bench.now, latest)?;
                let key = Key::draw(wish.key).map_err(Rejection::NodeFault)?;
                let der = sign(&draft, key.pair(), (issuer, &ca_key), &terms, &number).map_err(Rejection::Invalid)?;
                (wish, draft, der, Some(key))
            }
            About::Known(message) => {
                let request = read(message, self.signing)?;
                let wish = bench.within_mount(wanted(message, &request, self.signing, role.map(|role| &**role))?, limits.ttl_ms);
                let draft = limits.draft(&wish, bench.now, latest)?;
                let der = sign_request(&draft, &request, (issuer, &ca_key), &terms, &number).map_err(Rejection::Invalid)?;
                (wish, draft, der, None)
            }
        };
        let (signing, issuer, now) = (self.signing, issuer.clone(), bench.now);
        let issuing = Issuing { signing, role: version, issuer: issuer.id.clone(), wish, now, serial: number, der: der.into() };
        let certificate = issuing.certificate(&draft, &issuer.id, [0; 16]);
        Ok(Made { issuing, certificate, key, issuer })
    }
}

/// The kind of a key that the node makes.
fn kind(role: &PkiRole, message: &v1::IssueCertificateRequest) -> Result<PkiKeyKind, Rejection> {
    match role.key {
        Some(kind) => Ok(kind),
        None if message.r#type.is_empty() => Err(Rejection::invalid(
            "role key type \"any\" not allowed for issuing certificates without key_type: specify key_type",
        )),
        None => PkiKeyKind::parse(&message.r#type, message.bits),
    }
}

fn read(message: &v1::SignCertificateRequest, signing: Signing) -> Result<Requested, Rejection> {
    let read = if signing == Signing::SelfIssued { self_issued(&message.request) } else { requested(&message.request) };
    read.map_err(Rejection::Invalid)
}

fn wanted(
    message: &v1::SignCertificateRequest,
    request: &Requested,
    signing: Signing,
    role: Option<&PkiRole>,
) -> Result<Wish, Rejection> {
    let mut said = specs::parse(message.wish.as_ref(), request.wish.key)?;
    if signing == Signing::Authority {
        said.rank = specs::rank(message.path_length, &message.domains)?;
    }
    specs::merged(said, request, signing, (role.filter(|_| signing == Signing::Requested), message.as_requested))
}
