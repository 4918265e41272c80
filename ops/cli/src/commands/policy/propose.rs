//! `--propose` of `holdfast policy put` and `holdfast policy update`.

use std::collections::BTreeSet;

use proto_client::v1::{self, admin_request::Kind};

use super::rule::cells;
use crate::{
    commands::{change::Proposal, expectation},
    exit::Failure,
    settings::Session,
};

pub(crate) async fn submit(session: &Session, proposal: &Proposal, kind: Kind) -> Result<(), Failure> {
    let client = session.client().await?;
    let admin = Some(v1::AdminRequest { kind: Some(kind) });
    proposal.submit(session, &client, v1::ProposeChangeRequest { admin, ..Default::default() }).await
}

pub(super) fn put(policy: v1::Policy, if_version: Option<u64>) -> Result<Kind, Failure> {
    if !policy.vault_text.is_empty() {
        return Err(Failure::usage(
            format!("cannot propose the policy {}", policy.name),
            "it is a Vault policy, and a change request contains only native rules",
            "replace it with `holdfast policy put NAME FILE --propose`, without vault_text",
        ));
    }
    Ok(Kind::PutPolicy(v1::ProposedPolicy { name: policy.name, rules: policy.rules, expect: expectation(if_version) }))
}

/// The request that changes single rules of the stored `policy`, unless that has changed since it was read.
pub(crate) fn update(mut policy: v1::Policy, removed: &[v1::Rule], added: Vec<v1::Rule>) -> Result<Kind, Failure> {
    for rule in removed {
        let found = find(&policy.rules, rule).cloned().ok_or_else(|| {
            Failure::usage(
                format!("cannot update policy {}", policy.name),
                format!("it does not contain {}", cells(rule).join(" ").trim_end()),
                format!("see `holdfast policy get {}`", policy.name),
            )
        })?;
        policy.rules.retain(|existing| *existing != found);
    }
    for rule in added {
        if !policy.rules.iter().any(|existing| same_except_conditions(existing, &rule) && existing.conditions == rule.conditions)
        {
            policy.rules.push(rule);
        }
    }
    let version = policy.version;
    put(policy, Some(version))
}

/// As in a direct update, a rule can be named without its conditions if that is unambiguous.
fn find<'a>(rules: &'a [v1::Rule], named: &v1::Rule) -> Option<&'a v1::Rule> {
    let candidates: Vec<&v1::Rule> = rules.iter().filter(|existing| same_except_conditions(existing, named)).collect();
    let is_unambiguous = candidates.len() == 1 && named.conditions.is_none();
    candidates.into_iter().find(|existing| is_unambiguous || existing.conditions == named.conditions)
}

fn same_except_conditions(left: &v1::Rule, right: &v1::Rule) -> bool {
    (left.deny, &left.environment, &left.path) == (right.deny, &right.environment, &right.path)
        && BTreeSet::from_iter(&left.capabilities) == BTreeSet::from_iter(&right.capabilities)
}
