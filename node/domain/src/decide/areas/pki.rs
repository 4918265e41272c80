//! Authorizes and decides PKI commands: CA keys, issuers, roles, certificates and CRLs.

mod issue;
mod issuer_names;

use crate::areas::AreaEvent;
use crate::areas::pki::{
    Authority, CaKey, CaSource, Certificate, FOLDER, Issuer, PkiAction, PkiCommand, PkiDeletion, PkiEvent, PkiItem, PkiItemId,
    PkiRole, PkiSettings, PkiSettingsChange, PkiSystemCommand, PkiTarget, SignMode,
};
use crate::decide::secrets::check_sealed;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::{ClockTime, EnvironmentName, PkiName, SerialNumber, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use std::sync::Arc;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &PkiCommand) -> DecideResult {
    match command {
        PkiCommand::List { environment } => ctx.list(environment.clone(), FOLDER.to_owned(), Operation::PkiList),
        PkiCommand::Of { environment, authority, ask: request } => {
            let (target, ca) = authorize(ctx, environment, authority, request)?;
            decide_request(ctx, target, &ca, request)
        }
    }
}

/// Rejects a retried request if the caller has lost the permission. The policy path depends on the CA's current state.
pub(super) fn permit_retry(ctx: &RequestContext<'_>, command: &PkiCommand) -> Result<(), Rejection> {
    match command {
        // A list request is always decided again.
        PkiCommand::List { .. } => Ok(()),
        PkiCommand::Of { environment, authority, ask: request } => authorize(ctx, environment, authority, request).map(drop),
    }
}

/// Authorizes a request to a CA. Returns its target and the CA's current state.
fn authorize(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    authority: &PkiName,
    request: &PkiAction,
) -> Result<(PkiTarget, Arc<Authority>), Rejection> {
    let ca = ca_or_default(ctx.state, environment, authority);
    let (operation, endpoint) = request.endpoint_in(&ca);
    let target = PkiTarget::new(environment, authority, operation, endpoint)?;
    ctx.permit_authority_operation(target.operation, environment, &target.subject)?;
    for path in request.extra_paths() {
        let other = PkiTarget::new(environment, authority, target.operation, ca.canonical_path(&path))?;
        ctx.permit_authority_operation(other.operation, environment, &other.subject)?;
    }
    Ok((target, ca))
}

/// Decides a request that has passed `authorize`.
fn decide_request(ctx: &RequestContext<'_>, target: PkiTarget, ca: &Authority, request: &PkiAction) -> DecideResult {
    let now = ctx.context.clock;
    match request {
        PkiAction::Look { .. } => done(PkiEvent::Looked { on: target }),
        PkiAction::Add { how: source, keys, issuers } => add(ctx, target, ca, *source, keys, issuers),
        PkiAction::Configure(change) => {
            check_ca_limit(ctx.state, &target)?;
            if let Some(issuer) = &change.issuer {
                // The new default issuer signs for all roles that name none.
                issuer_names::check_not_denied(ctx, &target, ca.issuer_label(issuer))?;
            }
            let config = updated_config(ca, change, now)?;
            record_changes(target, vec![PkiItem::Terms(Arc::new(config))], Vec::new())
        }
        PkiAction::ChangeIssuer { issuer, name, revokes } => {
            let issuer = Issuer::clone(find_issuer(ca, issuer)?);
            if let Some(name) = name {
                issuer_names::permit_renaming(ctx, &target, ca, &issuer, name.as_str())?;
            }
            change_issuer(target, ca, issuer, name.as_ref(), revokes.then_some(now))
        }
        PkiAction::Delete(deletion) => {
            let is_affected = |issuer: &&Arc<Issuer>| match deletion {
                PkiDeletion::Everything | PkiDeletion::Issuers => true,
                PkiDeletion::Key(key) => ca.key(key).is_some_and(|key| key.id == issuer.key),
                PkiDeletion::Issuer(_) | PkiDeletion::Role(_) => false,
            };
            for issuer in ca.issuers.values().filter(is_affected) {
                issuer_names::check_not_denied(ctx, &target, ca.issuer_label(issuer.id.as_str()))?;
            }
            delete(target, ca, deletion, now)
        }
        PkiAction::PutRole(role) => {
            // A role controls what others can have signed, so its author needs sign-verbatim permission on the same issuer.
            permit_signing(ctx, &target, ca, &role.issuer)?;
            check_ca_limit(ctx.state, &target)?;
            put_role(target, ca, role, ctx.context.stamp)
        }
        PkiAction::Issue(issuance) => {
            if !issuance.signing.is_role_bound() {
                issuer_names::check_signer(ctx, &target, ca, issuance.signing, issuance.issuer.as_str())?;
            }
            issue::issue(ctx, target, ca, issuance)
        }
        PkiAction::Revoke { serial } => revoke(target, ca, serial, now),
        PkiAction::Tidy { older_than_ms } => tidy(target, ca, *older_than_ms, ctx.context),
        PkiAction::NextCrl => next_crl(target, ca, now),
        PkiAction::RenameKey { key, name } => rename_key(ctx, target, ca, key, name),
    }
}

pub(super) fn system_command(state: &State, context: &Context, system_command: &PkiSystemCommand) -> DecideResult {
    let (environment, authority, (operation, endpoint)) = system_command.target();
    let target = PkiTarget::new(environment, authority, operation, endpoint)?;
    let ca = ca_or_default(state, environment, authority);
    let now = context.clock;
    match system_command {
        PkiSystemCommand::Keep { keys, .. } => rewrap_keys(state, target, &ca, keys),
        PkiSystemCommand::NextCrl { .. } if !ca.settings().is_crl_due(now) => {
            Err(Rejection::invalid("the revocation list does not need to be renewed yet"))
        }
        PkiSystemCommand::NextCrl { .. } => next_crl(target, &ca, now),
        PkiSystemCommand::Tidy { .. } => tidy(target, &ca, limits::PKI_RETENTION_MS, context),
    }
}

fn done(event: PkiEvent) -> DecideResult {
    Ok((vec![Event::Area(AreaEvent::Pki(event))], CommandReply::Done))
}

fn record_changes(target: PkiTarget, put: Vec<PkiItem>, removed: Vec<PkiItemId>) -> DecideResult {
    done(PkiEvent::Changed { on: target, put, gone: removed })
}

/// Returns the CA, or an empty one if it does not exist yet.
fn ca_or_default(state: &State, environment: &EnvironmentName, authority: &PkiName) -> Arc<Authority> {
    state.areas.pki.authority(environment, authority).cloned().unwrap_or_default()
}

/// Rejects a new CA if the environment has reached its limit.
fn check_ca_limit(state: &State, target: &PkiTarget) -> Result<(), Rejection> {
    let pki = &state.areas.pki;
    let environment = &target.environment;
    let max = limits::PKI_AUTHORITIES_MAX;
    if pki.authority(environment, &target.authority).is_some() || pki.authorities(environment).count() < max {
        return Ok(());
    }
    Err(Rejection::Limit(format!("{environment} has {max} certificate authorities already")))
}

fn find_issuer<'a>(ca: &'a Authority, reference: &str) -> Result<&'a Arc<Issuer>, Rejection> {
    let name = if reference.is_empty() { "default" } else { reference };
    ca.issuer(reference).ok_or_else(|| Rejection::missing(ObjectKind::Issuer, name))
}

/// Adds keys and issuer certificates. Those that already exist are left unchanged.
fn add(
    ctx: &RequestContext<'_>,
    target: PkiTarget,
    ca: &Authority,
    source: CaSource,
    keys: &[CaKey],
    issuers: &[Issuer],
) -> DecideResult {
    check_ca_limit(ctx.state, &target)?;
    permit_sharing_keys(ctx, &target, ca, source, keys, issuers)?;
    let environment_keys = &ctx.state.environment(&target.environment)?.metadata.keys;
    let mut new_keys = Vec::new();
    let mut new_issuers = Vec::new();
    for key in keys.iter().filter(|key| !ca.keys.contains_key(&key.id)) {
        if key.sealed.payload_bytes() > limits::TRANSIT_VERSION_BYTES_MAX {
            return Err(Rejection::Limit(format!("a key is at most {} bytes", limits::TRANSIT_VERSION_BYTES_MAX)));
        }
        check_sealed(&key.sealed, environment_keys)?;
        check_name(&key.name, ca.key(&key.name))?;
        new_keys.push(key);
    }
    for issuer in issuers.iter().filter(|issuer| !ca.issuers.contains_key(&issuer.id)) {
        check_der(&issuer.certificate)?;
        check_name(&issuer.name, ca.issuer(&issuer.name))?;
        issuer_names::permit_name(ctx, &target, ca, &issuer.name)?;
        new_issuers.push(issuer);
    }
    let max = limits::PKI_ISSUERS_MAX;
    if ca.keys.len() + new_keys.len() > max || ca.issuers.len() + new_issuers.len() > max {
        return Err(Rejection::Limit(format!(
            "a certificate authority can have at most {max} keys and {max} issuer certificates"
        )));
    }
    let has_key = |issuer: &&Issuer| ca.keys.contains_key(&issuer.key) || keys.iter().any(|key| key.id == issuer.key);
    if source == CaSource::Signed && !issuers.iter().any(|issuer| has_key(&issuer)) {
        return Err(Rejection::invalid("none of this certificate authority's keys matches the certificate"));
    }
    let mut put: Vec<PkiItem> = new_keys.into_iter().map(|key| PkiItem::Key(Arc::new(key.clone()))).collect();
    if let CaSource::Root { .. } = source {
        let roots = new_issuers.iter().map(|root| PkiItem::Certificate(Arc::new(root_entry(root, ctx.context.request))));
        put.extend(roots);
    }
    if ca.issuer("").is_none()
        && let Some(first) = issuers.iter().find(has_key)
    {
        let config = PkiSettings { issuer: first.id.to_string(), ..ca.settings() };
        put.push(PkiItem::Terms(Arc::new(config.with_next_crl(ctx.context.clock))));
    }
    put.extend(new_issuers.into_iter().map(|issuer| PkiItem::Issuer(Arc::new(issuer.clone()))));
    let event = PkiEvent::Changed { on: target, put, gone: Vec::new() };
    issue::reply_with_record(event, ctx.seq(0))
}

/// Rejects another certificate for an existing key, unless the caller may sign verbatim with every issuer that uses the key.
///
/// A signature is valid under every certificate for its key. That includes cross-signed certificates, so CSRs are checked too.
fn permit_sharing_keys(
    ctx: &RequestContext<'_>,
    target: &PkiTarget,
    ca: &Authority,
    source: CaSource,
    keys: &[CaKey],
    issuers: &[Issuer],
) -> Result<(), Rejection> {
    let requested = keys.iter().filter(|_| matches!(source, CaSource::Request { .. })).map(|key| &key.id);
    let new = issuers.iter().filter(|issuer| !ca.issuers.contains_key(&issuer.id)).map(|issuer| &issuer.key);
    let shared: Vec<&PkiName> = requested.chain(new).collect();
    let others = ca.issuers.values().filter(|issuer| shared.contains(&&issuer.key));
    others.map(|issuer| issuer.id.as_str()).try_for_each(|issuer| permit_signing(ctx, target, ca, issuer))
}

/// The entry for a self-signed root in the CA's list of issued certificates.
fn root_entry(root: &Issuer, request: crate::ids::RequestId) -> Certificate {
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

/// Validates the name of an issuer or key. `found` is the item that already has this name, if any.
fn check_name<T>(name: &str, found: Option<&T>) -> Result<(), Rejection> {
    if name.is_empty() {
        return Ok(());
    }
    PkiName::parse(name)?;
    if name == "default" || found.is_some() {
        return Err(Rejection::Exists { what: "name".into(), name: name.to_owned() });
    }
    Ok(())
}

fn updated_config(ca: &Authority, change: &PkiSettingsChange, now: ClockTime) -> Result<PkiSettings, Rejection> {
    let mut config = ca.settings();
    if let Some(issuer) = &change.issuer {
        config.issuer = find_issuer(ca, issuer)?.id.to_string();
    }
    for (wanted, urls) in [
        (&change.issuing_urls, &mut config.issuing_urls),
        (&change.crl_urls, &mut config.crl_urls),
        (&change.ocsp_urls, &mut config.ocsp_urls),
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
        config.crl_ttl_ms = ttl_ms;
    }
    config.crl_off = change.crl_off.unwrap_or(config.crl_off);
    let affects_crl = change.crl_ttl_ms.is_some() || change.crl_off.is_some();
    Ok(if affects_crl { config.with_next_crl(now) } else { config })
}

fn change_issuer(
    target: PkiTarget,
    ca: &Authority,
    mut issuer: Issuer,
    name: Option<&String>,
    revoked: Option<ClockTime>,
) -> DecideResult {
    if let Some(name) = name.filter(|name| **name != issuer.name) {
        check_name(name, ca.issuer(name))?;
        issuer.name.clone_from(name);
    }
    let mut put = Vec::new();
    if let Some(now) = revoked.filter(|_| issuer.revoked.is_none()) {
        let revoked = Some(now.as_stamp());
        issuer.revoked = revoked;
        // If another issuer of this CA signed the certificate, it goes on that issuer's CRL.
        let signed = ca.certificates.get(&issuer.serial).filter(|signed| signed.issuer != issuer.id && signed.revoked.is_none());
        put.extend(signed.map(|signed| PkiItem::Certificate(Arc::new(Certificate { revoked, ..Certificate::clone(signed) }))));
        put.push(PkiItem::Terms(Arc::new(ca.settings().with_next_crl(now))));
    }
    put.push(PkiItem::Issuer(Arc::new(issuer)));
    record_changes(target, put, Vec::new())
}

fn rename_key(ctx: &RequestContext<'_>, target: PkiTarget, ca: &Authority, reference: &str, name: &str) -> DecideResult {
    let key = ca.key(reference).ok_or_else(|| Rejection::missing(ObjectKind::Key, reference))?;
    if key.name == name {
        return done(PkiEvent::Looked { on: target });
    }
    check_name(name, ca.key(name))?;
    issuer_names::permit_renaming_key(ctx, &target, name)?;
    let renamed = CaKey { name: name.to_owned(), ..CaKey::clone(key) };
    record_changes(target, vec![PkiItem::Key(Arc::new(renamed))], Vec::new())
}

fn delete(target: PkiTarget, ca: &Authority, deletion: &PkiDeletion, now: ClockTime) -> DecideResult {
    let clear_default = |issuer: &str| {
        let config = ca.settings();
        let is_default = config.issuer == issuer;
        is_default.then(|| PkiItem::Terms(Arc::new(PkiSettings { issuer: String::new(), ..config }.with_next_crl(now))))
    };
    let missing = |what: &str, name: &str| Rejection::not_found(what, name);
    match deletion {
        PkiDeletion::Everything if *ca == Authority::default() => {
            Err(missing("certificate authority", target.authority.as_str()))
        }
        PkiDeletion::Everything => done(PkiEvent::Deleted { on: target }),
        PkiDeletion::Issuers => {
            let removed = ca.issuers.keys().cloned().map(PkiItemId::Issuer).chain(ca.keys.keys().cloned().map(PkiItemId::Key));
            let removed: Vec<PkiItemId> = removed.collect();
            if removed.is_empty() {
                return done(PkiEvent::Looked { on: target });
            }
            record_changes(target, clear_default(&ca.settings().issuer).into_iter().collect(), removed)
        }
        PkiDeletion::Issuer(reference) => {
            let id = find_issuer(ca, reference)?.id.clone();
            record_changes(target, clear_default(id.as_str()).into_iter().collect(), vec![PkiItemId::Issuer(id)])
        }
        PkiDeletion::Key(reference) => {
            let key = ca.key(reference).ok_or_else(|| missing("key", reference))?;
            record_changes(target, Vec::new(), vec![PkiItemId::Key(key.id.clone())])
        }
        PkiDeletion::Role(name) if !ca.roles.contains_key(name) => Err(missing("role for certificates", name.as_str())),
        PkiDeletion::Role(name) => record_changes(target, Vec::new(), vec![PkiItemId::Role(name.clone())]),
    }
}

/// Requires sign-verbatim permission on this issuer.
fn permit_signing(ctx: &RequestContext<'_>, target: &PkiTarget, ca: &Authority, issuer: &str) -> Result<(), Rejection> {
    let (operation, endpoint) = SignMode::Verbatim.endpoint_in(ca, None, issuer);
    let signing = PkiTarget::new(&target.environment, &target.authority, operation, endpoint)?;
    ctx.permit_authority_operation(operation, &target.environment, &signing.subject)?;
    issuer_names::check_signer(ctx, target, ca, SignMode::Verbatim, issuer)
}

fn put_role(target: PkiTarget, ca: &Authority, role: &PkiRole, now: Stamp) -> DecideResult {
    role.check()?;
    let old = ca.roles.get(&role.name);
    if old.is_none() && ca.roles.len() >= limits::PKI_ROLES_MAX {
        return Err(Rejection::Limit(format!("a certificate authority can have at most {} roles", limits::PKI_ROLES_MAX)));
    }
    let version = old.map_or(0, |old| old.version) + 1;
    let role = PkiRole { version, updated: now, is_boundless: false, ..role.clone() };
    record_changes(target, vec![PkiItem::Role(Arc::new(role))], Vec::new())
}

fn revoke(target: PkiTarget, ca: &Authority, serial: &SerialNumber, now: ClockTime) -> DecideResult {
    let found = ca.certificates.get(serial).ok_or_else(|| Rejection::missing(ObjectKind::Certificate, serial))?;
    if ca.issuers.values().any(|issuer| issuer.serial == *serial) {
        return Err(Rejection::invalid("adding an issuer to its own CRL is not allowed: revoke the issuer instead"));
    }
    if found.revoked.is_some() {
        return done(PkiEvent::Looked { on: target });
    }
    let revoked = Certificate { revoked: Some(now.as_stamp()), ..Certificate::clone(found) };
    let config = ca.settings().with_next_crl(now);
    record_changes(target, vec![PkiItem::Certificate(Arc::new(revoked)), PkiItem::Terms(Arc::new(config))], Vec::new())
}

fn tidy(target: PkiTarget, ca: &Authority, older_than_ms: u64, context: &Context) -> DecideResult {
    let now = context.clock;
    let retention = context.retention.as_stamp();
    let expired = ca.certificates.values().filter(|certificate| certificate.ends.plus_ms(older_than_ms) <= retention);
    let expired: Vec<_> = expired.take(limits::PKI_TIDIED_MAX).collect();
    if expired.is_empty() {
        return done(PkiEvent::Looked { on: target });
    }
    // Removing a revoked certificate changes the CRL.
    let is_listed = expired.iter().any(|certificate| certificate.revoked.is_some());
    let put = is_listed.then(|| PkiItem::Terms(Arc::new(ca.settings().with_next_crl(now)))).into_iter().collect();
    record_changes(
        target,
        put,
        expired.into_iter().map(|certificate| PkiItemId::Certificate(certificate.serial.clone())).collect(),
    )
}

fn next_crl(target: PkiTarget, ca: &Authority, now: ClockTime) -> DecideResult {
    if ca.issuers.is_empty() {
        return Err(Rejection::missing(ObjectKind::Issuer, "default"));
    }
    record_changes(target, vec![PkiItem::Terms(Arc::new(ca.settings().with_next_crl(now)))], Vec::new())
}

/// Stores re-encrypted keys, skipping those that were deleted or already re-encrypted.
fn rewrap_keys(state: &State, target: PkiTarget, ca: &Authority, keys: &[(PkiName, crate::sealed::Sealed)]) -> DecideResult {
    let environment_keys = &state.environment(&target.environment)?.metadata.keys;
    let mut put = Vec::new();
    for (id, sealed) in keys {
        let Some(key) = ca.keys.get(id) else { continue };
        if key.sealed.seal.is_rewrapped_as(&sealed.seal) {
            check_sealed(sealed, environment_keys)?;
            put.push(PkiItem::Key(Arc::new(CaKey { sealed: sealed.clone(), ..CaKey::clone(key) })));
        }
    }
    if put.is_empty() {
        return Err(Rejection::invalid("the certificate authority's keys changed while they were being re-encrypted"));
    }
    record_changes(target, put, Vec::new())
}
