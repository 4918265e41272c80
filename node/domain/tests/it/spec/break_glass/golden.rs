//! The stored bytes of every event and row.

use super::*;
use crate::golden::assert_golden;
use node_domain::Event;
use node_domain::areas::break_glass::{
    AccessRequest, Action, Approval, BreakGlassEvent, BreakGlassRow, Closure, ClosureKind, Effect, Exposure, ExposureKey,
    ExposureState, Grant, RequestKind, Review, Signature, Step, Tally, Usage,
};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::ids::{Accessor, Revision, SecretId, Stamp};
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use proto_record::leaf::Outcome;
use std::sync::Arc;

fn full_profile() -> Arc<Profile> {
    Arc::new(Profile {
        description: "orders".into(),
        requesters: vec![Requester::Person(principal("ana")), Requester::Role(role("sre"))],
        approvers: vec![Approver { name: principal("ben"), ssh_keys: vec!["ssh-ed25519 AAAA".into()] }],
        reviewers: vec![principal("dan")],
        require_mfa: true,
        allow_lasting_credentials: true,
        version: 3,
        updated: Stamp(4),
        ..profile()
    })
}

fn access_request(kind: RequestKind) -> Arc<AccessRequest> {
    let requester = principal("ana");
    let makers = vec![principal("root")];
    let reason = "down".into();
    let nonce = [1; 16];
    let terms = [2; 32];
    let profile = full_profile();
    Arc::new(AccessRequest {
        id: 57,
        kind,
        profile,
        requester,
        makers,
        reason,
        ttl_ms: 1000,
        nonce,
        terms,
        epoch: 1,
        requested: Stamp(5),
    })
}

fn approval() -> Approval {
    let signature = Some(Signature { armored: "armored".into(), text: "text".into(), key: "key".into() });
    Approval { by: principal("ben"), at: Stamp(6), comment: "go".into(), mfa: true, signature }
}

fn grant() -> Grant {
    Grant { token: Some(Accessor([3; 12])), activated: Stamp(7), ends: Some(Stamp(8)), approved_by: vec![principal("ben")] }
}

fn closure(ending: ClosureKind) -> Closure {
    Closure { ending, at: Stamp(9), by: Some(principal("cat")), reason: "why".into() }
}

fn signed_off() -> Review {
    Review { by: principal("dan"), at: Stamp(10), notes: "fine".into() }
}

fn key() -> ExposureKey {
    ExposureKey { environment: environment(HOME), secret: SecretId(11), version: 12 }
}

fn action(effect: Effect) -> Action {
    Action { operation: 10, environment: HOME.into(), subject: "a".into(), version: 2, outcome: Outcome::Done, effect }
}

fn usage() -> Usage {
    let token = Accessor([4; 12]);
    let fields = vec![("owner".into(), "team".into())];
    let effects = [
        Effect::Unchanged,
        Effect::Changed,
        Effect::Created,
        Effect::Overwrote(1),
        Effect::Versions(vec![1, 2]),
        Effect::MovedTo(path("b")),
        Effect::Metadata(fields),
        Effect::Derived(token),
        Effect::LastingToken(token),
    ];
    let actions = effects.into_iter().map(|effect| (action(effect), Revision(14))).collect();
    Usage { reads: vec![(key(), path("a"), Revision(13))], actions, omitted: 1 }
}

fn events() -> Vec<(String, BreakGlassEvent)> {
    use BreakGlassEvent as E;
    let subject = || "subject".to_owned();
    let stepped = |step| E::Stepped { subject: subject(), id: 57, step: Box::new(step) };
    let exposures = ExposureState::ALL[..5].iter().map(|state| (key(), *state)).collect();
    let with_group = Profile { requesters: vec![Requester::Group(principal("group:sre"))], ..profile() };
    let fixed = [
        ("ProfilePut", E::ProfilePut { subject: subject(), profile: full_profile() }),
        ("ProfileDeleted", E::ProfileDeleted { subject: subject(), name: name("db") }),
        (
            "PasswordReset",
            E::PasswordReset { subject: subject(), profile: name("db"), approver: principal("ben"), by: vec![principal("ana")] },
        ),
        ("Approved", stepped(Step::Approved { approval: approval(), is_enough: true })),
        ("Activated", stepped(Step::Activated(grant()))),
        ("Used", stepped(Step::Used { usage: usage(), fingerprints: vec![Some([5; 16])] })),
        ("Reminded", stepped(Step::Reminded)),
        ("CleanedUp", stepped(Step::CleanedUp { exposures, is_complete: true })),
        ("Reviewed", stepped(Step::Reviewed(signed_off()))),
        ("ProfilePutWithGroup", E::ProfilePut { subject: subject(), profile: Arc::new(with_group) }),
    ];
    let requested = RequestKind::ALL.iter().map(|kind| {
        (format!("Requested{kind:?}"), E::Requested { subject: subject(), request: access_request(*kind), replaces: Some(2) })
    });
    let endings = [ClosureKind::Denied, ClosureKind::Withdrawn, ClosureKind::Expired, ClosureKind::Ended];
    let closed = endings.map(|ending| (format!("Closed{ending:?}"), stepped(Step::Closed(closure(ending)))));
    fixed.into_iter().map(|(label, event)| (label.to_owned(), event)).chain(requested).chain(closed).collect()
}

fn rows() -> [(&'static str, BreakGlassRow); 6] {
    let tally = Tally { record: Revision(15), at: Stamp(16), count: 17 };
    let incident = Incident {
        request: access_request(RequestKind::Access),
        approvals: vec![approval()],
        approved: Some(Stamp(18)),
        grant: Some(grant()),
        closure: Some(closure(ClosureKind::Ended)),
        cleaned_up: Some(Stamp(19)),
        review: Some(signed_off()),
        reminders: 20,
        reminded: Stamp(21),
        omitted: 22,
    };
    let exposure = Exposure { path: path("a"), fingerprint: Some([5; 16]), reads: tally, state: ExposureState::Rotating };
    [
        ("ProfileRow", BreakGlassRow::Profile(full_profile())),
        ("PasswordResetRow", BreakGlassRow::PasswordReset(name("db"), principal("ben"), principal("ana"))),
        ("IncidentRow", BreakGlassRow::Incident(Arc::new(incident))),
        ("ExposureRow", BreakGlassRow::Exposure(57, key(), exposure)),
        ("ActionRow", BreakGlassRow::Action(57, action(Effect::Created), tally)),
        ("CredentialRow", BreakGlassRow::Credential(57, Accessor([3; 12]))),
    ]
}

#[test]
fn the_encoding_of_events_and_rows_is_stable() {
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let events = events()
        .into_iter()
        .map(|(label, event)| (label, hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::BreakGlass(event))))));
    let rows = rows().map(|(label, row)| {
        (label.to_owned(), hex(codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::BreakGlass(row))))))
    });
    assert_golden("break_glass", &events.chain(rows).collect::<Vec<_>>());
}
