//! Findings that depend on values: reuse across environments, and value rules. Each tells something about a value, so it needs `read`.

use super::Inputs;
use super::finding::{Finding, Kind, time_between};
use super::subject::Subject;
use crate::posture::viewer::Viewer;
use node_core::engine::rules::Candidate;
use node_domain::State;
use node_domain::decide::Purpose;
use node_domain::guard::Severity;
use node_domain::ids::{EnvironmentName, Stamp};
use node_domain::policy::Capability;
use node_domain::secret::{Secret, SecretType};
use node_services::request::ServiceContext;
use std::collections::HashMap;
use std::sync::Arc;

/// Shorter values without a type, such as `true` or `5432`, are settings that environments share.
const REUSED_BYTES_MIN: u32 = 6;

/// For each fingerprint, up to two environments in which the viewer may compare it.
pub(super) struct Reuses<'a>(HashMap<[u8; 16], (&'a EnvironmentName, Option<&'a EnvironmentName>)>);

impl<'a> Reuses<'a> {
    pub(super) fn collect(inputs: &Inputs<'a>) -> Reuses<'a> {
        let viewer = inputs.viewer;
        let mut places = HashMap::new();
        let is_wanted = inputs.scope.wants(Kind::Reused) && !viewer.is_cluster();
        for env in viewer.state().environments().filter(|_| is_wanted) {
            let name = &env.metadata.name;
            let sees_all = may_compare_all(viewer);
            for secret in viewer.secrets(env).filter(|secret| sees_all || may_read(viewer, name, secret)) {
                let Some(fingerprint) = secret.live().and_then(|version| version.reuse.whole()) else { continue };
                let (first, second) = places.entry(fingerprint).or_insert((name, None));
                if *first != name {
                    second.get_or_insert(name);
                }
            }
        }
        Reuses(places)
    }

    pub(super) fn finding(&self, viewer: &Viewer, subject: &Subject<'_>) -> Option<Finding> {
        let Subject { environment, secret, version, .. } = *subject;
        let (first, second) = *self.0.get(&version.reuse.whole()?)?;
        let other = if first == environment { second? } else { first };
        let is_secret = secret.about.kind != SecretType::Generic || version.seal.size_bytes >= REUSED_BYTES_MIN;
        (is_secret && (may_compare_all(viewer) || may_read(viewer, environment, secret))).then(|| {
            subject.finding(
                Kind::Reused,
                Severity::Warning,
                format!("the same value is used in {other}"),
                subject.replace_command(""),
            )
        })
    }
}

/// Whether the viewer may see value reuse among secrets that they cannot read. Like `rule check`, this needs `governance`.
///
/// Otherwise, any writer could store a guess and learn from the finding that it is correct.
pub(super) fn may_compare_all(viewer: &Viewer) -> bool {
    viewer.may(Capability::Governance, None, "")
}

/// The finding for a version that is valid for longer than a rule allows.
pub(super) fn too_long(subject: &Subject<'_>) -> Option<Finding> {
    let Subject { state, environment, secret, version } = *subject;
    let broken = state.guard().rules.rules_for(environment, &secret.path, secret.about.kind);
    let broken = broken.filter(|rule| rule.is_too_long(version.created, version.expires.get()));
    let (rule, max_ms) = broken.filter_map(|rule| Some((rule, rule.ttl_ms_max?))).min_by_key(|(_, max_ms)| *max_ms)?;
    let detail =
        format!("rule {}: a version may be valid for at most {}", rule.name, time_between(Stamp(0), Stamp(0).plus_ms(max_ms)));
    // Subtract a second: a TTL of exactly the maximum would expire a moment too late, and the rule would reject it.
    let ttl = format!(" --ttl {}s", (max_ms / 1000).saturating_sub(1).max(1));
    Some(subject.finding(Kind::RuleViolation, Severity::Warning, detail, subject.put_command(&ttl)))
}

/// Whether a rule about its contents changed after the value was written. Later values were checked when they were written.
pub(super) fn predates_a_rule(subject: &Subject<'_>) -> bool {
    let mut rules = subject.state.guard().rules.rules_for(subject.environment, &subject.secret.path, subject.secret.about.kind);
    rules.any(|rule| rule.checks_content() && rule.updated > subject.version.created)
}

/// Decrypts these values and checks them against the rules. Returns the findings, and how many values could not be decrypted.
pub(in crate::posture) fn inspect(
    services: &ServiceContext,
    state: &State,
    environment: &EnvironmentName,
    secrets: &[Arc<Secret>],
) -> (Vec<Finding>, usize) {
    let check = |secret: &Arc<Secret>| {
        let version = secret.live()?;
        let env = state.environment(environment).ok()?;
        let payload = services.values.find_uncached(environment, (secret.id, version.number)).ok()??;
        let opened = services.barrier.open(&env.metadata, Purpose::Comparison.clearance(&version.seal), &payload).ok()?;
        let path = &secret.path;
        let kind = secret.about.kind;
        let structured = version.seal.structured;
        let checked = services
            .rules
            .check(&state.guard().rules, &Candidate { environment, path, kind, plaintext: opened.expose(), structured });
        Some(checked.and_then(|checked| checked.broken).map(|(rule, why)| {
            let subject = Subject { state, environment, secret, version };
            // Prefer `put`, because a rotation would use the generator that produced the invalid value. A secret with a rotation
            // target must still be rotated, because `put` does not update the target.
            let has_target = subject.rotation().schedule(secret).is_some_and(|schedule| schedule.outside.is_some());
            let fix = if has_target { subject.replace_command("") } else { subject.put_command("") };
            subject.finding(Kind::RuleViolation, Severity::Warning, format!("rule {rule}: {why}"), fix)
        }))
    };
    let mut findings = Vec::new();
    let mut unreadable = 0;
    for secret in secrets {
        match check(secret) {
            Some(found) => findings.extend(found),
            None => unreadable += 1,
        }
    }
    (findings, unreadable)
}

fn may_read(viewer: &Viewer, environment: &EnvironmentName, secret: &Secret) -> bool {
    viewer.may(Capability::Read, Some(environment), secret.path.as_str())
}
