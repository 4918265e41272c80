//! The access review. Its proposals are evaluated with the real rules: what was used still works, and nothing new does.
//!
//! The review compares a policy with the audit log. Its *proposal* is the policy without the permissions that were not used.

use super::*;
use crate::spec::world::{Asked, STAGING};
use node_domain::policy::{AccessContext, Capability, Rule};
use node_domain::review::{AccessReview, RequestGroup};

/// A world, and the allowed requests in it.
struct History(World, Vec<(String, node_domain::Event)>);

impl History {
    fn when(mut self, who: &str, request: Request) -> History {
        let Asked { world, decision, answer } = self.0.when(who, request);
        answer.expect("it is allowed");
        self.1.extend(decision.events.into_iter().map(|event| (who.to_owned(), event)));
        History(world, self.1)
    }

    fn review(&self) -> AccessReview<'_> {
        let mut review = AccessReview::new(&self.0.state);
        for (actor, event) in &self.1 {
            let what = event.audit_target();
            let environment = what.environment;
            let subject = what.subject;
            let secret = what.secret;
            let version = what.version;
            review.record(&RequestGroup { actor, operation: event.operation(), environment, subject, secret, version, count: 1 });
        }
        review
    }

    fn proposal(&self, name: &str) -> Option<Vec<Rule>> {
        self.review().proposal(self.0.state.policy(&policy(name)).unwrap().for_display())
    }
}

fn text(rule: &Rule) -> String {
    let environment = rule.environment.as_ref().map_or("*", |name| name.as_str());
    format!("{} {environment}:{}:{}", rule.effect(), rule.path, Vec::from_iter(rule.capabilities.words()).join(","))
}

fn history_with_broad_policy() -> History {
    let rules = vec![rule("read list create update delete audit", "*"), Rule { deny: true, ..rule("read", "app/root") }];
    let holders = [holds_token("ana", &["wide"], 0), holds_token("bob", &["wide"], 0)];
    let world = given([added("app/a", 1), added("db/a", 1), added_in(STAGING, "top", 1), done(put_policy("wide", rules))]);
    History(holders.into_iter().fold(world, World::and), Vec::new())
}

#[test]
fn a_proposal_keeps_what_any_holder_used_and_all_denials() {
    let history = history_with_broad_policy()
        .when("ana", read("app/a"))
        .when("ana", list("app/"))
        .when("bob", read_in(STAGING, "top"))
        .when("bob", query_audit(""));
    let proposal: Vec<_> = history.proposal("wide").unwrap().iter().map(text).collect();
    assert_eq!(
        proposal,
        ["allow *:*:audit", "allow production:app/*:read,list", "allow staging:top:read", "deny *:app/root:read"]
    );
    let review = history.review();
    let (_, ana) = review.holders().find(|(name, _)| name.as_str() == "ana").unwrap();
    assert_eq!(Vec::from_iter(ana.unused().map(|(_, rule)| text(&rule))), ["allow *:*:create,update,delete,audit"]);
}

#[test]
fn a_minimal_policy_and_the_root_policy_get_no_proposal() {
    let history = History(given([added("app/a", 1), granted_in(HOME, "ana", "read", "app/*")]), Vec::new());
    assert_eq!(history.proposal("of-ana"), Some(Vec::new()));
    let history = history.when("ana", read("app/a"));
    assert_eq!((history.proposal("of-ana"), history.proposal("root")), (None, None));
}

#[test]
fn requests_of_principals_without_a_token_or_login_are_counted_separately() {
    let History(world, requests) = history_with_broad_policy().when("ana", read("app/a"));
    assert_eq!(History(world.and(done(revoke("ana"))), requests).review().unattributed(), 1);
}

#[test]
fn a_rule_that_is_used_in_many_folders_stays_small() {
    let history = (0..100).fold(History(history_with_broad_policy().0.without_invariant_checks(), Vec::new()), |history, at| {
        history.when("ana", put(format!("f{at}/a").leak()))
    });
    assert_eq!(
        Vec::from_iter(history.proposal("wide").unwrap().iter().map(text)),
        ["allow production:*:create", "deny *:app/root:read"]
    );
}

#[test]
fn a_proposal_keeps_a_rule_when_the_audit_record_does_not_show_which_permission_was_used() {
    let every = Capability::ALL.map(|(_, word)| word).join(" ");
    for (operation, environment, subject, kept) in [
        (Operation::PolicyTest, HOME, "offline-cache", rule("read", "offline-cache")),
        (Operation::TokenCreate, "", "ana", rule("tokens", "token/create")),
        (Operation::TokenCreate, "", "ana", rule("identities", "token/create-orphan")),
        (Operation::ClusterStatus, "", "node-1", rule("cluster", "read-nodes")),
        (Operation::ConnectionCheck, HOME, "db", rule("governance", "~databases/config/db")),
        (Operation::UserGrant, "", "bob", rule(&every, "*")),
    ] {
        let rules = vec![kept.clone(), rule("delete", "app/*")];
        let world = given([done(put_policy("staff", rules)), holds_token("ana", &["staff"], 0)]);
        let mut review = AccessReview::new(&world.state);
        review.record(&RequestGroup { actor: "ana", operation, environment, subject, secret: 0, version: 0, count: 1 });
        let proposal = review.proposal(world.state.policy(&policy("staff")).unwrap().for_display()).unwrap();
        let anywhere = Vec::from_iter(proposal.into_iter().map(|one| text(&Rule { environment: None, ..one })));
        assert_eq!(anywhere, [text(&kept)]);
    }
}

/// A new operation that needs a permission which its record does not name fails here until `review/needs.rs` lists it.
#[test]
fn after_its_proposal_is_stored_every_operation_that_was_used_is_still_allowed() {
    let mut world = matrix::full_world().without_invariant_checks();
    // A single rule that allows everything would be kept whole after a grant.
    world.establish_all([put_policy("of-eve", Vec::from(Capability::ALL.map(|(_, word)| rule(word, "*"))))]);
    world.token_for("root", "eve", vec![policy("of-eve"), policy("shared")], 0);
    let mut broken = Vec::new();
    for operation in Operation::ALL {
        let Sample::Asked(request) = matrix::samples::sample(*operation) else { continue };
        let mut world = world.clone();
        let command = request(&mut world);
        let same = command.clone();
        let outcome = world.clone().when("eve", Box::new(|_| command));
        if outcome.answer.is_err() {
            continue;
        }
        let requests = outcome.decision.events.into_iter().map(|event| ("eve".to_owned(), event)).collect();
        let rules = History(world.clone(), requests).proposal("of-eve").unwrap();
        let world = world.and(done(put_policy("of-eve", rules)));
        let token = world.state.token(&world.credential("eve")).unwrap();
        let context = AccessContext::at(token, world.now);
        let held = |(capability, _): &&(Capability, &str)| world.state.evaluate(&context, *capability, None, "").is_allowed();
        assert!(Capability::ALL.iter().filter(held).count() < Capability::ALL.len() / 2, "{}", operation.word());
        broken.extend(world.when("eve", Box::new(|_| same)).answer.err().map(|why| format!("{}: {why}", operation.word())));
    }
    assert!(broken.is_empty(), "{broken:#?}");
}
