//! The reference implementation of policy evaluation, written from the documentation, and generators for its inputs.

use super::rng::Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

/// The segments of generated paths. Some are prefixes of others.
const SEGMENTS: [&str; 4] = ["a", "b", "ab", "abc"];
/// A segment that no rule contains. It represents all other segments.
const UNKNOWN_SEGMENT: &str = "abcz";
pub(super) const CAPABILITIES: [&str; 3] = ["read", "list", "policies"];
pub(super) const ENVIRONMENTS: [&str; 3] = ["production", "staging", "development"];
const POLICIES: [&str; 6] = ["p1", "p2", "p3", "p4", "p5", "gone"];
const ROLES: [&str; 3] = ["r1", "r2", "gone"];
const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
/// Monday, 23 November 2026, 00:00 UTC.
const MONDAY_S: u64 = 1_795_392_000;

/// An IPv4 address as 32 bits.
#[derive(Clone, Debug)]
pub(super) struct Address([bool; 32]);

#[derive(Clone, Debug)]
pub(super) struct Network {
    bits: [bool; 32],
    length: usize,
}

/// Days and minutes of a window.
#[derive(Clone, Debug)]
pub(super) struct Hours {
    days: BTreeSet<usize>,
    from: usize,
    to: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct RuleConditions {
    pub(super) networks: Vec<Network>,
    pub(super) hours: Option<Hours>,
    pub(super) mfa: bool,
    pub(super) age_s: Option<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Rule {
    pub(super) environment: String,
    pub(super) pattern: String,
    pub(super) words: Vec<&'static str>,
    pub(super) deny: bool,
    pub(super) when: RuleConditions,
}

#[derive(Clone, Debug)]
pub(super) struct TokenGrants {
    pub(super) policies: Vec<String>,
    pub(super) roles: Vec<String>,
    pub(super) bound_to: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Reference {
    pub(super) policies: BTreeMap<String, Vec<Rule>>,
    pub(super) roles: BTreeMap<String, Vec<String>>,
    pub(super) holders: Vec<TokenGrants>,
}

#[derive(Clone, Debug)]
pub(super) struct Query {
    pub(super) word: &'static str,
    /// `None` is the system.
    pub(super) environment: Option<String>,
    pub(super) subject: String,
    /// Whether the subject is a prefix, and the question whether anything may be listed under it.
    pub(super) listing: bool,
    pub(super) address: Option<Address>,
    pub(super) now_s: u64,
    pub(super) age_s: u64,
    pub(super) mfa: bool,
}

pub(super) struct Verdict {
    pub(super) allowed: bool,
    pub(super) denied_by_rule: bool,
}

/// Every path that a query can name: up to four of the segments above, or the empty path.
pub(super) fn universe() -> &'static BTreeSet<String> {
    static UNIVERSE: OnceLock<BTreeSet<String>> = OnceLock::new();
    UNIVERSE.get_or_init(|| {
        let segments: Vec<&str> = SEGMENTS.into_iter().chain([UNKNOWN_SEGMENT]).collect();
        let mut all = BTreeSet::from([String::new()]);
        let mut longest: Vec<String> = segments.iter().map(|segment| (*segment).to_owned()).collect();
        for _ in 0..4 {
            all.extend(longest.iter().cloned());
            longest = longest.iter().flat_map(|path| segments.iter().map(move |segment| format!("{path}/{segment}"))).collect();
        }
        all
    })
}

/// All paths of the universe that match a pattern: each `+` is replaced by every segment, and a final `*` by every suffix.
fn matching_paths(pattern: &str) -> BTreeSet<String> {
    let (stem, open) = match pattern.strip_suffix('*') {
        Some(stem) => (stem, true),
        None => (pattern, false),
    };
    let mut stems = vec![String::new()];
    for (index, segment) in stem.split('/').enumerate() {
        let choices: Vec<&str> =
            if segment == "+" { SEGMENTS.into_iter().chain([UNKNOWN_SEGMENT, ""]).collect() } else { vec![segment] };
        let slash = if index == 0 { "" } else { "/" };
        stems = stems.iter().flat_map(|stem| choices.iter().map(move |choice| format!("{stem}{slash}{choice}"))).collect();
    }
    let matches = |path: &&String| stems.iter().any(|stem| if open { path.starts_with(stem) } else { path == &stem });
    universe().iter().filter(matches).cloned().collect()
}

/// Calls `use_set` with the expansion of the pattern, which is cached.
fn with_matching_paths(pattern: &str, use_set: impl FnOnce(&BTreeSet<String>) -> bool) -> bool {
    thread_local! {
        static KNOWN: std::cell::RefCell<BTreeMap<String, BTreeSet<String>>> = const { std::cell::RefCell::new(BTreeMap::new()) };
    }
    KNOWN.with_borrow_mut(|known| use_set(known.entry(pattern.to_owned()).or_insert_with(|| matching_paths(pattern))))
}

impl Reference {
    /// Evaluates a query as the documentation specifies.
    pub(super) fn evaluate(&self, holder: &TokenGrants, query: &Query) -> Verdict {
        let never = Verdict { allowed: false, denied_by_rule: false };
        if !holder.bound_to.is_empty()
            && !query.environment.as_ref().is_some_and(|environment| holder.bound_to.contains(environment))
        {
            return never;
        }
        let applicable: Vec<&Rule> =
            self.matching_rules(holder, query).filter(|rule| rule.when.holds(rule.deny, query)).collect();
        let denied_by_rule = applicable.iter().any(|rule| rule.deny);
        Verdict { allowed: !denied_by_rule && applicable.iter().any(|rule| !rule.deny), denied_by_rule }
    }

    fn matching_rules<'a>(&'a self, holder: &'a TokenGrants, query: &'a Query) -> impl Iterator<Item = &'a Rule> {
        let of_roles = holder.roles.iter().filter_map(|role| self.roles.get(role)).flatten();
        let names: BTreeSet<&String> = holder.policies.iter().chain(of_roles).collect();
        names.into_iter().filter_map(|name| self.policies.get(name)).flatten().filter(|rule| rule.applies_to(query))
    }

    /// Whether this holder's approval is still valid: a rule allows the request under some conditions, and none denies it
    /// unconditionally.
    pub(super) fn could_allow(&self, holder: &TokenGrants, query: &Query) -> bool {
        let always =
            |when: &RuleConditions| when.networks.is_empty() && when.hours.is_none() && !when.mfa && when.age_s.is_none();
        let denied = self.matching_rules(holder, query).any(|rule| rule.deny && always(&rule.when));
        !denied && self.matching_rules(holder, query).any(|rule| !rule.deny)
    }

    pub(super) fn random(rng: &mut Rng) -> Reference {
        let mut policies = BTreeMap::new();
        for name in POLICIES.iter().filter(|name| **name != "gone") {
            let count = rng.below(6);
            policies.insert((*name).to_owned(), (0..count).map(|_| Rule::random(rng)).collect());
        }
        let names = |rng: &mut Rng, from: &[&str], most: usize| -> Vec<String> {
            let count = rng.below(most + 1);
            (0..count).map(|_| (*rng.pick(from)).to_owned()).collect()
        };
        let mut roles = BTreeMap::new();
        for name in ROLES.iter().filter(|name| **name != "gone") {
            roles.insert((*name).to_owned(), names(rng, &POLICIES, 2));
        }
        let mut holder = |_| {
            let bound = rng.once_in(8);
            TokenGrants {
                policies: names(rng, &POLICIES, 3),
                roles: names(rng, &ROLES, 2),
                bound_to: if bound { vec![(*rng.pick(&ENVIRONMENTS)).to_owned()] } else { Vec::new() },
            }
        };
        let holders = (0..4).map(&mut holder).collect();
        Reference { policies, roles, holders }
    }
}

impl Rule {
    fn applies_to(&self, query: &Query) -> bool {
        let here = self.environment == "*" || query.environment.as_ref() == Some(&self.environment);
        here && self.words.contains(&query.word) && with_matching_paths(&self.pattern, |paths| self.matches(paths, query))
    }

    fn matches(&self, paths: &BTreeSet<String>, query: &Query) -> bool {
        if !query.listing {
            // `+` matches an empty subject in a deny rule, but not in an allow rule.
            let is_named = !query.subject.is_empty() || self.pattern.ends_with('*');
            return paths.contains(&query.subject) && (self.deny || is_named);
        }
        let mut under = universe().iter().filter(|path| path.starts_with(&query.subject));
        // A rule denies a listing only if it matches every possible path under the prefix. It allows one if it matches any such
        // path.
        if self.deny {
            self.pattern.ends_with('*') && under.all(|path| paths.contains(path))
        } else {
            under.any(|path| paths.contains(path))
        }
    }

    fn random(rng: &mut Rng) -> Rule {
        let mut segments: Vec<&str> =
            (0..rng.below(3)).map(|_| if rng.once_in(4) { "+" } else { *rng.pick(&SEGMENTS) }).collect();
        let star = segments.is_empty() || rng.once_in(2);
        if star && rng.once_in(2) {
            segments.push("");
        }
        let stem = segments.join("/");
        let words: Vec<&'static str> = CAPABILITIES.into_iter().filter(|_| !rng.once_in(3)).collect();
        Rule {
            environment: if rng.once_in(2) { "*".to_owned() } else { (*rng.pick(&ENVIRONMENTS)).to_owned() },
            pattern: if star { format!("{stem}*") } else { stem },
            words: if words.is_empty() { vec!["read"] } else { words },
            deny: rng.once_in(4),
            when: if rng.once_in(2) { RuleConditions::default() } else { RuleConditions::random(rng) },
        }
    }
}

impl RuleConditions {
    fn holds(&self, deny: bool, query: &Query) -> bool {
        let address_matches = match &query.address {
            None => self.networks.is_empty() || deny,
            Some(address) => self.networks.is_empty() || self.networks.iter().any(|network| network.holds(address)),
        };
        address_matches
            && self.hours.as_ref().is_none_or(|hours| hours.contains(query.now_s))
            && (!self.mfa || query.mfa)
            && self.age_s.is_none_or(|most| query.age_s <= most)
    }

    fn random(rng: &mut Rng) -> RuleConditions {
        RuleConditions {
            networks: (0..rng.below(3)).map(|_| Network::random(rng)).collect(),
            hours: rng.once_in(3).then(|| Hours::random(rng)),
            mfa: rng.once_in(4),
            age_s: rng.once_in(4).then(|| [1, 60, 3600][rng.below(3)]),
        }
    }
}

fn dotted_quad(bits: &[bool; 32]) -> String {
    let octet = |bits: &[bool]| bits.iter().fold(0_u32, |sum, bit| sum * 2 + u32::from(*bit)).to_string();
    bits.chunks(8).map(octet).collect::<Vec<_>>().join(".")
}

impl Address {
    /// An address 10.x.y.z with few values of x, so that it often falls into a generated network.
    fn random(rng: &mut Rng) -> Address {
        let octets = [10, rng.below(4), 0, rng.below(4)];
        let mut bits = [false; 32];
        for (index, bit) in bits.iter_mut().enumerate() {
            *bit = octets[index / 8] >> (7 - index % 8) & 1 == 1;
        }
        Address(bits)
    }

    pub(super) fn text(&self) -> String {
        dotted_quad(&self.0)
    }
}

impl Network {
    fn random(rng: &mut Rng) -> Network {
        let Address(mut bits) = Address::random(rng);
        let length = *rng.pick(&[8, 15, 16, 31, 32]);
        bits[length..].fill(false);
        Network { bits, length }
    }

    fn holds(&self, address: &Address) -> bool {
        self.bits[..self.length] == address.0[..self.length]
    }

    pub(super) fn text(&self) -> String {
        format!("{}/{}", dotted_quad(&self.bits), self.length)
    }
}

impl Hours {
    fn random(rng: &mut Rng) -> Hours {
        let times = [0, 1, 8 * 60, 18 * 60, 23 * 60 + 59];
        let mut days: BTreeSet<usize> = (0..7).filter(|_| rng.once_in(2)).collect();
        days.insert(rng.below(7));
        Hours { days, from: *rng.pick(&times), to: if rng.once_in(6) { 24 * 60 } else { *rng.pick(&times) } }
    }

    /// Whether the time falls into the window on one of its days.
    fn contains(&self, now_s: u64) -> bool {
        let minute_of_week = ((now_s - MONDAY_S) / 60 % (7 * 24 * 60)) as usize;
        let length = if self.from < self.to { self.to - self.from } else { 24 * 60 - self.from + self.to };
        let starts = self.days.iter().map(|day| day * 24 * 60 + self.from);
        starts.into_iter().any(|start| (minute_of_week + 7 * 24 * 60 - start % (7 * 24 * 60)) % (7 * 24 * 60) < length)
    }

    pub(super) fn text(&self) -> String {
        let days: Vec<&str> = self.days.iter().map(|day| DAYS[*day]).collect();
        let time = |minute: usize| format!("{:02}:{:02}", minute / 60, minute % 60);
        format!("{}/{}-{}", days.join(","), time(self.from), time(self.to))
    }
}

impl Query {
    pub(super) fn random(rng: &mut Rng) -> Query {
        let count = rng.below(4);
        let subject = (0..count)
            .map(|_| if rng.once_in(10) { UNKNOWN_SEGMENT } else { *rng.pick(&SEGMENTS) })
            .collect::<Vec<_>>()
            .join("/");
        let system = rng.once_in(5);
        let listing = !system && rng.once_in(4);
        let word = *rng.pick(&CAPABILITIES);
        Query {
            word: if listing { "list" } else { word },
            environment: (!system).then(|| (*rng.pick(&ENVIRONMENTS)).to_owned()),
            subject: if listing && count > 0 && rng.once_in(2) { format!("{subject}/") } else { subject },
            listing,
            address: (!rng.once_in(4)).then(|| Address::random(rng)),
            now_s: MONDAY_S + 60 * rng.below(14 * 24 * 60) as u64,
            age_s: [0, 1, 2, 60, 61, 3600, 3601][rng.below(7)],
            mfa: rng.once_in(2),
        }
    }
}
