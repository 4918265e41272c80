//! `holdfast policy test` and `explain`: evaluate whether a request would be allowed, without performing it.

use std::io::{self, Write};

use clap::Args;
use proto_client::v1;
use serde_json::{Value, json};

use super::rule;
use crate::{
    accessor,
    advice::environments,
    exit::{ErrorContext, Exit, Failure},
    output::{display_names, table, time},
    resolver::check_text,
    settings::Session,
};

pub(super) const TEST_EXAMPLES: &str = "\
Examples:
  holdfast policy test read production db/password
  holdfast policy test read production db/password --principal ana
  holdfast policy test read production db/password --policy on-call --mfa --address 10.1.2.3 --at 2026-11-23T09:00:00Z
  holdfast policy test tokens - ci/deploy --role platform

The environment - stands for the system. Without --principal, --accessor, --policy or --role it is about the token in use.";

pub(super) const EXPLAIN_EXAMPLES: &str = "\
Examples:
  holdfast policy explain read production db/password
  holdfast policy explain read production db/password --principal ana --address 10.1.2.3
  holdfast policy explain update staging app/key --accessor 0198f2c17d1f700080000123

The environment - stands for the system. Without --principal, --accessor, --policy or --role it is about the token in use.";

/// The hypothetical request that `policy test` and `policy explain` evaluate.
#[derive(Args)]
pub(crate) struct AccessQuery {
    /// What would be done, such as read or update.
    capability: String,
    /// Where; - for the system.
    environment: String,
    /// On what; for the system a name, or nothing where all is listed.
    #[arg(default_value = "", hide_default_value = true)]
    path: String,
    /// About every live token of this person or principal.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["accessor", "policies", "roles"])]
    principal: Option<String>,
    /// About the token with this accessor.
    #[arg(long, conflicts_with_all = ["policies", "roles"])]
    accessor: Option<String>,
    /// About a token that would hold these policies.
    #[arg(long = "policy", value_name = "POLICY", value_delimiter = ',')]
    policies: Vec<String>,
    /// About a token that would hold these roles.
    #[arg(long = "role", value_name = "ROLE", value_delimiter = ',')]
    roles: Vec<String>,
    /// As if the request came from there.
    #[arg(long)]
    address: Option<String>,
    /// As if a second factor had been shown.
    #[arg(long)]
    mfa: bool,
    /// As if it were this time, with today's rules: RFC 3339, a day, or a duration ago.
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    at: Option<u64>,
    /// As if the token were so old.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_duration_ms)]
    token_age: Option<u64>,
}

impl AccessQuery {
    /// Prints the decision for each token. Fails unless all of them are allowed.
    pub(super) async fn test(self, session: &Session) -> Result<(), Failure> {
        let response = self.evaluate(session).await?;
        session.out.show(&to_json(&response, false), |out| {
            for decision in &response.judgements {
                let line = format!("{}{}: {}", verdict(decision), token_label(decision), format_reason(decision));
                writeln!(out, "{}", crate::output::mask::sanitize(&line))?;
            }
            Ok(())
        })?;
        let allowed = response.judgements.iter().filter(|decision| decision.allowed).count();
        match allowed {
            0 => Err(Failure::silent(Exit::Denied)),
            all if all == response.judgements.len() => Ok(()),
            _ => Err(Failure::silent(Exit::Partial)),
        }
    }

    /// Prints each decision with the rules that match the request.
    pub(super) async fn explain(self, session: &Session) -> Result<(), Failure> {
        let response = self.evaluate(session).await?;
        session.out.show(&to_json(&response, true), |out| {
            response.judgements.iter().try_for_each(|decision| write_explanation(out, decision))
        })
    }

    async fn evaluate(self, session: &Session) -> Result<v1::TestPolicyResponse, Failure> {
        // The environment and the path may come in one argument, as errors and alerts show them: `production:db/password`.
        let (environment, path) = match self.environment.split_once(':') {
            Some((environment, path)) if self.path.is_empty() => (environment.to_owned(), path.to_owned()),
            _ => (self.environment, self.path),
        };
        let environment = if environment == "-" { String::new() } else { environment };
        if !environment.is_empty() {
            check_text(&path)?;
        }
        let action = format!("ask about {} on {path}", self.capability);
        let client = session.client().await?;
        let accessor = match &self.accessor {
            Some(text) => accessor::resolve_token(&client, text).await?,
            None => String::new(),
        };
        if self.at.is_some_and(time::has_passed) {
            session
                .out
                .warn("this uses today's policies and tokens; `holdfast audit access PATH --at TIME` uses those of that time");
        }
        environments::warn_if_missing(session, &environment).await;
        let request = v1::TestPolicyRequest {
            principal: self.principal.unwrap_or_default(),
            accessor,
            policies: self.policies,
            roles: self.roles,
            capability: self.capability,
            environment,
            path,
            address: self.address.unwrap_or_default(),
            at_ms: self.at.unwrap_or(0),
            mfa: self.mfa.then_some(true),
            token_age_ms: self.token_age,
            check_overwrite: false,
        };
        client.policies().test(request).await.context(|| action)
    }
}

fn verdict(decision: &v1::Judgement) -> &'static str {
    if decision.allowed { "allowed" } else { "denied" }
}

fn token_label(decision: &v1::Judgement) -> String {
    match decision.accessor.as_str() {
        "" => String::new(),
        accessor => format!(" {} ({accessor})", display_names::label(&decision.principal, &decision.display_name)),
    }
}

/// Describes the reason for a decision, with the deciding rule if known.
fn format_reason(decision: &v1::Judgement) -> String {
    // A rule of a Vault policy has no version or number.
    let Some(decisive) = decision.decided_by.as_ref().filter(|rule| rule.policy_version > 0) else {
        return decision.why.clone();
    };
    let roles = if decisive.roles.is_empty() { String::new() } else { format!(" through role {}", decisive.roles.join(", ")) };
    let when = decisive.rule.as_ref().map(rule::cells).map(|cells| cells[4].clone()).filter(|when| !when.is_empty());
    let when = when.map(|when| format!(" when {when}")).unwrap_or_default();
    format!(
        "{}{when}, by rule {} of policy {} v{}{roles}",
        decision.why, decisive.number, decisive.policy, decisive.policy_version
    )
}

fn write_explanation(out: &mut dyn Write, decision: &v1::Judgement) -> io::Result<()> {
    let line = format!("{}{}: {}", verdict(decision), token_label(decision), format_reason(decision));
    writeln!(out, "{}", crate::output::mask::sanitize(&line))?;
    if decision.considered.is_empty() {
        return if decision.decided_by.is_some() { Ok(()) } else { writeln!(out, "no rule is about it") };
    }
    let row = |considered: &v1::ConsideredRule| {
        let [effect, environment, path, capabilities, when] = considered.rule.as_ref().map(rule::cells).unwrap_or_default();
        let decides = decision.decided_by.as_ref() == Some(considered);
        let applies = match (decides, considered.counts) {
            (true, _) => "decides".to_owned(),
            (false, true) => "counts".to_owned(),
            (false, false) => format!("no: {}", considered.why_not),
        };
        let rule_id = format!("{} v{} #{}", considered.policy, considered.policy_version, considered.number);
        [rule_id, considered.roles.join(","), effect, environment, path, capabilities, when, applies]
    };
    let titles = ["RULE", "ROLE", "EFFECT", "ENVIRONMENT", "PATH", "CAPABILITIES", "WHEN", "APPLIES"];
    table::rows(out, &titles, decision.considered.iter().map(row))?;
    if decision.left_out > 0 {
        writeln!(out, "and {} more rules", decision.left_out)?;
    }
    Ok(())
}

fn to_json(response: &v1::TestPolicyResponse, with_rules: bool) -> Value {
    let decision = |decision: &v1::Judgement| {
        let mut document = json!({
            "accessor": decision.accessor,
            "principal": decision.principal,
            "allowed": decision.allowed,
            "why": decision.why,
            "decided_by": decision.decided_by.as_ref().map(rule_to_json),
        });
        if with_rules {
            document["rules"] = decision.considered.iter().map(rule_to_json).collect();
            document["left_out"] = json!(decision.left_out);
        }
        display_names::with_name(document, &decision.display_name)
    };
    json!({ "judgements": response.judgements.iter().map(decision).collect::<Vec<_>>(), "policies": response.policies })
}

fn rule_to_json(considered: &v1::ConsideredRule) -> Value {
    json!({
        "policy": considered.policy,
        "version": considered.policy_version,
        "number": considered.number,
        "rule": considered.rule.as_ref().map(rule::to_json),
        "roles": considered.roles,
        "counts": considered.counts,
        "why_not": considered.why_not,
    })
}
