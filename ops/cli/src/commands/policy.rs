//! `holdfast policy`.

pub(crate) mod defaults;
mod grant;
pub(super) mod propose;
mod review;
pub(super) mod rule;
mod simulate;
mod test;
mod upgrade;

use clap::Subcommand;
use proto_client::v1::{self, admin_request::Kind};
use serde_json::{Value, json};

use self::rule::{Conditions, Document, Rule};
use crate::{
    commands::change::Proposal,
    documents::deserialize,
    exit::{ErrorContext, Failure},
    input,
    output::{table, time},
    settings::Session,
};

const PUT_EXAMPLES: &str = "\
Examples:
  holdfast policy put auditor --allow '*:*:audit,metadata' --deny 'production:db/*:read'
  holdfast policy put on-call --allow 'production:db/*:read' --when mfa,address=10.0.0.0/8,hours=mon-fri/08:00-18:00,token-age=1h
  holdfast policy put deploy deploy.yaml
  holdfast policy get deploy -o yaml | holdfast policy put deploy-2 -

A document has `rules`, each with environment, path, capabilities and, for a deny rule, deny: true. An optional `when` holds
conditions: mfa: true, addresses: [10.0.0.0/8], hours: mon-fri/08:00-18:00 (UTC), token_age: 1h.
Paths: db/password, db/+/password (one segment), db/* (everything below), *.
Capabilities: read, create, update, list, metadata, delete, destroy, promote, approve, scan; tokens, policies, environments, audit, cluster,
keys, identities, alerts, governance.
Anything that no rule allows is denied.";

/// Policies.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create or replace a policy.
    #[command(after_help = PUT_EXAMPLES)]
    Put {
        /// The name.
        name: String,
        /// File with the rules as YAML or JSON, or - for standard input.
        #[arg(value_name = "FILE", required_unless_present_any = ["allow", "deny"], conflicts_with_all = ["allow", "deny"])]
        file: Option<String>,
        /// An allow rule.
        #[arg(long, value_name = "ENV:PATH:CAPABILITIES", value_parser = Rule::parse_allow)]
        allow: Vec<Rule>,
        /// A deny rule; it overrides every allow rule.
        #[arg(long, value_name = "ENV:PATH:CAPABILITIES", value_parser = Rule::parse_deny)]
        deny: Vec<Rule>,
        /// Conditions that must all hold for these rules to apply: mfa, address=NETWORK, hours=DAYS/FROM-TO, token-age=DURATION.
        #[arg(long, value_name = "CONDITION", value_delimiter = ',', conflicts_with = "file")]
        when: Vec<String>,
        /// Write only if the policy is at this version; 0 means that it must not exist.
        #[arg(long, value_name = "VERSION")]
        if_version: Option<u64>,
        #[command(flatten)]
        proposal: Proposal,
    },
    /// Show a policy.
    #[command(after_help = "Examples:\n  holdfast policy get deploy\n  holdfast policy get deploy -o yaml")]
    Get {
        /// The name.
        name: String,
    },
    /// List policies.
    #[command(after_help = "Examples:\n  holdfast policy list")]
    List,
    /// Create the starter policies administrator, developer, auditor, use-proxies and application-ENVIRONMENT, if missing.
    #[command(after_help = "Examples:\n  holdfast policy init")]
    Init,
    Grant(grant::Grant),
    EndGrant(grant::EndGrant),
    /// List temporary grants and delegations.
    #[command(after_help = "Examples:\n  holdfast policy expiring")]
    Expiring,
    /// Test whether a request would be allowed; exits 0 if allowed and 4 if denied.
    #[command(after_help = test::TEST_EXAMPLES)]
    Test(test::AccessQuery),
    /// Show which rules match a request, and which one decides.
    #[command(after_help = test::EXPLAIN_EXAMPLES)]
    Explain(test::AccessQuery),
    /// Replay past requests against a proposed policy, and show what would change.
    #[command(after_help = simulate::EXAMPLES)]
    Simulate(simulate::Simulate),
    /// Review access: list unused permissions and propose smaller policies, or keep or remove each person and machine.
    Review(review::Review),
    /// List the policies and pipelines that lose access in an upgrade, who has used them, and how to fix each.
    #[command(after_help = "Examples:
  holdfast policy check-upgrade

It changes nothing, and also works before the servers are upgraded. It needs the capabilities policies, identities and audit.")]
    CheckUpgrade,
    /// Evaluate stored Vault policies as Vault does from now on.
    #[command(after_help = "Examples:\n  holdfast policy confirm-upgrade app deploy\n  holdfast policy confirm-upgrade --all")]
    ConfirmUpgrade {
        /// The policies.
        #[arg(value_name = "NAME", required_unless_present = "all", conflicts_with = "all")]
        names: Vec<String>,
        /// Every policy that `holdfast policy check-upgrade` lists.
        #[arg(long)]
        all: bool,
    },
    /// Delete a policy. Tokens that have it lose its permissions.
    #[command(after_help = "Examples:\n  holdfast policy delete deploy-2")]
    Delete {
        /// The name.
        name: String,
        #[command(flatten)]
        proposal: Proposal,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put { name, file: Some(file), if_version, proposal, .. } => {
                put(session, read_policy(name, &file)?, if_version, &proposal).await
            }
            Command::Put { name, file: None, allow, deny, when, if_version, proposal } => {
                let when = Conditions::parse(&when)?;
                let rules = allow.into_iter().chain(deny).map(|rule| rule.with_conditions(when.clone())).collect();
                put(session, build_policy(name, rules)?, if_version, &proposal).await
            }
            Command::Get { name } => show(session, name).await,
            Command::CheckUpgrade => upgrade::check(session).await,
            Command::ConfirmUpgrade { names, all } => upgrade::confirm(session, names, all).await,
            Command::List => list(session).await,
            Command::Init => defaults::run(session).await,
            Command::Grant(grant) => grant.run(session).await,
            Command::EndGrant(end) => end.run(session).await,
            Command::Expiring => grant::list(session).await,
            Command::Delete { name, proposal } if proposal.propose => {
                propose::submit(session, &proposal, Kind::DeletePolicy(v1::DeletePolicyRequest { name })).await
            }
            Command::Delete { name, .. } => delete(session, name).await,
            Command::Test(query) => query.test(session).await,
            Command::Explain(query) => query.explain(session).await,
            Command::Review(review) => review.run(session).await,
            Command::Simulate(simulate) => simulate.run(session).await,
        }
    }
}

fn read_policy(name: String, file: &str) -> Result<v1::Policy, Failure> {
    let Document { rules, vault_text, .. } = read_document(file)?;
    Ok(v1::Policy { vault_text, ..build_policy(name, rules)? })
}

fn read_document(file: &str) -> Result<Document, Failure> {
    let text = input::read_text(file)?;
    let parsed = deserialize::read(&text);
    if parsed.is_err() && text.lines().any(|line| line.trim_start().starts_with("path \"")) {
        let next = "write it unchanged with `bao policy write NAME FILE` or `vault policy write`";
        return Err(Failure::usage(
            format!("cannot use the policy in {file}"),
            "it is written in HCL, as policies of Vault are",
            next,
        ));
    }
    parsed.map_err(|error| {
        let next =
            "a rule has the keys environment, path, capabilities, deny and when; `holdfast policy put --help` shows the format";
        Failure::usage(format!("cannot use the policy in {file}"), error.to_string(), next)
    })
}

/// Parses a rule of the command line.
pub(crate) fn parse_rule(text: &str, deny: bool, when: &[String]) -> Result<v1::Rule, Failure> {
    let rule =
        Rule::parse_allow(text).map_err(|next| Failure::usage("cannot use the rule", format!("{text:?} is not one"), next))?;
    Ok(v1::Rule { deny, ..rule.with_conditions(Conditions::parse(when)?).into_proto()? })
}

/// A rule as the REST API takes it.
pub(crate) fn rule_as_json(v1::Rule { environment, path, capabilities, deny, conditions }: v1::Rule) -> String {
    let mut rule = json!({ "environment": environment, "path": path, "capabilities": capabilities, "deny": deny });
    if let Some(v1::Conditions { addresses, hours, mfa, token_age_ms_max }) = conditions {
        rule["conditions"] = json!({ "addresses": addresses, "hours": hours, "mfa": mfa, "token_age_ms_max": token_age_ms_max });
    }
    rule.to_string()
}

fn build_policy(name: String, rules: Vec<Rule>) -> Result<v1::Policy, Failure> {
    let rules = rules.into_iter().map(Rule::into_proto).collect::<Result<_, _>>()?;
    Ok(v1::Policy { name, rules, ..Default::default() })
}

async fn put(session: &Session, policy: v1::Policy, if_version: Option<u64>, proposal: &Proposal) -> Result<(), Failure> {
    if proposal.propose {
        return propose::submit(session, proposal, propose::put(policy, if_version)?).await;
    }
    let name = policy.name.clone();
    let client = session.client().await?;
    let response =
        client.policies().put(v1::PutPolicyRequest { policy: Some(policy), expect: super::expectation(if_version) }).await;
    let response = response.context(|| format!("write the policy {name}"))?;
    session.out.done(&to_json(&response), &format!("policy {name} is at v{}", response.version))
}

async fn show(session: &Session, name: String) -> Result<(), Failure> {
    let response = session.client().await?.policies().get(v1::GetPolicyRequest { name: name.clone() }).await;
    let policy = response.context(|| format!("read the policy {name}"))?;
    session.out.show(&to_json(&policy), |out| {
        writeln!(out, "{} v{}, {}", policy.name, policy.version, time::local(policy.updated_at_ms))?;
        if !policy.vault_text.is_empty() {
            return writeln!(out, "{}", policy.vault_text.trim_end());
        }
        let row = |rule: &v1::Rule| rule::cells(rule);
        table::rows(out, &rule::TITLES, policy.rules.iter().map(row))
    })
}

async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.policies().list(v1::ListPoliciesRequest {}).await;
    let policies = response.context(|| "list the policies".to_owned())?.policies;
    let documents: Vec<_> = policies.iter().map(to_json).collect();
    session.out.show(&json!({ "policies": documents }), |out| {
        let row = |policy: &v1::Policy| {
            let version = format!("v{}", policy.version);
            let rules = policy.rules.len().to_string();
            [policy.name.clone(), version, rules, time::local(policy.updated_at_ms)]
        };
        table::rows(out, &["NAME", "VERSION", "RULES", "UPDATED"], policies.iter().map(row))
    })
}

async fn delete(session: &Session, name: String) -> Result<(), Failure> {
    let response = session.client().await?.policies().delete(v1::DeletePolicyRequest { name: name.clone() }).await;
    let response = response.context(|| format!("delete the policy {name}"))?;
    let message = format!("deleted the policy {name} (record {})", response.index);
    session.out.done(&json!({ "name": name, "index": response.index }), &message)
}

fn to_json(policy: &v1::Policy) -> Value {
    let mut document = json!({
        "name": policy.name,
        "rules": policy.rules.iter().map(rule::to_json).collect::<Vec<_>>(),
        "version": policy.version,
        "updated": time::utc(policy.updated_at_ms),
    });
    if !policy.vault_text.is_empty() {
        document["vault_text"] = policy.vault_text.as_str().into();
    }
    document
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_text::samples::variants;

    #[test]
    fn a_policy_is_the_same_however_it_was_written_again() {
        let yaml = "# who reads\nrules:\n- environment: production\n  path: payments/*\n  capabilities: [read, list]\n  when:\n    mfa: true\n    \
                    hours: 08:00-18:00\n- environment: '*'\n  path: payments/card\n  capabilities: [read]\n  deny: True\n";
        let json = "{\"rules\": [\n{\"environment\": \"production\",\n\"path\": \"payments/*\",\n\"capabilities\": [\"read\", \"list\"],\n\
                    \"when\": {\"mfa\": true, \"hours\": \"08:00-18:00\"}},\n{\"environment\": \"*\", \"path\": \"payments/card\",\n\
                    \"capabilities\": [\"read\"], \"deny\": true}\n]}\n";
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("policy");
        let read = |bytes: &[u8]| {
            std::fs::write(&file, bytes).unwrap();
            let rules = read_document(file.to_str().unwrap()).unwrap_or_else(|failure| panic!("{failure}")).rules;
            build_policy("a".into(), rules).unwrap().rules
        };
        let expected = read(yaml.as_bytes());
        assert!(expected.len() == 2 && expected[1].deny);
        for bytes in variants(yaml).into_iter().chain(variants(json)) {
            assert_eq!(read(&bytes), expected, "{}", String::from_utf8_lossy(&bytes));
        }
    }

    #[test]
    fn what_get_writes_put_reads() {
        let plain = Rule::parse_deny("production:db/*:read,list").unwrap();
        let when = ["mfa", "address=10.0.0.0/8", "address=fd00::/8", "hours=mon-fri/08:00-18:00", "token-age=90m"];
        let when = Conditions::parse(&when.map(str::to_owned)).unwrap();
        let rules = vec![plain.clone(), plain.with_conditions(when)];
        let policy = v1::Policy { version: 3, updated_at_ms: 1, ..build_policy("a".into(), rules.clone()).unwrap() };
        for text in [crate::output::document::yaml(&to_json(&policy)), crate::output::document::json(&to_json(&policy))] {
            let read: Document = deserialize::read(&text).unwrap();
            assert_eq!(build_policy("a".into(), read.rules).unwrap().rules, policy.rules, "{text}");
        }
    }
}
