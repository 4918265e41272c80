//! Recorded access reviews. `ana` is an administrator who has invited everyone, including the second administrator, `ben`.

mod completion;
mod golden;
mod groups;
mod reviewers;

use super::*;
use node_domain::areas::reviews::ReviewsCommand;
use node_domain::review::EntryState;

/// The audit log masks role ids with zeros, and the invariants compare its records with the events.
const ROLE_ID: [u8; 16] = [0; 16];

pub(in crate::spec) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let request: Request = match operation {
        Operation::AccessReviewStart => start(),
        Operation::AccessReviewRead => ask(ReviewsCommand::Read),
        Operation::AccessReviewDecide => Box::new(|world| {
            world.establish_all([start(), create_user("reviewed", &["shared"])]);
            keep(&["reviewed"])(world)
        }),
        Operation::AccessReviewFinish => Box::new(|world| {
            world.establish_all([start(), put_policy("reviewer", vec![rule("identities", "*")])]);
            for who in ["first", "second"] {
                world.establish_all([create_user(who, &["reviewer"])]);
                logged_in(who)(world);
            }
            by("second", keep(&["first"]))(world);
            let others = names_in(world, EntryState::Pending);
            by("first", keep(&others.iter().map(String::as_str).collect::<Vec<_>>()))(world);
            finish()(world)
        }),
        _ => return None,
    };
    Some((Sample::Asked(request), Vec::new()))
}

/// An open review of `ana`, `ben` and `cat`, who are logged in.
fn team() -> World {
    let admin = rule("read list create update identities tokens policies audit", "*");
    let mut world = company();
    world.establish_all([put_policy("admin", vec![admin]), create_user("ana", &["admin", "basic", "db"])]);
    let facts = [
        logged_in("ana"),
        by("ana", create_user("ben", &["admin", "basic", "db"])),
        by("ana", create_user("cat", &["basic"])),
        done(no_owner("ana")),
        done(no_owner("ben")),
        done(no_owner("cat")),
        logged_in("ben"),
        logged_in("cat"),
        by("ana", start()),
    ];
    facts.into_iter().fold(world, World::and)
}

/// Like `team`, after everyone was kept.
fn reviewed_team() -> World {
    team().and(by("ana", keep(&["ben", "cat"]))).and(by("ben", keep(&["ana"])))
}

fn ask(command: ReviewsCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Reviews(command))))
}

fn start() -> Request {
    ask(ReviewsCommand::Start)
}

fn finish() -> Request {
    ask(ReviewsCommand::Finish { id: 0 })
}

fn decide(keep: &[&str], remove: &[&str]) -> Request {
    let principals = |names: &[&str]| names.iter().map(|name| principal(name)).collect();
    ask(ReviewsCommand::Decide { id: 0, keep: principals(keep), remove: principals(remove), reason: String::new() })
}

fn keep(names: &[&str]) -> Request {
    decide(names, &[])
}

fn remove(names: &[&str]) -> Request {
    decide(&[], names)
}

fn create_machine(name: &str, policies: &[&str]) -> Request {
    let grants = Grants { policies: policies.iter().map(|name| policy(name)).collect(), ttl_ms: 3_600_000, ..Grants::default() };
    identity(IdentityCommand::CreateMachine { name: called(name), role_id: ROLE_ID, grants, secret_ttl_ms: 0, secret_uses: 0 })
}

fn issue_secret_id(machine: &str) -> Request {
    identity(IdentityCommand::IssueSecretId { machine: called(machine), hash: [6; 32], ttl_ms: 0, uses: 0 })
}

/// `creator` creates a token in the name `who`, which `who` then uses.
fn token_from(creator: &'static str, who: &'static str) -> Fact {
    Box::new(move |world| world.token_for(creator, who, vec![policy("admin")], 0))
}

fn names_in(world: &World, wanted: EntryState) -> Vec<String> {
    let review = world.state.areas().reviews.find(0).unwrap();
    let entries = world.state.review_entries(review, None, world.now).filter(|entry| entry.state == wanted);
    entries.map(|entry| entry.subject.name.to_string()).collect()
}
