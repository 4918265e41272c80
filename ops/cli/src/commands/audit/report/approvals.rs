//! The check `change-approvals`: replays rules, requests and writes, and counts the approvals of each change of a protected secret.
//!
//! It counts `approve` records itself, instead of relying on the server's count. `ops/audit/verify-audit.py` must compute the same.

mod records;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use proto_client::v1;

use super::identities::build_check;
pub(super) use records::{Record, fetch, query};

pub(super) const CHECK: &str = "change-approvals";

pub(super) struct Replay {
    period_ms: Range<u64>,
    /// The required approvals, by environment and folder.
    rules: BTreeMap<(String, String), u64>,
    /// The requester and the other principals who approved, by change request or promotion.
    requests: BTreeMap<String, (String, BTreeSet<String>)>,
    /// The records of the current API call. Its `apply` record follows its writes.
    call: Vec<Record>,
    examined: usize,
    failures: Vec<String>,
}

impl Replay {
    pub(super) fn new(period_ms: Range<u64>) -> Replay {
        Replay {
            period_ms,
            rules: BTreeMap::new(),
            requests: BTreeMap::new(),
            call: Vec::new(),
            examined: 0,
            failures: Vec::new(),
        }
    }

    /// Adds the next record. Records must arrive in order, including those before the period.
    pub(super) fn add(&mut self, record: Record) {
        if self.call.last().is_some_and(|last| (&last.call, &last.actor) != (&record.call, &record.actor)) {
            self.end_call();
        }
        if self.call.first().unwrap_or(&record).time_ms < self.period_ms.end {
            self.call.push(record);
        }
    }

    /// `oldest` is the first record that the cluster has.
    pub(super) fn finish(mut self, oldest: u64) -> v1::ControlCheck {
        self.end_call();
        let gap = if oldest > 1 {
            Some(format!("Rules and approvals from before record {oldest} are unknown."))
        } else {
            (self.rules.is_empty() && self.examined == 0).then(|| "No folder was protected.".to_owned())
        };
        build_check(CHECK, self.examined, self.failures, gap.as_slice())
    }

    fn end_call(&mut self) {
        let call = std::mem::take(&mut self.call);
        // The request is removed so that its approvals cannot be reused.
        let applied =
            call.iter().filter(|record| record.secret == 0 && matches!(record.operation, "change.apply" | "promotion.apply"));
        let approvals = applied
            .filter_map(|record| self.requests.remove(&record.request_key()))
            .map(|(_, approvers)| approvers.len() as u64)
            .max();
        for record in &call {
            if self.period_ms.contains(&record.time_ms) {
                self.examine(record, &call, approvals.unwrap_or(0));
            }
            self.apply(record);
        }
    }

    fn examine(&mut self, record: &Record, call: &[Record], approvals: u64) {
        let required: Vec<(&String, u64)> = if record.secret == 0 {
            let is_weaker = |old: &u64| {
                record.operation == "change.rule-remove"
                    || (record.operation == "change.rule-set" && (1..*old).contains(&record.version))
            };
            Vec::from_iter(self.rules.get(&record.rule_key()).copied().filter(is_weaker).map(|old| (&record.subject, old)))
        } else {
            let paths = std::iter::once(&record.subject).chain(&record.moved_to);
            paths.filter_map(|path| Some((path, self.required_approvals(&record.environment, path)?))).collect()
        };
        self.examined += usize::from(!required.is_empty());
        // Exempt writes without a token. Only rotations and pull routes make them, and the folder's rule must allow those before
        // they can be set up.
        let is_excepted = |path: &str| {
            let is_exception = |other: &Record| {
                other.operation == "change.exception" && other.environment == record.environment && other.subject == path
            };
            record.secret != 0 && (!record.has_token || call.iter().any(is_exception))
        };
        if let Some((path, needed)) = required.into_iter().find(|(path, needed)| approvals < *needed && !is_excepted(path)) {
            let Record { seq, operation, environment, actor, .. } = record;
            self.failures.push(format!(
                "Record {seq}: {operation} of {environment}:{path} by {actor} had {approvals} of {needed} approvals."
            ));
        }
    }

    fn required_approvals(&self, environment: &str, path: &str) -> Option<u64> {
        // Rules do not protect the settings of the Vault API.
        if path.starts_with('~') || (environment == "vault" && !path.starts_with("kv/")) {
            return None;
        }
        let covering = self
            .rules
            .iter()
            .filter(|((rule_environment, folder), _)| rule_environment == environment && path.starts_with(folder.as_str()));
        covering.map(|(_, approvals)| *approvals).max()
    }

    fn apply(&mut self, record: &Record) {
        match record.operation {
            // `version` holds the number of required approvals. It is 0 in the record of a retried call.
            "change.rule-set" if record.version > 0 => {
                self.rules.insert(record.rule_key(), record.version);
            }
            "change.rule-remove" => {
                self.rules.remove(&record.rule_key());
            }
            "change.propose" | "promotion.plan" => {
                self.requests.insert(record.request_key(), (record.actor.clone(), BTreeSet::new()));
            }
            "change.approve" | "promotion.approve" => {
                if let Some((_, approvers)) =
                    self.requests.get_mut(&record.request_key()).filter(|(requester, _)| *requester != record.actor)
                {
                    approvers.insert(record.actor.clone());
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn histories_that_no_correct_server_writes_fail() {
        let histories = include_str!("../../../../../audit/approval-histories.txt");
        for history in histories.trim().split("\n\n").skip(1) {
            let (title, lines) = history.split_once('\n').unwrap();
            let mut replay = Replay::new(0..u64::MAX);
            for line in lines.lines() {
                let words: Vec<&str> = line.split(' ').collect();
                replay.add(Record {
                    call: words[0].into(),
                    actor: words[1].into(),
                    has_token: words[1] != "holdfast",
                    operation: words[2],
                    subject: words[3].into(),
                    version: words[4].parse().unwrap(),
                    secret: words[5].parse().unwrap(),
                    moved_to: words.get(6).map(|to| (*to).to_owned()),
                    ..Record::default()
                });
            }
            let result = replay.finish(1);
            assert!(title.starts_with(&format!("{} of {} fail:", result.failed, result.examined)), "{title}: {result:?}");
        }
    }
}
