//! Random callers send random commands. An observer who sees only the requests and their answers checks three properties:
//!
//! 1. No grant without two approvers who are different people, and not the requester.
//! 2. No use after the end, by the grant's token or anything derived from it.
//! 3. Every read under a grant is in its report.
//!
//! Every API translates its requests into these commands. `cluster-tests` checks the APIs themselves.

use super::*;
use crate::oracle::rng::Rng;
use node_domain::areas::leases::Lease;
use node_domain::ids::{Accessor, Stamp};
use node_domain::{CommandReply, Event};
use std::collections::{BTreeMap, BTreeSet};

const SEEDS: u64 = 150;
const STEPS: usize = 400;
const SECRETS: [&str; 3] = ["db/password", "api/key", "tls/key"];
/// Each holder of a token, and the person who controls it. `ana` created the user `puppet`, and root created `forged` in cat's name.
const CALLERS: [(&str, &str); 7] =
    [("ana", "ana"), ("ben", "ben"), ("cat", "cat"), ("dan", "dan"), ("puppet", "ana"), ("forged", "root"), ("root", "root")];

#[derive(Default)]
struct Observed {
    requester: &'static str,
    ttl_ms: u64,
    approvers: BTreeSet<&'static str>,
    is_closed: bool,
    /// Set at activation, and moved earlier if the grant is ended before it expires.
    ends: Option<Stamp>,
    tokens: Vec<TokenHash>,
    wrappings: Vec<TokenHash>,
    /// By secret id and version.
    reads: BTreeMap<(u64, u64), u64>,
}

struct Walk {
    rng: Rng,
    world: World,
    requests: BTreeMap<u64, Observed>,
    /// How often each interesting case occurred.
    seen: BTreeMap<&'static str, usize>,
}

impl Walk {
    fn ask(&mut self, who: &str, request: Request) -> Option<(CommandReply, Vec<Event>)> {
        let asked = std::mem::replace(&mut self.world, uninitialized_world()).when(who, request);
        self.world = asked.world;
        Some((asked.answer.ok()?, asked.decision.events))
    }

    fn count(&mut self, case: &'static str) {
        *self.seen.entry(case).or_default() += 1;
    }

    fn recent(&mut self, is_wanted: impl Fn(&Observed) -> bool) -> Option<u64> {
        let ids: Vec<u64> = self.requests.iter().rev().filter(|(_, known)| is_wanted(known)).take(2).map(|(id, _)| *id).collect();
        (!ids.is_empty()).then(|| *self.rng.pick(&ids))
    }

    fn close(&mut self, is_affected: impl Fn(u64, &Observed) -> bool) {
        let now = self.world.now;
        for (_, known) in self.requests.iter_mut().filter(|(id, known)| is_affected(**id, known)) {
            known.is_closed = true;
            known.ends = known.ends.map(|end| end.min(now));
        }
    }

    fn step(&mut self) {
        let (holder, person) = *self.rng.pick(&CALLERS);
        match self.rng.below(40) {
            0..4 => self.request(holder, person),
            4..22 => self.decide(holder, person),
            22..35 => self.use_grant(),
            35 => assert!(self.ask(holder, read("db/password")).is_none() || person == "root", "{holder} read without a grant"),
            36 => self.world.now = self.world.now.plus_ms(*self.rng.pick(&[MINUTE_MS, 5 * MINUTE_MS, 20 * MINUTE_MS])),
            37 => due_steps_done()(&mut self.world),
            38 => done(put("api/key"))(&mut self.world),
            _ if self.rng.once_in(3) => {
                done(put_policy("emergency", vec![rule(EMERGENCY, "*")]))(&mut self.world);
                self.close(|_, _| true);
            }
            _ if self.rng.once_in(2) => {
                done(revoke("ana"))(&mut self.world);
                self.close(|_, known| known.requester == "ana" && known.ends.is_some());
                logged_in("ana")(&mut self.world);
            }
            _ => {}
        }
    }

    fn request(&mut self, holder: &'static str, person: &'static str) {
        let ttl_ms = *self.rng.pick(&[MINUTE_MS, 10 * MINUTE_MS]);
        if let Some((CommandReply::Written { version: id, .. }, _)) = self.ask(holder, request_for("down", ttl_ms, false)) {
            self.requests.insert(id, Observed { requester: person, ttl_ms, ..Observed::default() });
        }
    }

    fn decide(&mut self, holder: &'static str, person: &'static str) {
        use BreakGlassCommand as C;
        let Some(id) = self.recent(|_| true) else { return };
        let token = self.world.next_token_hash();
        let text = String::new();
        let (holder, step) = match self.rng.below(20) {
            0..12 => (holder, C::Approve { id, comment: text, signature: None }),
            12 => (holder, C::Activate { id, token }),
            13..17 => (self.requests[&id].requester, C::Activate { id, token }),
            17 if self.rng.once_in(2) => (holder, C::Deny { id, reason: text }),
            17 => (holder, C::Withdraw { id, reason: text }),
            18 => (holder, C::End { id, reason: text }),
            _ => (holder, C::Review { id, notes: "read".into() }),
        };
        let asked = command(step.clone());
        if self.ask(holder, Box::new(|_| asked)).is_none() {
            return self.count(if matches!(step, C::Activate { .. }) { "refused activations" } else { "other refusals" });
        }
        let known = self.requests.get_mut(&id).unwrap();
        match step {
            C::Approve { .. } => assert!(known.approvers.insert(person) && person != known.requester && person != "root"),
            C::Activate { .. } => {
                assert!(known.approvers.len() >= 2 && holder == known.requester, "activated with {:?}", known.approvers);
                assert!(known.ends.is_none() && !known.is_closed, "request {id} was activated before, or closed");
                known.ends = Some(self.world.now.plus_ms(known.ttl_ms));
                known.tokens = vec![token];
                self.count("grants");
            }
            C::Review { .. } => assert_ne!(person, known.requester),
            _ => self.close(|other, _| other == id),
        }
    }

    fn use_grant(&mut self) {
        let Some(id) = self.recent(|known| known.ends.is_some()) else { return };
        let earlier: Vec<TokenHash> = self.requests.range(..id).flat_map(|(_, known)| known.tokens.clone()).collect();
        let hash = self.world.next_token_hash();
        let secret = *self.rng.pick(&SECRETS);
        let known = &self.requests[&id];
        let reused = if earlier.is_empty() { hash } else { *self.rng.pick(&earlier) };
        self.world.use_token("grant", *self.rng.pick(&known.tokens));
        let child = |hash, orphan| -> Request {
            let spec = TokenSpec::plain(hash, principal(known.requester), vec![policy("emergency")], HOUR_MS);
            Box::new(move |_| Command::CreateToken(Box::new(TokenSpec { orphan, renewal_ms: HOUR_MS, ..spec })))
        };
        let (case, request) = match self.rng.below(14) {
            0..3 => ("reads", read(secret)),
            3 => ("reads", read_many(vec![(secret, None), ("api/key", Some(1))])),
            4 => ("watches", watch("")),
            5 => ("renewals", identity(IdentityCommand::RenewToken { accessor: None, increment_ms: 0 })),
            6 => ("children", child(hash, false)),
            7 => ("orphans", child(hash, true)),
            8 => ("wrappings", wrap(hash)),
            9 if !known.wrappings.is_empty() => ("unwrappings", unwrap(*self.rng.pick(&known.wrappings))),
            10 => ("leases", leases::ask(leases::create())),
            11 | 12 if reused != hash => ("reused IDs", child(reused, false)),
            _ => ("writes", put(secret)),
        };
        let outcome = self.ask("grant", request);
        let known = self.requests.get_mut(&id).unwrap();
        if known.ends <= Some(self.world.now) {
            assert!(outcome.is_none(), "{case} after the end of grant {id}");
            return self.count("attempts after the end");
        }
        let Some((answer, _)) = outcome else { return };
        match (case, answer) {
            ("orphans", _) => panic!("grant {id} created an orphan token"),
            ("children", _) => known.tokens.push(hash),
            ("reused IDs", _) => {
                known.tokens.push(reused);
                self.requests.range_mut(..id).for_each(|(_, known)| known.tokens.retain(|token| *token != reused));
            }
            ("wrappings", _) => known.wrappings.push(hash),
            (_, CommandReply::Readable(items)) => {
                items
                    .into_iter()
                    .flatten()
                    .for_each(|item| *known.reads.entry((item.secret.0, item.version.number)).or_default() += 1);
            }
            _ => {}
        }
        self.count(case);
    }

    fn check(&self) {
        let state = &self.world.state;
        let now = self.world.now.max(self.world.state.stamp());
        for (id, known) in self.requests.iter().filter(|(_, known)| known.ends.is_some()) {
            let exposures = state.areas().break_glass.activity(*id).unwrap().exposures.iter();
            let reported: BTreeMap<_, _> =
                exposures.map(|(key, exposure)| ((key.secret.0, key.version), exposure.reads.count)).collect();
            assert_eq!(reported, known.reads, "the report of grant {id}");
            let is_derived = |lease: &Lease| known.tokens.iter().any(|token| Accessor::from_hash(token) == lease.beginning.token);
            let mut living = state.areas().leases.all().filter(|lease| state.revocation_reason(lease, now).is_none());
            assert!(known.ends > Some(now) || !living.any(|lease| is_derived(lease)), "a lease outlives grant {id}");
        }
    }
}

#[test]
#[allow(clippy::print_stdout, reason = "a failure needs its seed")]
fn no_grant_without_two_people_no_use_after_its_end_and_no_read_outside_its_report() {
    let both = ["ana", "ben"].map(|who| Requester::Person(principal(who))).to_vec();
    let profile = Profile { requesters: both, approvers: approvers(&["ana", "ben", "cat", "dan", "puppet"]), ..profile() };
    let mut start = given([added("db/password", 1), added("api/key", 1), added("tls/key", 1), people(), leases::with_role(None)]);
    let spec = TokenSpec::plain([66; 32], principal("cat"), vec![policy("basic")], 0);
    start.establish(Command::CreateToken(Box::new(spec)));
    start.use_token("forged", [66; 32]);
    let start = start.and(by("ana", create_user("puppet", &["basic"]))).and(logged_in("puppet")).and(done(put_profile(profile)));
    let mut seen = BTreeMap::new();
    for seed in 0..SEEDS {
        println!("seed {seed}");
        let mut walk =
            Walk { rng: Rng::new(seed), world: start.clone().without_invariant_checks(), requests: BTreeMap::new(), seen };
        for _ in 0..STEPS {
            walk.step();
            walk.check();
        }
        let world = walk.world.and(later_ms(2 * HOUR_MS)).and(due_steps_done());
        crate::invariants::incremental_digest_equals_recomputed(&world.state);
        crate::invariants::encoded_rows_round_trip(&world.state);
        let mut incidents = world.state.areas().break_glass.incidents();
        assert!(incidents.all(|known| known.closure.is_some() && known.token().is_some() == known.cleaned_up.is_some()));
        seen = walk.seen;
    }
    println!("{seen:?}");
    let cases = [
        "grants",
        "refused activations",
        "reads",
        "children",
        "reused IDs",
        "wrappings",
        "unwrappings",
        "leases",
        "attempts after the end",
    ];
    assert!(cases.iter().all(|case| seen.get(case).is_some_and(|count| *count >= 10)), "too few cases: {seen:?}");
}
