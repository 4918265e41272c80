//! `holdfast policy simulate`: replays past requests against a proposed policy.

use clap::Args;
use proto_client::v1;
use serde_json::{Value, json};

use super::read_policy;
use crate::{
    exit::{ErrorContext, Failure},
    output::{coverage, display_names, table},
    settings::Session,
};

pub(super) const EXAMPLES: &str = "\
Examples:
  holdfast policy simulate developer developer.yaml
  holdfast policy simulate developer - --last 10000 -o json

The newest records of the audit log are evaluated under the current and the proposed rules, with the token, address and time of
each request. If a token is gone, the next login of its user stands in for it, where that explains the recorded outcome. Other
such records are only counted. It requires `audit`.";

/// The arguments of `holdfast policy simulate`.
#[derive(Args)]
pub(crate) struct Simulate {
    /// Name of the policy; it does not have to exist yet.
    name: String,
    /// File with the rules as YAML or JSON, as for `policy put`, or - for standard input.
    file: String,
    /// How many of the newest records are replayed.
    #[arg(long, value_name = "COUNT", default_value_t = 1_000)]
    last: u32,
}

impl Simulate {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let policy = read_policy(self.name.clone(), &self.file)?;
        let request = v1::SimulatePolicyRequest { policy: Some(policy), last: self.last };
        let response = session.client().await?.policies().simulate(request).await;
        let response = response.context(|| format!("simulate the policy {}", self.name))?;
        session.out.show(&to_json(&response), |out| {
            writeln!(out, "{}", summary(&response))?;
            if !response.changes.is_empty() {
                let titles = ["WOULD BE", "COUNT", "ACTOR", "OPERATION", "ENVIRONMENT", "SUBJECT", "LAST RECORD"];
                table::rows(out, &titles, response.changes.iter().map(|change| row(change, &response.display_names)))?;
            }
            caveats(&response).iter().try_for_each(|caveat| writeln!(out, "{caveat}"))
        })?;
        coverage::finish(&session.out, response.coverage.as_ref())
    }
}

pub(super) fn summary(response: &v1::SimulatePolicyResponse) -> String {
    let v1::SimulatePolicyResponse { from_seq, to_seq, same, denied, allowed, .. } = response;
    let rest = match response.token_gone + response.unknown {
        0 => String::new(),
        count => format!(", {count} could not be judged"),
    };
    format!("records {from_seq} to {to_seq}: {denied} would be denied, {allowed} would be allowed, {same} stay as they are{rest}")
}

/// Returns notes on the limits of the simulation, such as requests that were not evaluated.
fn caveats(response: &v1::SimulatePolicyResponse) -> Vec<String> {
    let counts = [
        (response.token_gone, "not evaluated: their token has expired or was revoked"),
        (response.without_token, "not evaluated: no valid token was used"),
        (response.unknown, "not evaluated: their record lacks details of the request"),
        (response.need_nothing, "not evaluated: they need no permission"),
        (response.differ_from_record, "had a different outcome than they would have today: rules or tokens have changed since"),
        (response.not_listed, "more changes that are not listed"),
    ];
    counts.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}")).collect()
}

fn row(change: &v1::SimulatedChange, names: &display_names::Names) -> [String; 7] {
    [
        verdict(change).to_owned(),
        change.count.to_string(),
        display_names::lookup(names, &change.actor),
        change.operation.clone(),
        change.environment.clone(),
        change.subject.clone(),
        change.seq.to_string(),
    ]
}

fn verdict(change: &v1::SimulatedChange) -> &'static str {
    if change.allowed { "allowed" } else { "denied" }
}

pub(super) fn to_json(response: &v1::SimulatePolicyResponse) -> Value {
    let change = |change: &v1::SimulatedChange| {
        json!({
            "would_be": verdict(change),
            "actor": change.actor,
            "operation": change.operation,
            "environment": change.environment,
            "subject": change.subject,
            "count": change.count,
            "seq": change.seq,
        })
    };
    let document = json!({
        "from_seq": response.from_seq,
        "to_seq": response.to_seq,
        "changes": response.changes.iter().map(change).collect::<Vec<_>>(),
        "same": response.same,
        "denied": response.denied,
        "allowed": response.allowed,
        "not_judged": {
            "token_gone": response.token_gone,
            "without_token": response.without_token,
            "unknown": response.unknown,
            "need_nothing": response.need_nothing,
        },
        "differ_from_record": response.differ_from_record,
        "not_listed": response.not_listed,
        "coverage": coverage::to_json(response.coverage.as_ref()),
    });
    display_names::with_names(document, &response.display_names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_that_could_not_be_evaluated_are_reported() {
        let answer = v1::SimulatePolicyResponse { to_seq: 9, denied: 2, token_gone: 3, ..Default::default() };
        assert_eq!(
            summary(&answer),
            "records 0 to 9: 2 would be denied, 0 would be allowed, 0 stay as they are, 3 could not be judged"
        );
        assert_eq!(caveats(&answer), ["3 not evaluated: their token has expired or was revoked"]);
    }
}
