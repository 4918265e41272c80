//! Finds the rules for secrets whose patterns also match the paths of certificate authorities (CAs), and who depends on that.
//!
//! A server that has not been upgraded cannot say which rules will apply to CAs, so this repeats `policy/authorities.rs` of the domain.

use std::{
    collections::BTreeSet,
    io::{self, Write},
};

use proto_client::v1;
use proto_text::{shell_word, starters};
use serde_json::{Value, json};

use super::signing_uses::{FOLDERS, OPERATIONS, Permission, Use};
use crate::{
    commands::policy::rule,
    output::{table, time},
};

/// What is stored on the server.
pub(super) struct Stored<'a> {
    pub(super) policies: &'a [v1::Policy],
    /// Policies that are translations of Vault policies. Like those, they keep their meaning.
    pub(super) translated: &'a [String],
    pub(super) pipelines: &'a [v1::Pipeline],
}

/// A rule that does not apply to the CAs that its pattern matches.
pub(super) struct SecretsRule<'a> {
    policy: &'a str,
    rule: &'a v1::Rule,
    /// The pipeline that generates the policy.
    pipeline: Option<&'a str>,
    /// The uses that no other rule of their principal allows.
    uses: Vec<&'a Use>,
}

impl<'a> Stored<'a> {
    /// The rules for environments in which a CA was ever used. If the uses are incomplete, that may be any environment.
    pub(super) fn secrets_rules(&self, uses: &'a [Use], is_complete: bool) -> Vec<SecretsRule<'a>> {
        let mut found = Vec::new();
        for policy in self.policies.iter().filter(|policy| !self.is_vault_policy(policy)) {
            for rule in policy.rules.iter().filter(|rule| could_sign(rule) && !self.applies_to_authorities(policy, rule)) {
                if is_complete && !uses.iter().any(|used| is_for(rule, &used.permission.environment)) {
                    continue;
                }
                let depends = |used: &&Use| {
                    let mut holders = used.holders.iter().filter(|holder| holder.policies.contains(&policy.name));
                    allows(rule, &used.permission) && holders.any(|holder| !self.keeps(holder, &used.permission))
                };
                let uses = uses.iter().filter(depends).collect();
                found.push(SecretsRule { policy: &policy.name, rule, pipeline: self.pipeline_of(policy), uses });
            }
        }
        found
    }

    fn keeps(&self, holder: &v1::AccessEntry, permission: &Permission) -> bool {
        let is_kept_by = |policy: &v1::Policy| {
            if self.is_vault_policy(policy) {
                return holder.rules.iter().any(|rule| rule.policy == policy.name && !rule.deny);
            }
            policy.rules.iter().any(|rule| allows(rule, permission) && self.applies_to_authorities(policy, rule))
        };
        holder.root || self.policies.iter().filter(|policy| holder.policies.contains(&policy.name)).any(is_kept_by)
    }

    fn applies_to_authorities(&self, policy: &v1::Policy, rule: &v1::Rule) -> bool {
        let names_folder = FOLDERS.iter().any(|folder| rule.path.starts_with(folder));
        (names_folder || has_every_capability(rule)) && self.pipeline_of(policy).is_none()
    }

    fn is_vault_policy(&self, policy: &v1::Policy) -> bool {
        !policy.vault_text.is_empty() || self.translated.contains(&policy.name)
    }

    fn pipeline_of(&self, policy: &v1::Policy) -> Option<&'a str> {
        let name = policy.name.strip_prefix("pipeline-")?;
        self.pipelines.iter().map(|pipeline| pipeline.name.as_str()).find(|known| *known == name)
    }
}

impl SecretsRule<'_> {
    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let rule = format!("{}:{}:{}", self.rule.environment, self.rule.path, self.rule.capabilities.join(","));
        writeln!(out, "The rule {rule} of policy {} signs no certificate, and changes no CA.", self.policy)?;
        let Some(fix) = self.fix() else { return writeln!(out, "No recorded request depends on that.\n") };
        let rows = self.uses.iter().map(|used| {
            let Use { permission, actor, requests, .. } = used;
            let path = format!("{}:{}", permission.environment, permission.path);
            [actor.clone(), path, requests.count.to_string(), time::local(requests.last_ms)]
        });
        table::rows(out, &["USED BY", "PATH", "REQUESTS", "LAST"], rows)?;
        writeln!(out, "Fix, for the paths that they still need: {fix}\n")
    }

    pub(super) fn to_json(&self) -> Value {
        let uses = self.uses.iter().map(|used| {
            json!({
                "principal": used.actor,
                "environment": used.permission.environment,
                "path": used.permission.path,
                "requests": used.requests.count,
                "last": time::utc(used.requests.last_ms),
            })
        });
        json!({ "policy": self.policy, "rule": rule::to_json(self.rule), "used_by": Vec::from_iter(uses), "fix": self.fix() })
    }

    /// The command that allows the recorded uses again, under the rule's conditions.
    fn fix(&self) -> Option<String> {
        let needed: BTreeSet<String> = self.uses.iter().flat_map(|used| needed_rules(&used.permission)).collect();
        if needed.is_empty() {
            return None;
        }
        let options = |flag: &str| Vec::from_iter(needed.iter().map(|rule| format!("{flag} {}", shell_word(rule)))).join(" ");
        if let Some(pipeline) = self.pipeline {
            let policy = format!("{pipeline}-signing");
            let rules = options("--allow");
            return Some(format!(
                "holdfast policy put {policy} {rules} && holdfast pipeline update {pipeline} --add-policy {policy}"
            ));
        }
        let conditions = self.rule.conditions.as_ref().map(rule::format_conditions).filter(|text| !text.is_empty());
        let when = conditions.map(|text| format!(" --when {}", shell_word(&text))).unwrap_or_default();
        Some(format!("holdfast policy update {} {}{when}", shell_word(self.policy), options("--add-allow")))
    }
}

/// The rules that a request needs. The author of a role also needs a permission on its CA.
fn needed_rules(permission: &Permission) -> Vec<String> {
    let Permission { environment, path, capability } = permission;
    let segments: Vec<&str> = path.split('/').collect();
    let of_authority = match segments.as_slice() {
        ["pki", authority, "roles", _] if *capability == "update" => Some(format!("pki/{authority}/sign-verbatim")),
        ["ssh", "roles", folders @ .., _] if *capability == "governance" => {
            Some([&["ssh", "config"][..], folders, &["ca"][..]].concat().join("/"))
        }
        _ => None,
    };
    std::iter::once(path.clone()).chain(of_authority).map(|path| format!("{environment}:{path}:{capability}")).collect()
}

/// Whether the rule has a capability that signs or changes a CA, and a pattern that may match one.
fn could_sign(rule: &v1::Rule) -> bool {
    let is_in = |folder: &&str| rule.path.starts_with(folder) || rule.path.starts_with("+/") || is_match(&rule.path, folder);
    !rule.deny && OPERATIONS.iter().any(|(capability, _)| has(rule, capability)) && FOLDERS.iter().any(is_in)
}

fn allows(rule: &v1::Rule, permission: &Permission) -> bool {
    !rule.deny
        && is_for(rule, &permission.environment)
        && has(rule, permission.capability)
        && is_match(&rule.path, &permission.path)
}

fn is_for(rule: &v1::Rule, environment: &str) -> bool {
    rule.environment == "*" || rule.environment == environment
}

fn has(rule: &v1::Rule, capability: &str) -> bool {
    rule.capabilities.iter().any(|word| word == capability)
}

/// Whether the rule has the capabilities of the starter policy for administrators. They imply `scan`.
fn has_every_capability(rule: &v1::Rule) -> bool {
    let administrator = starters::POLICIES.iter().filter(|(name, _)| *name == starters::ADMINISTRATOR);
    let mut words = administrator.flat_map(|(_, rules)| rules.iter()).flat_map(|(.., words)| words.split(' '));
    words.all(|word| word == "scan" || has(rule, word))
}

/// Matches a policy's pattern, in which `+` is one segment and a final `*` any text.
fn is_match(pattern: &str, path: &str) -> bool {
    match (pattern.split_once('/'), path.split_once('/')) {
        (Some((wanted, pattern)), Some((segment, path))) => (wanted == "+" || wanted == segment) && is_match(pattern, path),
        (Some(_), None) => false,
        (None, rest) => match pattern.strip_suffix('*') {
            Some(start) => start == "+" || path.starts_with(start),
            None => rest.is_none() && (pattern == "+" || pattern == path),
        },
    }
}
