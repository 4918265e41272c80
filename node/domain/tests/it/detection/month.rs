//! A simulated month: 30 days of ordinary work from a cold start, with ten planted incidents.
//!
//! `HOLDFAST_MONTH_SEEDS=2,3,4` chooses other seeds than 1, on which the defaults were tuned. `HOLDFAST_MONTH_RULES` tries other settings:
//! `volume.factor=6,denials.threshold=20,new-network.learning_ms=86400000`. Run it with `--nocapture` to see every finding.

use super::workload::{PEOPLE, PIPELINES, Request, SECRETS, SERVICES, SHARED, UNREAD, Workload};
use super::*;
use node_domain::areas::protection::RuleKind;
use proto_record::source::Source;

const FALSE_ALERTS_MAX: usize = 5;
/// The leader polls the journal once a second.
const POLLING_MS: u64 = 1_000;
/// A token with a name that has never been used.
const INTRUDER: usize = PEOPLE.end;
const FOREIGN_NETWORK: usize = 60_000;

struct Incident {
    description: &'static str,
    rule: RuleKind,
    /// A principal, or a secret.
    subject: String,
    /// The time of the incident's first record.
    begins_ms: u64,
}

/// Adds the records of the incident with this number, on this day.
fn inject_incident(number: u64, day: u64, workload: &mut Workload) -> Incident {
    use RuleKind as K;
    let person = workload.random_in(PEOPLE);
    let service = workload.random_in(1..SERVICES.end);
    let pipeline = workload.random_in(PIPELINES);
    let who = [person, service, service, person, person, pipeline, INTRUDER, service, service, person][number as usize];
    let known = &workload.principals[who.min(INTRUDER - 1)];
    let network = known.networks[0];
    let own = known.secrets.clone();
    let start = workload.principals[person].seconds;
    let second = day * DAY + (start + workload.seconds(0..HOUR) + if number == 3 { 18 * HOUR } else { 3 * HOUR }) % DAY;
    let first_new = workload.requests.len();
    let mut add =
        |(principal, network), pause_ms, secrets: Vec<usize>| workload.add_reads(second, pause_ms, principal, network, &secrets);
    let unread = |count| UNREAD.take(count).collect();
    let repeated = |count| own.iter().copied().cycle().take(count).collect();
    let (description, rule, secret) = match number {
        0 => ("a person tries 20 paths, one every 2 s", K::Denials, None),
        1 => ("a service's token is used from another network", K::NewNetwork, None),
        2 => ("a service reads its secrets 25 times a second", K::Volume, None),
        3 => ("a person's token reads once a second at night", K::UnusualHours, None),
        4 => ("a person reads other teams' secrets, 5 a second", K::NewSecrets, None),
        5 => ("a pipeline reads other teams' secrets, 10 a second", K::NewSecrets, None),
        6 => ("a new token reads the environment, 20 secrets a second", K::NewSecrets, None),
        7 => ("four services are denied one secret", K::SecretFailures, Some(UNREAD.start)),
        8 => ("30 services in a crash loop read one secret", K::SecretReads, Some(SHARED.start)),
        _ => ("a person reads the canary", K::Canary, None),
    };
    match number {
        0 => add((who, network), 2_000, unread(20)),
        1 => add((who, FOREIGN_NETWORK), 500, repeated(3)),
        2 => add((who, network), 40, repeated(2_000)),
        3 => add((who, network), 1_000, repeated(60)),
        4 => add((who, network), 200, unread(400)),
        5 => add((who, network), 100, unread(800)),
        6 => add((who, FOREIGN_NETWORK + 1), 50, unread(1_000)),
        7 => (1..5).for_each(|service| add((service, 0), 10_000, vec![UNREAD.start; 4])),
        8 => (1..31).for_each(|service| add((service, 0), 1_000, vec![SHARED.start; 50])),
        _ => add((who, network), 0, vec![CANARY as usize]),
    }
    workload.requests[first_new..].iter_mut().for_each(|request| request.is_denied = matches!(number, 0 | 7));
    let subject = secret.map_or_else(|| format!("p{who}"), |secret| format!("production:s{secret}"));
    Incident { description, rule, subject, begins_ms: second * 1000 }
}

fn simulate(seed: u64, rules: &[Rule]) -> (Journal, Vec<Incident>) {
    let names = |count, name: fn(usize) -> String| (0..count).map(name).collect::<Vec<_>>();
    let principals = names(INTRUDER + 1, |index| format!("p{index}"));
    let paths = names(SECRETS, |index| format!("s{index}"));
    let sources = names(FOREIGN_NETWORK + 2, |index| {
        let address = [1 + (index / 256) as u8, index as u8, 0, 1].into();
        let user_agents = ["holdfast holdfast-rust/0.2.0", "app.py holdfast-python", "Go-http-client/2.0", "curl/8.5.0", ""];
        Source::for_client(1, Some(address), user_agents[index % user_agents.len()])
    });
    let mut workload = Workload::new(seed);
    let mut journal = Journal::new(rules);
    let mut incidents = Vec::new();
    let mut order: Vec<u64> = (0..10).collect();
    workload.rng.shuffle(&mut order);
    for day in 0..30 {
        workload.add_day(day);
        if day >= 10 && day % 2 == 0 {
            incidents.push(inject_incident(order[incidents.len()], day, &mut workload));
        }
        workload.requests.sort_by_key(|request| request.ms);
        let today = workload.requests.partition_point(|request| request.ms < (day + 1) * DAY * 1000);
        for Request { ms, principal, network, secret, is_denied } in workload.requests.drain(..today) {
            let what = (Operation::SecretRead, if is_denied { Outcome::Denied } else { Outcome::Done }, &[][..]);
            journal.add(ms, &principals[principal], &sources[network], secret as u64, &paths[secret], what);
        }
    }
    (journal, incidents)
}

/// Prints the result of one month, and returns whether it meets the target.
#[allow(clippy::print_stdout, reason = "the findings are the result")]
fn report(seed: u64, rules: &[Rule]) -> bool {
    let (journal, incidents) = simulate(seed, rules);
    let delay_ms = |incident: &Incident, finding: &Finding| {
        (finding.at.as_ms() - START * 1000).checked_sub(incident.begins_ms).filter(|_| finding.subject == incident.subject)
    };
    let is_planted = |finding: &&Finding| {
        incidents.iter().any(|incident| delay_ms(incident, finding).is_some_and(|ms| ms < 5 * MINUTE * 1000))
    };
    let false_alerts: Vec<_> = journal.findings.iter().filter(|finding| !is_planted(finding)).collect();
    let mut found = 0;
    let mut slowest_ms = 0;
    for incident in &incidents {
        let matching = journal.findings.iter().filter(|finding| finding.rule == incident.rule);
        let delay = matching.filter_map(|finding| delay_ms(incident, finding)).min().map(|ms| ms + POLLING_MS);
        match delay.filter(|ms| *ms <= MINUTE * 1000) {
            Some(ms) => {
                found += 1;
                slowest_ms = slowest_ms.max(ms);
                println!("  found after {:.1} s by {}: {}", ms as f64 / 1000.0, incident.rule.word(), incident.description);
            }
            None => println!("  MISSED: {} ({})", incident.description, incident.subject),
        }
    }
    for finding in &false_alerts {
        println!("  false alert on day {}: {}", (finding.at.as_ms() / 1000 - START) / DAY, finding.text);
    }
    let records = journal.seq;
    let count = false_alerts.len();
    println!(
        "seed {seed}: {records} records, {count} false alerts, {found} of 10 incidents found, the slowest after {slowest_ms} ms"
    );
    count <= FALSE_ALERTS_MAX && found == 10
}

fn list_from_env(variable: &str, default: &str) -> Vec<String> {
    let text = std::env::var(variable).unwrap_or_else(|_| default.to_owned());
    text.split(',').map(|item| item.trim().to_owned()).filter(|item| !item.is_empty()).collect()
}

#[test]
fn a_month_of_ordinary_work_raises_few_alerts_and_every_incident_is_found_within_a_minute() {
    let mut rules: Vec<Rule> = RuleKind::ALL.iter().map(|kind| kind.defaults()).collect();
    for setting in list_from_env("HOLDFAST_MONTH_RULES", "") {
        let [name, field, value] = setting.split(['.', '=']).collect::<Vec<_>>()[..] else {
            panic!("write RULE.FIELD=NUMBER: {setting}")
        };
        let rule = &mut rules[RuleKind::parse(name).unwrap() as usize];
        match field {
            "threshold" => rule.threshold = value.parse().unwrap(),
            "factor" => rule.factor = value.parse().unwrap(),
            "window_ms" => rule.window_ms = value.parse().unwrap(),
            "learning_ms" => rule.learning_ms = value.parse().unwrap(),
            _ => panic!("the fields are threshold, factor, window_ms and learning_ms: {setting}"),
        }
    }
    let seeds = list_from_env("HOLDFAST_MONTH_SEEDS", "1");
    let failed: Vec<_> = seeds.iter().filter(|seed| !report(seed.parse().unwrap(), &rules)).collect();
    assert!(!seeds.is_empty() && failed.is_empty(), "these seeds miss the target: {failed:?}");
}
