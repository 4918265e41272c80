//! Findings about policies that are too wide, and about outdated starter policies.

use super::access::{REPLACEMENT, begin_section};
use super::finding::{Finding, Kind};
use super::{Inputs, Survey};
use crate::access::holders::{self, Holder, Source};
use node_domain::areas::posture::limits::DAY_MS;
use node_domain::guard::Severity;
use node_domain::ids::EnvironmentName;
use node_domain::policy::{Capability, PathPattern, Policy, Rule};
use node_domain::token::Login;
use proto_text::starters::{self, APPLICATION, DEVELOPER, POLICIES, PROXIES, SESSIONS};
use std::collections::BTreeSet;

/// Minimum age of a policy before the fix suggests removing unused permissions. In a newer policy, they may just not have been
/// needed yet.
const REVIEW_AFTER_MS: u64 = 30 * DAY_MS;
/// A shell placeholder for the environment in a fix, because a wrong guess could lock the application out. The shell aborts the
/// command if the variable is unset.
const ENVIRONMENT: &str = "${ENVIRONMENT:?}";
const VALUE_CAPABILITIES: [Capability; 5] =
    [Capability::Read, Capability::Create, Capability::Update, Capability::Delete, Capability::Destroy];

pub(super) fn check(inputs: &Inputs<'_>, survey: &mut Survey) {
    let viewer = inputs.viewer;
    let state = inputs.viewer.state();
    if !begin_section(inputs, &[Kind::WidePolicy, Kind::OutdatedPolicy], "policies", Capability::Policies, survey) {
        return;
    }
    let all = state.policies().map(|policy| &**policy.for_display());
    let visible = all.filter(|policy| viewer.may_see(Capability::Policies, policy.name.as_str()));
    let reviewable = visible.filter(|policy| state.is_reviewable(&policy.name));
    survey.findings.extend(reviewable.filter_map(|policy| wide_finding(inputs, policy)));
    if inputs.scope.wants(Kind::OutdatedPolicy) {
        check_starters(inputs, survey);
    }
}

/// Reports starter policies that still have their original rules, because upgrades never rewrite stored policies. Edited ones are
/// not reported.
fn check_starters(inputs: &Inputs<'_>, survey: &mut Survey) {
    let viewer = inputs.viewer;
    let state = inputs.viewer.state();
    let stored = |name: &str| state.policies().map(|policy| &**policy.for_display()).find(|policy| policy.name.as_str() == name);
    let is_outdated = |name: &str| viewer.may_see(Capability::Policies, name) && stored(name).is_some_and(is_first_edition);
    if is_outdated(DEVELOPER) {
        let (environment, path, capability) = SESSIONS;
        let fix = format!("holdfast policy update {DEVELOPER} --add-allow {environment}:{path}:{capability}");
        let found = note(DEVELOPER, "its holders cannot start a session with it", fix);
        survey.findings.push(if is_held(inputs, DEVELOPER) { found.proposed() } else { found });
    }
    if !is_outdated(APPLICATION) {
        return;
    }
    if !POLICIES.iter().any(|(name, _)| name.starts_with("application-") && stored(name).is_some()) {
        let detail = "it reads three environments, and the policies for single ones do not exist yet";
        return survey.findings.push(note(APPLICATION, detail, "holdfast policy init".to_owned()));
    }
    let logins = holders::logins(state).filter_map(|holder| unbound_finding(&holder));
    survey.findings.extend(logins.filter(|found| viewer.may_see(Capability::Identities, &found.subject)));
    let tokens = holders::tokens(state, viewer.now).filter_map(|holder| unbound_finding(&holder));
    survey.findings.extend(tokens.filter(|found| viewer.may_see(Capability::Tokens, &found.subject)));
}

/// Whether the starter policy of this name has the rule.
fn is_starter_rule(policy: &Policy, rule: &Rule) -> bool {
    starter_rules(policy).iter().any(|(environment, path, capabilities)| is_same(rule, environment, path, capabilities))
}

fn starter_rules(policy: &Policy) -> &'static [starters::Rule] {
    POLICIES.into_iter().find(|(name, _)| *name == policy.name.as_str()).map(|(_, rules)| rules).unwrap_or_default()
}

fn is_same(rule: &Rule, environment: &str, path: &str, capabilities: &str) -> bool {
    let pattern = rule.path.to_string();
    !rule.deny
        && rule.conditions.is_empty()
        && rule.environment.as_ref().map_or("*", EnvironmentName::as_str) == environment
        && pattern == path
        && rule.capabilities.words().collect::<BTreeSet<_>>() == capabilities.split(' ').collect::<BTreeSet<_>>()
}

/// Whether it has exactly the rules that release 0.4.0 gave it, with or without the starter rules for proxies.
fn is_first_edition(policy: &Policy) -> bool {
    let first = || starter_rules(policy).iter().filter(|starter| **starter != SESSIONS && !PROXIES.contains(starter));
    let is_for_proxies = |rule: &Rule| PROXIES.iter().any(|(environment, path, words)| is_same(rule, environment, path, words));
    policy.rules.iter().filter(|rule| !is_for_proxies(rule)).count() == first().count()
        && first().all(|(environment, path, capabilities)| {
            policy.rules.iter().any(|rule| is_same(rule, environment, path, capabilities))
        })
}

/// Reports a login or token that has the `application` policy and is not bound to any environment.
fn unbound_finding(holder: &Holder<'_>) -> Option<Finding> {
    let (name, environments) = match holder.source {
        Source::Machine(machine) => (machine.name.as_str(), &machine.grants.environments),
        Source::CertRole(role) => (role.name.as_str(), &role.grants.environments),
        Source::Issuer(issuer) => (issuer.name.as_str(), &issuer.grants.environments),
        Source::Token(token) if token.login == Login::Token => (token.principal.as_str(), &token.terms.environments),
        _ => return None,
    };
    let kind = holder.kind();
    let sources = holder.policy_sources(APPLICATION);
    if sources.is_empty() || !environments.is_empty() {
        return None;
    }
    let detail = format!("this {kind} has the policy {APPLICATION}, which reads development, staging and production");
    let flags = match holder.source {
        Source::Token(token) => {
            return Some(note(name, &detail, format!("holdfast token revoke {}", token.accessor)).needs(REPLACEMENT));
        }
        _ if sources == ["direct"] => format!("--remove-policy {APPLICATION} --add-policy {APPLICATION}-{ENVIRONMENT}"),
        _ => format!("--bind-env {ENVIRONMENT}"),
    };
    let found = note(name, &detail, format!("holdfast {kind} update {name} {flags}"));
    Some(found.needs("its environment in that variable, and a new login afterwards"))
}

/// Builds a finding of severity `Note`. With a warning, an upgrade alone would change the exit code of `posture --fail-on
/// warning`.
fn note(subject: &str, detail: &str, fix: String) -> Finding {
    Finding::new(Kind::OutdatedPolicy, Severity::Note, subject, detail.to_owned(), fix)
}

/// A policy is wide if it allows access to the values of all environments, or reading all of one, without any condition.
/// The rules of starter policies are wide on purpose.
fn wide_finding(inputs: &Inputs<'_>, policy: &Policy) -> Option<Finding> {
    let open = || {
        policy.rules.iter().filter(|rule| {
            !rule.deny && rule.conditions.is_empty() && rule.path == PathPattern::every() && !is_starter_rule(policy, rule)
        })
    };
    let has = |rule: &Rule, any_of: &[Capability]| any_of.iter().any(|capability| rule.capabilities.has(*capability));
    let everywhere = open().find(|rule| rule.environment.is_none() && has(rule, &VALUE_CAPABILITIES));
    let rule = everywhere.or_else(|| open().find(|rule| has(rule, &[Capability::Read])))?;
    let (severity, scope) =
        rule.environment.as_ref().map_or((Severity::Warning, "all environments"), |name| (Severity::Note, name.as_str()));
    let detail = format!("it allows {} on every path of {scope}", Vec::from_iter(rule.capabilities.words()).join(", "));
    // Administrators need permissions that they rarely use, and may be unable to grant themselves a removed one again.
    let administers = policy.rules.iter().any(|rule| !rule.deny && rule.capabilities.has(Capability::Policies));
    let name = policy.name.as_str();
    let found = |fix: String| Finding::new(Kind::WidePolicy, severity, name, detail, fix);
    if !administers && policy.updated.plus_ms(REVIEW_AFTER_MS) <= inputs.viewer.now {
        let fix = format!("holdfast policy review {name} --apply");
        return Some(found(fix).needs("a review of its proposal, which removes every unused permission"));
    }
    if inputs.viewer.state().policy(&policy.name).is_some_and(|stored| stored.native().is_none()) {
        return Some(found(format!("holdfast policy get {name}")).needs("narrower paths, written with `vault policy write`"));
    }
    let too_wide =
        open().filter(|rule| has(rule, &[Capability::Read]) || (rule.environment.is_none() && has(rule, &VALUE_CAPABILITIES)));
    let flags: Vec<String> = too_wide.map(limit_to_folder).collect();
    let found = found(format!("holdfast policy update {name} {}", flags.join(" ")));
    Some(if is_held(inputs, name) {
        found.proposed().needs("the folder that its holders use in that variable, an approval, and then `holdfast change apply`")
    } else {
        found.needs("the folder that its holders use in that variable; `holdfast policy review` shows their use")
    })
}

/// The flags that limit a rule's access to values to one folder, and keep its other capabilities.
fn limit_to_folder(rule: &Rule) -> String {
    let environment = rule.environment.as_ref().map_or("*", EnvironmentName::as_str);
    let (limited, kept): (Vec<&str>, Vec<&str>) =
        rule.capabilities.words().partition(|word| VALUE_CAPABILITIES.iter().any(|capability| capability.word() == *word));
    let kept = if kept.is_empty() { String::new() } else { format!(" --add-allow '{environment}:*:{}'", kept.join(",")) };
    format!("--remove-allow '{}' --add-allow \"{environment}:${{FOLDER:?}}/*:{}\"{kept}", rule.as_argument(), limited.join(","))
}

/// Whether the viewer has this policy and is not root. Editing one's own policy needs an approval.
fn is_held(inputs: &Inputs<'_>, policy: &str) -> bool {
    let own = inputs.viewer.access_context().map(|access| Holder::from_token(inputs.viewer.state(), access.token));
    own.is_some_and(|own| !own.is_root() && !own.policy_sources(policy).is_empty())
}
