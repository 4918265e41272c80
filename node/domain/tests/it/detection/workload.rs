//! A model of ordinary work: 120 services, 20 CI pipelines and 60 people. It is made up, and not measured on a real cluster.

use super::{DAY, HOUR, MINUTE};
use crate::oracle::rng::Rng;
use std::ops::Range;

pub(super) const SERVICES: Range<usize> = 0..120;
pub(super) const PIPELINES: Range<usize> = 120..140;
pub(super) const PEOPLE: Range<usize> = 140..200;
/// Secrets are numbered from 1 to below this.
pub(super) const SECRETS: usize = 10_000;
/// Every service reads one of these besides its own.
pub(super) const SHARED: Range<usize> = 1..6;
/// Nobody reads these in ordinary work.
pub(super) const UNREAD: Range<usize> = 8_000..9_900;
/// One service reads these every night.
const NIGHTLY: Range<usize> = 7_000..7_800;
/// Each service uses only some of the secrets in its folder.
const SECRETS_PER_FOLDER: usize = 50;

/// One record.
#[derive(Clone, Copy)]
pub(super) struct Request {
    pub(super) ms: u64,
    pub(super) principal: usize,
    /// The first two bytes of its address.
    pub(super) network: usize,
    pub(super) secret: usize,
    pub(super) is_denied: bool,
}

pub(super) struct Principal {
    pub(super) secrets: Vec<usize>,
    pub(super) networks: Vec<usize>,
    /// A service's time between two reads of its secrets, or the time of day (UTC) at which a person starts work.
    pub(super) seconds: u64,
}

pub(super) struct Workload {
    pub(super) rng: Rng,
    pub(super) principals: Vec<Principal>,
    pub(super) requests: Vec<Request>,
}

impl Workload {
    pub(super) fn new(seed: u64) -> Workload {
        let mut workload = Workload { rng: Rng::new(seed), principals: Vec::new(), requests: Vec::new() };
        for index in 0..PEOPLE.end {
            let principal = if SERVICES.contains(&index) {
                let secrets = workload.folder(index, 3..15).chain([workload.random_in(SHARED)]).collect();
                Principal {
                    secrets,
                    networks: vec![workload.random_in(0..3)],
                    seconds: *workload.rng.pick(&[20 * MINUTE, HOUR, 6 * HOUR]),
                }
            } else if PIPELINES.contains(&index) {
                Principal { secrets: workload.random_folder(10..40), networks: (10..14).collect(), seconds: 8 * HOUR }
            } else {
                // The office, the VPN, and a home with a provider that some colleagues have too.
                let networks = vec![20, 21, workload.random_in(100..140)];
                let seconds = *workload.rng.pick(&[3, 8, 8, 14, 17]) * HOUR + workload.seconds(0..2 * HOUR);
                Principal { secrets: workload.random_folder(3..15), networks, seconds }
            };
            workload.principals.push(principal);
        }
        workload
    }

    /// Adds the requests of one day. Some reach into the next.
    pub(super) fn add_day(&mut self, day: u64) {
        let midnight = day * DAY;
        let is_weekday = day % 7 < 5;
        SERVICES.for_each(|service| self.add_service(service, midnight, is_weekday));
        let network = self.principals[0].networks[0];
        self.add_reads(midnight + 2 * HOUR, 50, 0, network, &NIGHTLY.collect::<Vec<_>>());
        for pipeline in PIPELINES {
            for _ in 0..self.random_in(if is_weekday { 2..30 } else { 0..2 }) {
                let second = midnight + self.seconds(6 * HOUR..23 * HOUR);
                let network = self.random_in(10..14);
                self.add_own_reads(second, pipeline, network);
            }
        }
        PEOPLE.for_each(|person| self.add_person(person, midnight, is_weekday));
    }

    fn add_service(&mut self, service: usize, midnight: u64, is_weekday: bool) {
        let period = self.principals[service].seconds;
        let network = self.principals[service].networks[0];
        for round in 0..DAY / period {
            let second = midnight + round * period + (service as u64 * 97) % period + self.seconds(0..30);
            self.add_own_reads(second, service, network);
        }
        // A deployment restarts 2 to 12 replicas. It may bring new secrets, and one that the policy does not allow yet.
        if is_weekday && self.rng.once_in(3) {
            let second = midnight + self.seconds(8 * HOUR..22 * HOUR);
            if self.rng.once_in(5) {
                let secret = 10 + service * SECRETS_PER_FOLDER + self.random_in(15..SECRETS_PER_FOLDER);
                self.principals[service].secrets.push(secret);
            }
            if self.rng.once_in(30) {
                self.add_denials(second, service, network, 1..9);
            }
            (0..self.random_in(2..13) as u64).for_each(|replica| self.add_own_reads(second + replica * 10, service, network));
        }
    }

    fn add_person(&mut self, person: usize, midnight: u64, is_weekday: bool) {
        let start = midnight + self.principals[person].seconds;
        let networks = self.principals[person].networks.clone();
        // On-call work: a few reads at any hour.
        if self.rng.once_in(25) {
            let second = midnight + self.seconds(0..DAY);
            let secrets = self.random_folder(1..8);
            self.add_reads(second, 20_000, person, networks[1], &secrets);
        }
        let is_off = if is_weekday { self.rng.once_in(8) } else { !self.rng.once_in(15) };
        if is_off {
            return;
        }
        // A day in a hotel or at a customer's, without the VPN. Most such days go through it.
        let network = if self.rng.once_in(500) { self.random_in(1_000..50_000) } else { *self.rng.pick(&networks) };
        if self.rng.once_in(40) {
            self.principals[person].secrets = self.random_folder(3..15);
        }
        for _ in 0..self.random_in(2..25) {
            let second = start + self.seconds(0..9 * HOUR);
            self.add_own_reads(second, person, network);
            if self.rng.once_in(30) {
                self.add_denials(second, person, network, 1..4);
            }
        }
        // An export of another team's folder, and an evening's work.
        if self.rng.once_in(20) {
            let second = start + self.seconds(0..9 * HOUR);
            let secrets = self.random_folder(10..45);
            self.add_reads(second, 10, person, network, &secrets);
        }
        if self.rng.once_in(15) {
            let second = start + self.seconds(10 * HOUR..13 * HOUR);
            (0..self.random_in(1..4) as u64).for_each(|run| self.add_own_reads(second + run * 8 * MINUTE, person, networks[2]));
        }
    }

    fn add_own_reads(&mut self, second: u64, principal: usize, network: usize) {
        let secrets = self.principals[principal].secrets.clone();
        self.add_reads(second, 5, principal, network, &secrets);
    }

    /// Reads from `second` on, with a pause of `pause_ms` between them.
    pub(super) fn add_reads(&mut self, second: u64, pause_ms: u64, principal: usize, network: usize, secrets: &[usize]) {
        for (index, secret) in (0..).zip(secrets) {
            self.requests.push(Request {
                ms: second * 1000 + index * pause_ms,
                principal,
                network,
                secret: *secret,
                is_denied: false,
            });
        }
    }

    fn add_denials(&mut self, second: u64, principal: usize, network: usize, count: Range<usize>) {
        let secret = self.random_in(10..6_000);
        for index in 0..self.random_in(count) as u64 {
            self.requests.push(Request { ms: (second + index * 5) * 1000, principal, network, secret, is_denied: true });
        }
    }

    fn folder(&mut self, service: usize, count: Range<usize>) -> Range<usize> {
        let first = 10 + service * SECRETS_PER_FOLDER;
        first..first + self.random_in(count)
    }

    fn random_folder(&mut self, count: Range<usize>) -> Vec<usize> {
        let service = self.random_in(SERVICES);
        self.folder(service, count).collect()
    }

    pub(super) fn random_in(&mut self, range: Range<usize>) -> usize {
        range.start + self.rng.below(range.len())
    }

    pub(super) fn seconds(&mut self, range: Range<u64>) -> u64 {
        self.random_in(range.start as usize..range.end as usize) as u64
    }
}
