//! What may be done with certificate authorities, by whom.

mod issue;
mod issuer_names;

use crate::areas::AreaEvent;
use crate::areas::pki::{
    Adding, Authority, CaKey, Certificate, FOLDER, Issuer, PkiAsk, PkiCommand, PkiEvent, PkiGone, PkiItem, PkiRole, PkiTarget,
    PkiTerms, PkiTermsChange, PkiUpkeep, Signing, Unwanted,
};
use crate::decide::secrets::check_sealed;
use crate::decide::{Answer, Context, Decided, Desk};
use crate::event::Event;
use crate::ids::{ClockTime, EnvironmentName, PkiName, SerialNumber, Stamp};
use crate::limits;
use crate::operation::{ACL_LEVEL, Operation};
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::state::State;
use std::sync::Arc;

pub(super) fn decide(desk: &Desk<'_>, command: &PkiCommand) -> Decided {
    match command {
        PkiCommand::List { environment } => {
            desk.state.check_level(Operation::PkiList)?;
            desk.list(environment.clone(), FOLDER.to_owned(), Operation::PkiList)
        }
        PkiCommand::Of { environment, authority, ask } => {
            let (on, known) = permitted(desk, (environment, authority), ask)?;
            decide_of(desk, on, &known, ask)
        }
    }
}

/// Refuses a repeated request if the caller has lost the right to it. The path of that right depends on what the authority has now.
pub(super) fn permit_again(desk: &Desk<'_>, command: &PkiCommand) -> Result<(), Rejection> {
    match command {
        // A list is made anew each time.
        PkiCommand::List { .. } => Ok(()),
        PkiCommand::Of { environment, authority, ask } => permitted(desk, (environment, authority), ask).map(drop),
    }
}

/// Refuses what the caller may not ask of the authority. Returns where it is asked, and the authority as it is now.
fn permitted(
    desk: &Desk<'_>,
    (environment, authority): (&EnvironmentName, &PkiName),
    ask: &PkiAsk,
) -> Result<(PkiTarget, Arc<Authority>), Rejection> {
    let known = known(desk.state, environment, authority);
    let on = PkiTarget::new(environment, authority, ask.place_at(&known))?;
    desk.permit_operation(on.operation, environment, on.subject.clone())?;
    for path in ask.besides() {
        let other = PkiTarget::new(environment, authority, (on.operation, known.titled(&path)))?;
        desk.permit_operation(other.operation, environment, other.subject)?;
    }
    Ok((on, known))
}

/// What somebody asks of an authority who may.
fn decide_of(desk: &Desk<'_>, on: PkiTarget, known: &Authority, ask: &PkiAsk) -> Decided {
    let now = desk.context.clock;
    match ask {
        PkiAsk::Look { .. } => done(PkiEvent::Looked { on }),
        PkiAsk::Add { how, keys, issuers } => add(desk, on, known, *how, (keys, issuers)),
        PkiAsk::Configure(change) => {
            check_room(desk.state, &on)?;
            if let Some(issuer) = &change.issuer {
                // From now on this certificate signs for all roles that name none.
                issuer_names::check_not_denied(desk, &on, known.issuer_title(issuer))?;
            }
            let terms = changed(known, change, now)?;
            changes(on, vec![PkiItem::Terms(Arc::new(terms))], Vec::new())
        }
        PkiAsk::ChangeIssuer { issuer, name, revokes } => {
            let issuer = Issuer::clone(issuer_of(known, issuer)?);
            if let Some(name) = name {
                issuer_names::permit_renaming(desk, &on, known, (&issuer, name.as_str()))?;
            }
            change_issuer(on, known, issuer, name.as_ref(), revokes.then_some(now))
        }
        PkiAsk::Delete(unwanted) => {
            let is_ended = |issuer: &&Arc<Issuer>| match unwanted {
                Unwanted::Everything | Unwanted::Issuers => true,
                Unwanted::Key(key) => known.key(key).is_some_and(|key| key.id == issuer.key),
                Unwanted::Issuer(_) | Unwanted::Role(_) => false,
            };
            for issuer in known.issuers.values().filter(is_ended) {
                issuer_names::check_not_denied(desk, &on, known.issuer_title(issuer.id.as_str()))?;
            }
            delete(on, known, unwanted, now)
        }
        PkiAsk::PutRole(role) => {
            // Whoever makes a role decides what others have signed. So he must be allowed to have anything signed, by the same issuer.
            permit_signing(desk, &on, known, &role.issuer)?;
            check_room(desk.state, &on)?;
            put_role(on, known, role, desk.context.stamp)
        }
        PkiAsk::Issue(issuing) => {
            if !issuing.signing.is_by_role() {
                issuer_names::check_signer(desk, &on, known, (issuing.signing, issuing.issuer.as_str()))?;
            }
            issue::issue(desk, on, known, issuing)
        }
        PkiAsk::Revoke { serial } => revoke(on, known, serial, now),
        PkiAsk::Tidy { older_than_ms } => tidy(on, known, *older_than_ms, desk.context),
        PkiAsk::NextCrl => next_crl(on, known, now),
        PkiAsk::RenameKey { key, name } => rename_key(desk, on, known, key, name),
    }
}

pub(super) fn upkeep(state: &State, context: &Context, upkeep: &PkiUpkeep) -> Decided {
    let (environment, authority, place) = upkeep.place();
    let on = PkiTarget::new(environment, authority, place)?;
    let (known, now) = (known(state, environment, authority), context.clock);
    match upkeep {
        PkiUpkeep::Keep { keys, .. } => keep(state, on, &known, keys),
        PkiUpkeep::NextCrl { .. } if !known.terms().is_crl_due(now) => {
            Err(Rejection::invalid("the revocation list does not need to be renewed yet"))
        }
        PkiUpkeep::NextCrl { .. } => next_crl(on, &known, now),
        PkiUpkeep::Tidy { .. } => tidy(on, &known, limits::PKI_KEPT_MS, context),
    }
}

fn done(event: PkiEvent) -> Decided {
    Ok((vec![Event::Area(AreaEvent::Pki(event))], Answer::Done))
}

fn changes(on: PkiTarget, put: Vec<PkiItem>, gone: Vec<PkiGone>) -> Decided {
    done(PkiEvent::Changed { on, put, gone })
}

/// The authority as it is; one that nobody has used yet has nothing.
fn known(state: &State, environment: &EnvironmentName, authority: &PkiName) -> Arc<Authority> {
    state.areas.pki.authority(environment, authority).cloned().unwrap_or_default()
}

/// Whether the environment has room for an authority that is new.
fn check_room(state: &State, on: &PkiTarget) -> Result<(), Rejection> {
    let (pki, environment, most) = (&state.areas.pki, &on.environment, limits::PKI_AUTHORITIES_MAX);
    if pki.authority(environment, &on.authority).is_some() || pki.authorities(environment).count() < most {
        return Ok(());
    }
    Err(Rejection::Limit(format!("{environment} has {most} certificate authorities already")))
}

fn issuer_of<'a>(known: &'a Authority, reference: &str) -> Result<&'a Arc<Issuer>, Rejection> {
    let called = if reference.is_empty() { "default" } else { reference };
    known.issuer(reference).ok_or_else(|| Rejection::not_found("issuer", called))
}

/// Takes keys and certificates in. What is there already stays as it is.
fn add(desk: &Desk<'_>, on: PkiTarget, known: &Authority, how: Adding, (keys, issuers): (&[CaKey], &[Issuer])) -> Decided {
    check_room(desk.state, &on)?;
    permit_sharing_keys(desk, &on, known, how, (keys, issuers))?;
    let sealed_by = &desk.state.environment(&on.environment)?.about.keys;
    let (mut new_keys, mut new_issuers) = (Vec::new(), Vec::new());
    for key in keys.iter().filter(|key| !known.keys.contains_key(&key.id)) {
        if key.sealed.payload_bytes() > limits::TRANSIT_VERSION_BYTES_MAX {
            return Err(Rejection::Limit(format!("a key is at most {} bytes", limits::TRANSIT_VERSION_BYTES_MAX)));
        }
        check_sealed(&key.sealed, sealed_by)?;
        check_title(&key.name, known.key(&key.name))?;
        new_keys.push(key);
    }
    for issuer in issuers.iter().filter(|issuer| !known.issuers.contains_key(&issuer.id)) {
        check_der(&issuer.certificate)?;
        check_title(&issuer.name, known.issuer(&issuer.name))?;
        issuer_names::permit_name(desk, &on, known, &issuer.name)?;
        new_issuers.push(issuer);
    }
    let most = limits::PKI_ISSUERS_MAX;
    if known.keys.len() + new_keys.len() > most || known.issuers.len() + new_issuers.len() > most {
        return Err(Rejection::Limit(format!(
            "a certificate authority can have at most {most} keys and {most} issuer certificates"
        )));
    }
    let has_key = |issuer: &&Issuer| known.keys.contains_key(&issuer.key) || keys.iter().any(|key| key.id == issuer.key);
    if how == Adding::Signed && !issuers.iter().any(|issuer| has_key(&issuer)) {
        return Err(Rejection::invalid("none of this certificate authority's keys matches the certificate"));
    }
    let mut put: Vec<PkiItem> = new_keys.into_iter().map(|key| PkiItem::Key(Arc::new(key.clone()))).collect();
    if let Adding::Root { .. } = how {
        let roots = new_issuers.iter().map(|root| PkiItem::Certificate(Arc::new(own(root, desk.context.request))));
        put.extend(roots);
    }
    if known.issuer("").is_none()
        && let Some(first) = issuers.iter().find(has_key)
    {
        let terms = PkiTerms { issuer: first.id.to_string(), ..known.terms() };
        put.push(PkiItem::Terms(Arc::new(terms.with_next_crl(desk.context.clock))));
    }
    put.extend(new_issuers.into_iter().map(|issuer| PkiItem::Issuer(Arc::new(issuer.clone()))));
    let event = PkiEvent::Changed { on, put, gone: Vec::new() };
    issue::made(event, desk.seq(0))
}

/// Refuses a second certificate for a key if the caller may not have just anything signed by the first one.
///
/// What a key signs is valid under every certificate that has this key. A certificate that another authority has signed for it counts, too: the
/// key signs for whoever may use that one.
fn permit_sharing_keys(
    desk: &Desk<'_>,
    on: &PkiTarget,
    known: &Authority,
    how: Adding,
    (keys, issuers): (&[CaKey], &[Issuer]),
) -> Result<(), Rejection> {
    let requested = keys.iter().filter(|_| matches!(how, Adding::Request { .. })).map(|key| &key.id);
    let new = issuers.iter().filter(|issuer| !known.issuers.contains_key(&issuer.id)).map(|issuer| &issuer.key);
    let shared: Vec<&PkiName> = requested.chain(new).collect();
    let others = known.issuers.values().filter(|issuer| shared.contains(&&issuer.key));
    others.map(|issuer| issuer.id.as_str()).try_for_each(|issuer| permit_signing(desk, on, known, issuer))
}

/// The root certificate among those that the authority has signed.
fn own(root: &Issuer, request: crate::ids::RequestId) -> Certificate {
    Certificate {
        serial: root.serial.clone(),
        issuer: root.id.clone(),
        role: None,
        name: root.subject.clone(),
        der: root.certificate.clone(),
        begins: root.begins,
        ends: root.ends,
        revoked: None,
        request,
    }
}

fn check_der(der: &[u8]) -> Result<(), Rejection> {
    if der.len() <= limits::CERTIFICATE_BYTES_MAX {
        return Ok(());
    }
    Err(Rejection::Limit(format!("a certificate has {} bytes at most", limits::CERTIFICATE_BYTES_MAX)))
}

/// Refuses a name that a certificate or key cannot get. `found` is what the authority has under this name already.
fn check_title<T>(title: &str, found: Option<&T>) -> Result<(), Rejection> {
    if title.is_empty() {
        return Ok(());
    }
    PkiName::parse(title)?;
    if title == "default" || found.is_some() {
        return Err(Rejection::Exists { what: "name".into(), name: title.to_owned() });
    }
    Ok(())
}

fn changed(known: &Authority, change: &PkiTermsChange, now: ClockTime) -> Result<PkiTerms, Rejection> {
    let mut terms = known.terms();
    if let Some(issuer) = &change.issuer {
        terms.issuer = issuer_of(known, issuer)?.id.to_string();
    }
    for (wanted, urls) in [
        (&change.issuing_urls, &mut terms.issuing_urls),
        (&change.crl_urls, &mut terms.crl_urls),
        (&change.ocsp_urls, &mut terms.ocsp_urls),
    ] {
        let Some(wanted) = wanted else { continue };
        let is_url = |url: &String| {
            url.contains("://") && url.len() <= limits::PKI_TEXT_BYTES_MAX && url.bytes().all(|byte| byte.is_ascii_graphic())
        };
        if wanted.len() > 8 || !wanted.iter().all(is_url) {
            return Err(Rejection::invalid("name at most 8 URLs, such as http://pki.example.org/crl"));
        }
        urls.clone_from(wanted);
    }
    if let Some(ttl_ms) = change.crl_ttl_ms {
        if !(limits::CRL_MS_MIN..=limits::CRL_MS_MAX).contains(&ttl_ms) {
            return Err(Rejection::invalid("a certificate revocation list must be valid for between a minute and a year"));
        }
        terms.crl_ttl_ms = ttl_ms;
    }
    terms.crl_off = change.crl_off.unwrap_or(terms.crl_off);
    let is_about_crl = change.crl_ttl_ms.is_some() || change.crl_off.is_some();
    Ok(if is_about_crl { terms.with_next_crl(now) } else { terms })
}

fn change_issuer(
    on: PkiTarget,
    known: &Authority,
    mut issuer: Issuer,
    name: Option<&String>,
    revoked: Option<ClockTime>,
) -> Decided {
    if let Some(name) = name.filter(|name| **name != issuer.name) {
        check_title(name, known.issuer(name))?;
        issuer.name.clone_from(name);
    }
    let mut put = Vec::new();
    if let Some(now) = revoked.filter(|_| issuer.revoked.is_none()) {
        let revoked = Some(now.as_stamp());
        issuer.revoked = revoked;
        // Where another certificate of this authority has signed it, that one's list names it.
        let signed =
            known.certificates.get(&issuer.serial).filter(|signed| signed.issuer != issuer.id && signed.revoked.is_none());
        put.extend(signed.map(|signed| PkiItem::Certificate(Arc::new(Certificate { revoked, ..Certificate::clone(signed) }))));
        put.push(PkiItem::Terms(Arc::new(known.terms().with_next_crl(now))));
    }
    put.push(PkiItem::Issuer(Arc::new(issuer)));
    changes(on, put, Vec::new())
}

fn rename_key(desk: &Desk<'_>, on: PkiTarget, known: &Authority, reference: &str, name: &str) -> Decided {
    desk.state.check_feature(ACL_LEVEL, "renaming a key")?;
    let key = known.key(reference).ok_or_else(|| Rejection::not_found("key", reference))?;
    if key.name == name {
        return done(PkiEvent::Looked { on });
    }
    check_title(name, known.key(name))?;
    issuer_names::permit_renaming_key(desk, &on, name)?;
    let renamed = CaKey { name: name.to_owned(), ..CaKey::clone(key) };
    changes(on, vec![PkiItem::Key(Arc::new(renamed))], Vec::new())
}

fn delete(on: PkiTarget, known: &Authority, unwanted: &Unwanted, now: ClockTime) -> Decided {
    let without = |issuer: &str| {
        let terms = known.terms();
        let is_default = terms.issuer == issuer;
        is_default.then(|| PkiItem::Terms(Arc::new(PkiTerms { issuer: String::new(), ..terms }.with_next_crl(now))))
    };
    let missing = |what: &str, name: &str| Rejection::not_found(what, name);
    match unwanted {
        Unwanted::Everything if *known == Authority::default() => Err(missing("certificate authority", on.authority.as_str())),
        Unwanted::Everything => done(PkiEvent::Deleted { on }),
        Unwanted::Issuers => {
            let gone = known.issuers.keys().cloned().map(PkiGone::Issuer).chain(known.keys.keys().cloned().map(PkiGone::Key));
            let gone: Vec<PkiGone> = gone.collect();
            if gone.is_empty() {
                return done(PkiEvent::Looked { on });
            }
            changes(on, without(&known.terms().issuer).into_iter().collect(), gone)
        }
        Unwanted::Issuer(reference) => {
            let id = issuer_of(known, reference)?.id.clone();
            changes(on, without(id.as_str()).into_iter().collect(), vec![PkiGone::Issuer(id)])
        }
        Unwanted::Key(reference) => {
            let key = known.key(reference).ok_or_else(|| missing("key", reference))?;
            changes(on, Vec::new(), vec![PkiGone::Key(key.id.clone())])
        }
        Unwanted::Role(name) if !known.roles.contains_key(name) => Err(missing("role for certificates", name.as_str())),
        Unwanted::Role(name) => changes(on, Vec::new(), vec![PkiGone::Role(name.clone())]),
    }
}

/// Refuses a caller who may not have just anything signed by this certificate.
fn permit_signing(desk: &Desk<'_>, on: &PkiTarget, known: &Authority, issuer: &str) -> Result<(), Rejection> {
    let signing = Signing::Verbatim.place_by(known, None, issuer);
    let signing = PkiTarget::new(&on.environment, &on.authority, signing)?;
    desk.permit(Capability::Update, &on.environment, signing.subject)?;
    issuer_names::check_signer(desk, on, known, (Signing::Verbatim, issuer))
}

fn put_role(on: PkiTarget, known: &Authority, role: &PkiRole, now: Stamp) -> Decided {
    role.check()?;
    let old = known.roles.get(&role.name);
    if old.is_none() && known.roles.len() >= limits::PKI_ROLES_MAX {
        return Err(Rejection::Limit(format!("a certificate authority can have at most {} roles", limits::PKI_ROLES_MAX)));
    }
    let version = old.map_or(0, |old| old.version) + 1;
    let role = PkiRole { version, updated: now, is_boundless: false, ..role.clone() };
    changes(on, vec![PkiItem::Role(Arc::new(role))], Vec::new())
}

fn revoke(on: PkiTarget, known: &Authority, serial: &SerialNumber, now: ClockTime) -> Decided {
    let found = known.certificates.get(serial).ok_or_else(|| Rejection::not_found("certificate with serial", serial))?;
    if known.issuers.values().any(|issuer| issuer.serial == *serial) {
        return Err(Rejection::invalid("adding an issuer to its own CRL is not allowed: revoke the issuer instead"));
    }
    if found.revoked.is_some() {
        return done(PkiEvent::Looked { on });
    }
    let revoked = Certificate { revoked: Some(now.as_stamp()), ..Certificate::clone(found) };
    let terms = known.terms().with_next_crl(now);
    changes(on, vec![PkiItem::Certificate(Arc::new(revoked)), PkiItem::Terms(Arc::new(terms))], Vec::new())
}

fn tidy(on: PkiTarget, known: &Authority, older_than_ms: u64, context: &Context) -> Decided {
    let (now, retention) = (context.clock, context.retention.as_stamp());
    let ended = known.certificates.values().filter(|certificate| certificate.ends.plus_ms(older_than_ms) <= retention);
    let ended: Vec<_> = ended.take(limits::PKI_TIDIED_MAX).collect();
    if ended.is_empty() {
        return done(PkiEvent::Looked { on });
    }
    // The list of revoked certificates names those no more.
    let is_listed = ended.iter().any(|certificate| certificate.revoked.is_some());
    let put = is_listed.then(|| PkiItem::Terms(Arc::new(known.terms().with_next_crl(now)))).into_iter().collect();
    changes(on, put, ended.into_iter().map(|certificate| PkiGone::Certificate(certificate.serial.clone())).collect())
}

fn next_crl(on: PkiTarget, known: &Authority, now: ClockTime) -> Decided {
    if known.issuers.is_empty() {
        return Err(Rejection::not_found("issuer", "default"));
    }
    changes(on, vec![PkiItem::Terms(Arc::new(known.terms().with_next_crl(now)))], Vec::new())
}

/// Keys that are gone, or were brought along before, are left out.
fn keep(state: &State, on: PkiTarget, known: &Authority, keys: &[(PkiName, crate::sealed::Sealed)]) -> Decided {
    let sealed_by = &state.environment(&on.environment)?.about.keys;
    let mut put = Vec::new();
    for (id, sealed) in keys {
        let Some(key) = known.keys.get(id) else { continue };
        if key.sealed.seal.is_renewed_by(&sealed.seal) {
            check_sealed(sealed, sealed_by)?;
            put.push(PkiItem::Key(Arc::new(CaKey { sealed: sealed.clone(), ..CaKey::clone(key) })));
        }
    }
    if put.is_empty() {
        return Err(Rejection::invalid("the certificate authority's keys changed while they were being re-encrypted"));
    }
    changes(on, put, Vec::new())
}
