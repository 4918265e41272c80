//! The encoding of every identity event and state row. `cargo xtask bless` records new ones.

use super::*;
use crate::golden::assert_golden;
use crate::golden::hex;
use bytes::Bytes;
use node_domain::identity::{
    CertRole, CubbyholeEntry, Failures, IdentityEvent, IdentityRow, Issuer, IssuerKeys, LoginFailure, Machine, NameGlob,
    SecretId, SecretIdOptions, TokenAttributes, Totp, User, WrapSource, Wrapped, token_principal,
};
use node_domain::token::{Login, Token, TokenLimits};
use node_domain::{Event, State};
use proto_record::codec::{self, Kind};
use std::collections::BTreeSet;
use std::sync::Arc;

const CREATED: Stamp = Stamp(1_780_000_000_000_000);

fn grants() -> Grants {
    Grants {
        policies: vec![policy("readers")],
        roles: vec![node_domain::ids::RoleName::parse("operator").unwrap()],
        ttl_ms: 3_600_000,
        ttl_ms_max: 7_200_000,
        networks: vec!["10.0.0.0/8".parse().unwrap()],
        environments: vec![environment("production")],
    }
}

fn totp() -> Totp {
    Totp { last_step: 59_000_000, ..Totp::new(Bytes::from_static(b"sealed"), vec![[1; 32], [2; 32]]) }
}

fn user() -> User {
    User {
        name: identity_name("ana"),
        password: Some(password_hash(3)),
        credential: 300,
        grants: grants(),
        totp: Some(totp()),
        totp_pending: Some(totp()),
        requires_totp: true,
        disabled: true,
        failures: Failures { recent: vec![CREATED], locked_until: Some(CREATED) },
        created: CREATED,
        created_by: principal("root"),
    }
}

fn machine() -> Machine {
    let created = CREATED;
    let created_by = principal("root");
    Machine {
        name: identity_name("ci"),
        role_id: [4; 16],
        grants: grants(),
        secret_ttl_ms: 1,
        secret_uses: 2,
        created,
        created_by,
    }
}

fn secret_id() -> SecretId {
    SecretId {
        machine: identity_name("ci"),
        hash: [5; 32],
        accessor: Accessor([6; 12]),
        expires: Some(CREATED),
        uses_left: Some(2),
        created: CREATED,
        created_by: principal("root"),
    }
}

fn secret_id_terms() -> SecretIdOptions {
    let metadata = [("team".to_owned(), "payments".to_owned())].into();
    SecretIdOptions { hash: [5; 32], networks: vec!["10.0.0.0/8".parse().unwrap()], metadata }
}

fn cubbyhole_entry() -> CubbyholeEntry {
    let payload = Bytes::from_static(b"sealed");
    CubbyholeEntry { token: Accessor([7; 12]), path: path("a/b"), payload, digest: [9; 32], written: CREATED }
}

fn token() -> Token {
    Token {
        hash: [7; 32],
        accessor: Accessor([7; 12]),
        principal: principal("ana"),
        policies: vec![policy("readers")],
        roles: Vec::new(),
        created: CREATED,
        created_by: principal("root"),
        login: Login::Token,
        mfa: false,
        expires: Some(CREATED),
        terms: TokenLimits::default(),
    }
}

fn token_attributes() -> TokenAttributes {
    let metadata = [("team".to_owned(), "payments".to_owned())].into();
    let holder = Some(token_principal("ci").unwrap());
    let makers = vec![principal("root")];
    TokenAttributes { token: Accessor([7; 12]), holder, is_bare: true, is_batch: false, metadata, makers }
}

fn wrapped_of() -> WrapSource {
    let environment = node_domain::ids::EnvironmentName::parse("production").unwrap();
    WrapSource { hash: [7; 32], environment, secret: node_domain::ids::SecretId(70_000), version: 300 }
}

fn wrapped() -> Wrapped {
    Wrapped {
        hash: [7; 32],
        accessor: Accessor([8; 12]),
        payload: Bytes::from_static(b"sealed"),
        digest: [9; 32],
        about: "token of ana".into(),
        unwrapped: Some(CREATED),
        expires: CREATED,
        created: CREATED,
        created_by: principal("root"),
    }
}

fn cert_role() -> CertRole {
    let names = vec![NameGlob::parse("*.example.org").unwrap()];
    CertRole { name: identity_name("ci"), names, common_names: vec!["backup".into()], grants: grants(), updated: CREATED }
}

fn issuer(keys: IssuerKeys) -> Issuer {
    Issuer {
        name: identity_name("github"),
        url: "https://issuer".into(),
        audience: "holdfast".into(),
        keys,
        bound_claims: [("repository".to_owned(), "org/app".to_owned())].into(),
        grants: grants(),
        version: 12,
        updated: CREATED,
    }
}

fn events() -> Vec<IdentityEvent> {
    use IdentityEvent as E;
    let name = || identity_name("ana");
    let accessor = Accessor([7; 12]);
    let ana = || principal("ana");
    let mut events = vec![
        E::TokenRenewed { accessor, principal: ana(), expires: CREATED },
        E::TokenUsed { accessor, principal: ana(), left: 3 },
        E::UserCreated { user: Box::new(user()) },
        E::UserDisabled { name: name() },
        E::UserEnabled { name: name() },
        E::UserDeleted { name: name() },
        E::UserPasswordSet { name: name(), password: Some(password_hash(3)), digest: password_hash(3).digest() },
        E::TotpEnrolled { name: name(), sealed: totp().sealed, digest: totp().digest, recovery: totp().recovery },
        E::TotpConfirmed { name: name(), step: 59_000_001 },
        E::TotpRemoved { name: name() },
        E::UserUnlocked { name: name() },
        E::UserLoggedIn { name: name(), step: Some(59_000_002), recovery: Some([1; 32]) },
        E::MachineCreated { machine: Box::new(machine()) },
        E::MachineDeleted { name: identity_name("ci") },
        E::SecretIdIssued { secret: Box::new(secret_id()) },
        E::SecretIdRevoked { machine: identity_name("ci"), accessor },
        E::SecretIdUsed { machine: identity_name("ci"), accessor, left: Some(1) },
        E::Wrapped { wrapped: Box::new(wrapped()) },
        E::Unwrapped { accessor, about: "token of ana".into() },
        E::WrappedEnded { accessor, about: "token of ana".into(), was_unwrapped: true },
        E::CertRolePut { role: Box::new(cert_role()) },
        E::CertRoleDeleted { name: identity_name("ci") },
        E::IssuerPut { issuer: Box::new(issuer(IssuerKeys::Inline("{}".into()))) },
        E::IssuerPut { issuer: Box::new(issuer(IssuerKeys::Url("https://issuer/keys".into()))) },
        E::IssuerDeleted { name: identity_name("github") },
        E::CertificateLoggedIn { role: identity_name("ci"), fingerprint: [2; 32], shown: "a.example.org".into() },
        E::JwtLoggedIn { issuer: identity_name("github"), subject: "repo".into(), id: "1".into() },
    ];
    let causes = [
        LoginFailure::Unknown,
        LoginFailure::Locked,
        LoginFailure::Disabled,
        LoginFailure::Secret,
        LoginFailure::Code,
        LoginFailure::NoCode,
        LoginFailure::Address,
    ];
    events.extend(causes.map(|cause| E::LoginFailed { login: Login::Password, user: Some(identity_name("ana")), cause }));
    events.extend([
        E::UserGrantsSet { name: name(), before: Box::new(grants()), after: Box::new(Grants::default()) },
        E::MachineGrantsSet { name: identity_name("ci"), before: Box::new(Grants::default()), after: Box::new(grants()) },
    ]);
    let later = [LoginFailure::Signature, LoginFailure::Claims, LoginFailure::Time, LoginFailure::Keys];
    events.extend(later.map(|cause| E::LoginFailed { login: Login::Jwt, user: None, cause }));
    events.push(E::SecretWrapped { wrapped: Box::new(wrapped()), of: wrapped_of() });
    events.extend([
        E::SecretIdIssuedWith { secret: Box::new(secret_id()), terms: secret_id_terms() },
        E::CubbyholeWritten { kept: Box::new(cubbyhole_entry()) },
        E::CubbyholeDeleted { token: accessor, path: path("a/b") },
        E::TokenCreatedWith { token: Box::new(token()), note: Box::new(token_attributes()) },
        E::TokenRevokedAlone { accessor, principal: ana() },
        E::UserGrantsUpdated { name: name(), before: Box::new(grants()), after: Box::new(Grants::default()) },
        E::MachineGrantsUpdated { name: identity_name("ci"), before: Box::new(Grants::default()), after: Box::new(grants()) },
        E::CertRoleUpdated { role: Box::new(cert_role()) },
        E::IssuerUpdated { issuer: Box::new(issuer(IssuerKeys::Inline("{}".into()))) },
        E::GroupsClaimSet { claim: groups_claim() },
        E::TotpRequirementSet { name: name(), required: true },
    ]);
    events
}

fn groups_claim() -> node_domain::identity::GroupsClaim {
    node_domain::identity::GroupsClaim { issuer: identity_name("github"), claim: "groups".into() }
}

/// The match is exhaustive, so a new variant does not compile until it is listed here.
fn name(event: &IdentityEvent) -> &'static str {
    macro_rules! names {
        ($($name:ident)*) => {
            match event { $(IdentityEvent::$name { .. } => stringify!($name)),* }
        };
    }
    names!(TokenRenewed TokenUsed UserCreated UserDisabled UserEnabled UserDeleted UserPasswordSet TotpEnrolled TotpConfirmed
        TotpRemoved UserUnlocked LoginFailed UserLoggedIn MachineCreated MachineDeleted SecretIdIssued SecretIdRevoked SecretIdUsed
        Wrapped Unwrapped WrappedEnded CertRolePut CertRoleDeleted IssuerPut IssuerDeleted CertificateLoggedIn JwtLoggedIn
        UserGrantsSet MachineGrantsSet SecretWrapped SecretIdIssuedWith CubbyholeWritten CubbyholeDeleted
        TokenCreatedWith TokenRevokedAlone UserGrantsUpdated MachineGrantsUpdated CertRoleUpdated IssuerUpdated
        GroupsClaimSet TotpRequirementSet)
}

#[test]
fn the_encoding_of_identity_events_is_stable() {
    let seen: BTreeSet<_> = events().iter().map(name).collect();
    assert_eq!(seen.len(), 41, "every variant has an example");
    let line = |(at, event): (usize, &IdentityEvent)| {
        let bytes = codec::encode(Kind::Event, &Event::Identity(event.clone()));
        assert_eq!(codec::decode::<Event>(Kind::Event, &bytes).unwrap(), Event::Identity(event.clone()));
        (format!("{at} {}", name(event)), hex(&bytes))
    };
    assert_golden("identity_events", &events().iter().enumerate().map(line).collect::<Vec<_>>());
}

#[test]
fn the_encoding_of_identity_rows_is_stable() {
    let rows = [
        ("User", IdentityRow::User(Arc::new(user()))),
        ("Machine", IdentityRow::Machine(Arc::new(machine()))),
        ("SecretId", IdentityRow::SecretId(Arc::new(secret_id()))),
        ("Wrapped", IdentityRow::Wrapped(Arc::new(wrapped()))),
        ("CertRole", IdentityRow::CertRole(Arc::new(cert_role()))),
        ("Issuer", IdentityRow::Issuer(Arc::new(issuer(IssuerKeys::Url("https://issuer/keys".into()))))),
        ("WrappedOf", IdentityRow::WrappedOf(Arc::new(wrapped_of()))),
        ("SecretIdTerms", IdentityRow::SecretIdTerms(Arc::new(secret_id_terms()))),
        ("Kept", IdentityRow::Kept(Arc::new(cubbyhole_entry()))),
        ("Note", IdentityRow::Note(Arc::new(token_attributes()))),
        ("GroupsClaim", IdentityRow::GroupsClaim(Arc::new(groups_claim()))),
    ];
    let lines = rows.iter().map(|(name, row)| ((*name).to_owned(), hex(&codec::encode(Kind::StateRow, row))));
    assert_golden("identity_pieces", &lines.collect::<Vec<_>>());
    let mut state = State::empty([7; 16]);
    for (_, row) in rows {
        state.load_row(node_domain::state::StateRow::Identity(row)).unwrap();
    }
    assert_eq!(state.identity().counts(), [1, 1, 1, 1, 6, 1, 1]);
    assert_eq!(state.identity().cubbyhole_usage(), (1, 6));
    crate::invariants::encoded_rows_round_trip_without_digest(&state);
}
