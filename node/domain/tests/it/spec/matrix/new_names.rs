//! Users sometimes paste a token where a name belongs. No record may contain that token, whatever the request.

use super::super::ssh;
use super::*;
use node_domain::Event;
use node_domain::areas::ssh::{PathKind, SshCommand, SshEvent, SshRole, SshTarget};
use node_domain::areas::{AreaCommand, AreaEvent};
use node_domain::decide::refusal;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

/// The prefix of a token, because a full token is too long for some names.
const PASTED: &str = "hf_0123456789abcdef";
const REFUSED: &str = "the name contains what looks like a token: choose another name, and revoke the token if it is real";

/// Operations that name a new object.
const NAMING: &[Operation] = &[
    Operation::SecretPut,
    Operation::SecretTransact,
    Operation::TokenCreate,
    Operation::PolicyPut,
    Operation::RolePut,
    Operation::UserCreate,
    Operation::MachineCreate,
    Operation::CertRolePut,
    Operation::IssuerPut,
    Operation::CubbyholeWrite,
    Operation::SinkPut,
    Operation::RulePut,
    Operation::PromotionPlan,
    Operation::ConnectionPut,
    Operation::SchedulePut,
    Operation::CredsRolePut,
    Operation::TransitCreate,
    Operation::TransitRestore,
    Operation::SshRolePut,
    Operation::PkiCreate,
    Operation::PkiRolePut,
    Operation::BreakGlassProfilePut,
    Operation::ScanConsent,
    Operation::PipelinePut,
    Operation::StorePut,
    Operation::RoutePut,
    Operation::AuditStreamPut,
    Operation::SnapshotName,
    Operation::ProxyPut,
];

#[test]
fn a_token_pasted_as_a_name_appears_in_no_record() {
    let world = full_world().without_invariant_checks();
    for operation in Operation::ALL {
        let Sample::Asked(request) = sample(*operation) else { continue };
        let mut world = world.clone();
        let command = request(&mut world);
        let mut is_refused = false;
        for pasted in with_a_token_as_name(&command) {
            let outcome = world.clone().when("root", Box::new(|_| pasted));
            assert!(!format!("{:?}", outcome.decision).contains(PASTED), "{}: {:?}", operation.word(), outcome.decision);
            is_refused |= outcome.answer.is_err_and(|rejection| rejection.to_string() == REFUSED);
        }
        assert!(is_refused || !NAMING.contains(operation), "{} accepts a token as a name", operation.word());
    }
}

#[test]
fn existing_names_that_look_like_tokens_keep_working() {
    let mut world = given([]);
    let command = ssh::put_web()(&mut world);
    let command = with_a_token_as_name(&command).remove(0);
    let Command::Area(area) = &command else { panic!("{command:?}") };
    let AreaCommand::Ssh(SshCommand::PutRole { environment, name, role }) = &**area else { panic!("{area:?}") };
    let place = SshTarget::new(environment, name, PathKind::Role).unwrap();
    let role = SshEvent::RolePut { place, role: Arc::new(SshRole { version: 1, ..SshRole::clone(role) }) };
    let older = Event::PolicyPut { name: policy(PASTED), rules: Vec::new(), version: 1 };
    let world = world.recorded(vec![Event::Area(AreaEvent::Ssh(role)), older]);
    let world = world.when("root", Box::new(|_| command)).then_is_done();
    world.when("root", put_policy(PASTED, vec![rule("read", "*")])).then_is_done();
}

/// Variants of the command, each with a token in place of one of the strings that appear in the subject of its record.
fn with_a_token_as_name(command: &Command) -> Vec<Command> {
    let bytes = codec::encode(Kind::Command, command);
    let pasted = |index: usize| {
        // A string is encoded as its length followed by its bytes.
        let end = index + 1 + usize::from(bytes[index]);
        let text = bytes.get(index + 1..end)?;
        if text.is_empty() || !text.iter().all(|byte| (b' '..=b'~').contains(byte)) {
            return None;
        }
        let changed = [&bytes[..index], &[PASTED.len() as u8], PASTED.as_bytes(), &bytes[end..]].concat();
        codec::decode::<Command>(Kind::Command, &changed).ok()
    };
    let is_about_it = |command: &Command| {
        let record = refusal(command, &Rejection::NotAuthenticated);
        record.audit_target().subject.contains("[a token]")
    };
    (0..bytes.len()).filter_map(pasted).filter(is_about_it).collect()
}
