//! Compiled Vault rules give the same results as a linear scan of all rules, but examine only a few of them.

use super::oracle::{Oracle, TEMPLATES};
use super::*;
use crate::oracle::rng::Rng;
use node_domain::State;
use node_domain::areas::entities::{Alias, Change, EntitiesEvent, Entity, EntityId, Entry, EntryBody, Group};
use node_domain::identity::{IdentityEvent, TokenAttributes};
use node_domain::ids::{Accessor, PolicyName};
use node_domain::state::namespaces::{description, environment_name};
use node_domain::testing::{acl_rules_at, acl_rules_compared};
use node_domain::token::{Login, Token};

const POLICIES: [&str; 7] = ["one", "two", "zero", "default", "a/one", "a/default", "a--b/one"];
const SEGMENTS: [&str; 10] = ["a", "a", "b", "ab", "", "+", "+", "+a", "a*b", "é"];
const ENTITIES: [EntityId; 2] = [EntityId([1; 16]), EntityId([2; 16])];
const GROUPS: [EntityId; 2] = [EntityId([3; 16]), EntityId([4; 16])];
const ALIAS: EntityId = EntityId([5; 16]);

#[test]
fn compiled_rules_agree_with_a_scan_right_after_every_change() {
    let mut found = [0; 3];
    let start = given([]);
    for seed in 0..12 {
        let mut rng = Rng::new(seed);
        let mut world = with_tokens(start.clone(), &mut rng);
        for step in 0..40 {
            let before = world.state.clone();
            let events = change(&before, &mut rng);
            world = world.recorded(events);
            // Both states share their caches, as the leader's head and the committed state do.
            for state in [&world.state, &before] {
                for token in state.tokens() {
                    compare(state, token, &mut rng, &mut found, &format!("seed {seed}, step {step}"));
                }
            }
        }
    }
    assert!(found.iter().all(|count| *count > 100), "too few deciding, lower or poisoned rules: {found:?}");
}

#[test]
fn a_path_is_compared_with_one_of_a_thousand_rules() {
    for (pattern, path) in [
        ("secret/data/N/db", "secret/data/70/db"),
        ("secret/data/app-N-*", "secret/data/app-70-db"),
        ("+/+/N/*", "secret/data/70/db"),
        ("secret/{{identity.entity.name}}/N/*", "secret/ana/70/db"),
        ("+/+/+/+/+/+/+/+/N", "+/+/+/+/+/+/+/+/70"),
    ] {
        let rules = (0..1000).map(|number| acl_rule(&pattern.replace('N', &number.to_string()), "read")).collect();
        let world = with_tokens(given([]), &mut Rng::new(0));
        let entity = Entity { name: "ana".into(), policies: vec![policy("many")], ..Entity::default() };
        let named = put_entry(&world.state, ENTITIES[0], EntryBody::Entity(entity));
        let world = world.recorded(enforced(AclPolicy { rules, ..acl_policy("many", &[]) })).recorded(vec![named]);
        let acl = world.state.acl(world.state.token(&[1; 32]).unwrap(), &request_for("read", path)).unwrap();
        assert_eq!(acl_rules_compared(&acl, path), 1, "{pattern}");
    }
}

fn compare(state: &State, token: &Token, rng: &mut Rng, found: &mut [usize; 3], when: &str) {
    let scope = if rng.once_in(5) { Scope::OwnToken } else { Scope::Other };
    let namespace = rng.pick(&[None, Some("a"), Some("a--b")]).map(environment);
    let request = AclRequest { namespace, scope, ..request_for("read", "") };
    let acl = state.acl(token, &request);
    let oracle = Oracle::of(state, token, &request);
    assert_eq!(acl.is_some(), oracle.is_some(), "{when}");
    let Some((acl, oracle)) = acl.zip(oracle) else { return };
    let patterns: Vec<&str> = oracle.patterns().chain(["+", "+/+", "+/+/*"]).collect();
    for _ in 0..8 {
        let path = path_near(patterns[rng.below(patterns.len())], rng);
        let operation = *rng.pick(&[AclCapability::Read, AclCapability::List, AclCapability::Deny]);
        let expected =
            [oracle.lookup(&path, operation == AclCapability::List), oracle.below(&path, operation), oracle.poisoned.clone()];
        assert_eq!(acl_rules_at(&acl, &path, operation), expected, "{when}: {operation:?} {path:?} in {patterns:?}");
        assert_eq!(acl.reaches(&path), oracle.reaches(&path), "{when}: {path:?} in {patterns:?}");
        found.iter_mut().zip(expected).for_each(|(count, rule)| *count += usize::from(rule.is_some()));
    }
}

/// A path that matches the pattern, or the start of one, or one with a final slash.
fn path_near(pattern: &str, rng: &mut Rng) -> String {
    let mut path = String::new();
    for character in pattern.chars() {
        match character {
            '+' | '*' if !rng.once_in(4) => path += SEGMENTS[rng.below(SEGMENTS.len())],
            _ => path.push(character),
        }
    }
    match rng.below(4) {
        0 => path.chars().take(rng.below(path.len() + 1)).collect(),
        1 => path + "/",
        _ => path,
    }
}

/// Two logins of `ana`, the second without the policy `default`. Her alias belongs to the first entity.
fn with_tokens(world: World, rng: &mut Rng) -> World {
    let mut events = vec![entity(&world.state, 0, rng), entity(&world.state, 1, rng), alias(&world.state, 0)];
    for number in [1, 2] {
        let hash = [number; 32];
        let accessor = Accessor::from_hash(&[number; 32]);
        let root = world.state.tokens().next().unwrap().clone();
        let policies = some_policies(rng);
        let roles = vec![role("team")];
        let token = Token { hash, accessor, principal: principal("ana"), login: Login::Password, policies, roles, ..root };
        let note = TokenAttributes {
            token: accessor,
            holder: None,
            is_bare: number == 2,
            is_batch: false,
            metadata: [].into(),
            makers: Vec::new(),
        };
        events.push(Event::Identity(IdentityEvent::TokenCreatedWith { token: Box::new(token), note: Box::new(note) }));
    }
    world.recorded(events)
}

fn change(state: &State, rng: &mut Rng) -> Vec<Event> {
    let name = *rng.pick(&POLICIES);
    let index = rng.below(2);
    let nested = environment(&environment_name("a/b"));
    let event = match rng.below(16) {
        0 if state.policy(&policy(name)).is_some() => Event::PolicyDeleted { name: policy(name) },
        1 => Event::PolicyPut { name: policy(name), rules: Vec::new(), version: 1 },
        2 => Event::RolePut { name: role("team"), description: String::new(), policies: some_policies(rng), version: 1 },
        3 if state.environment(&nested).is_err() => {
            Event::environment_created(nested, [9; 16], description("a/b"), bytes::Bytes::new())
        }
        4 if state.areas().entities.entry(GROUPS[index]).is_some() => entities_changed(Change::Drop(GROUPS[index])),
        5 => alias(state, index),
        6 | 7 => entity(state, index, rng),
        8 | 9 => group(state, index, rng),
        _ => {
            let namespace = name.split_once('/').map(|(namespace, _)| environment(namespace));
            let rules = (0..rng.below(16)).map(|_| some_rule(rng)).collect();
            return enforced(AclPolicy { namespace, rules, ..acl_policy(name, &[]) });
        }
    };
    vec![event]
}

fn some_rule(rng: &mut Rng) -> AclRule {
    let segments = (0..=rng.below(3)).map(|_| match rng.below(10) {
        0 => rng.pick(&TEMPLATES).to_string(),
        1 => format!("{}{}", rng.pick(&["a", "+", TEMPLATES[1]]), rng.pick(&TEMPLATES)),
        _ => rng.pick(&SEGMENTS).to_string(),
    });
    let pattern = segments.collect::<Vec<_>>().join("/") + *rng.pick(&["", "", "*", "/*"]);
    let capability_names = *rng.pick(&["read", "list", "read list", "deny", ""]);
    let mut rule = acl_rule(if rng.once_in(20) { "cubbyhole/*" } else { &pattern }, capability_names);
    // The merged list shows which rules were merged, how often and in which order.
    rule.constraints.allowed.insert("id".into(), vec![ParameterValue::Text(rng.below(1000).to_string())]);
    rule
}

fn some_policies(rng: &mut Rng) -> Vec<PolicyName> {
    POLICIES.into_iter().filter(|_| rng.once_in(4)).map(policy).collect()
}

fn some_metadata(rng: &mut Rng) -> (String, String) {
    ("k".to_owned(), rng.pick(&["a", "a", "b", "ab", "", "a/b", "*"]).to_string())
}

fn entity(state: &State, index: usize, rng: &mut Rng) -> Event {
    let name = [["a", "ab"], ["b", "b+"]][index][rng.below(2)].to_owned();
    let entity = Entity { name, policies: some_policies(rng), metadata: [some_metadata(rng)].into(), ..Entity::default() };
    put_entry(state, ENTITIES[index], EntryBody::Entity(entity))
}

/// The first group may be a member of the second.
fn group(state: &State, index: usize, rng: &mut Rng) -> Event {
    let group = Group {
        name: format!("g{index}"),
        is_external: false,
        policies: some_policies(rng),
        metadata: [some_metadata(rng)].into(),
        entities: ENTITIES.into_iter().filter(|_| rng.once_in(2)).collect(),
        groups: GROUPS.into_iter().take(index).filter(|_| rng.once_in(2)).collect(),
    };
    put_entry(state, GROUPS[index], EntryBody::Group(group))
}

fn alias(state: &State, index: usize) -> Event {
    let alias =
        Alias { principals: vec![principal("ana")], ..Alias::new(ENTITIES[index], false, "userpass".into(), "ana".into()) };
    put_entry(state, ALIAS, EntryBody::Alias(alias))
}

fn put_entry(state: &State, id: EntityId, about: EntryBody) -> Event {
    entities_changed(match state.areas().entities.entry(id) {
        Some(known) => Change::update(known, about),
        None => Change::Put(Arc::new(Entry::new(id, about))),
    })
}

fn entities_changed(change: Change) -> Event {
    let changed = EntitiesEvent::Changed { operation: Operation::EntityMet, subject: String::new(), changes: vec![change] };
    Event::Area(AreaEvent::Entities(changed))
}

fn enforced(policy: AclPolicy) -> Vec<Event> {
    let put = Event::PolicyPut { name: policy.name.clone(), rules: Vec::new(), version: 1 };
    vec![put, Event::Area(AreaEvent::Acl(AclEvent::Enforced(Arc::new(policy))))]
}
