//! Tokens and secret ids that expire soon, and have no successor.

use crate::access::holders;
use crate::posture::deadline::Deadline;
use crate::posture::findings::{Finding, Kind};
use crate::posture::viewer::Viewer;
use node_domain::State;
use node_domain::areas::scim::{ScimConnection, scim_path};
use node_domain::guard::Severity;
use node_domain::identity::{Machine, SecretId};
use node_domain::ids::Stamp;
use node_domain::policy::Capability;
use node_domain::token::{Login, Token};
use proto_text::shell_word;
use proto_time::duration::single_unit;
use std::collections::BTreeMap;

const DELIVERY: &str = "the new file delivered to its holder";
const MINUTE_MS: u64 = 60_000;

/// Reports explicitly created tokens that expire soon. Tokens from a login are skipped, because their clients can log in again.
pub(super) fn tokens(viewer: &Viewer) -> Vec<Finding> {
    let state = viewer.state();
    let now = viewer.now;
    let mut findings = Vec::new();
    let mut by_holder = BTreeMap::<_, Vec<_>>::new();
    let created = state.tokens().filter(|token| token.login == Login::Token && token.is_valid_at(now));
    for token in created.filter(|token| !state.areas().scim.owns(token)) {
        let end = state.lineage(token).filter_map(final_expiry).min();
        findings.extend(renewal(token, end, now));
        let holder = (&token.principal, &token.policies, &token.roles, &token.terms.environments);
        by_holder.entry(holder).or_default().push((token, token.created, end));
    }
    let expiring = by_holder.into_values().filter_map(|tokens| first_unreplaced(tokens, now));
    findings
        .extend(expiring.map(|(token, deadline)| token_finding(token, deadline, token_command(token, deadline)).needs(DELIVERY)));
    findings.retain(|found| viewer.may_see(Capability::Tokens, &found.subject));
    findings
}

/// Reports the SCIM tokens that expire soon or no longer work. Without one, the provider cannot report who has left.
pub(super) fn scim_tokens(viewer: &Viewer) -> Vec<Finding> {
    let state = viewer.state();
    let finding = |connection: &ScimConnection| {
        let subject = scim_path(&connection.mount);
        let fix = format!("holdfast scim enable {}", shell_word(&connection.mount));
        let found = |detail: String| Finding::new(Kind::TokenExpiring, Severity::Warning, subject.as_str(), detail, fix.clone());
        let Some(token) = state.scim_token(connection).filter(|token| token.is_valid_at(viewer.now)) else {
            return Some(found("the SCIM token has expired or was revoked, so leavers keep their access".to_owned()));
        };
        if state.has_creator_left(token) {
            return Some(found("the creator of the SCIM token has left, so it no longer reactivates anyone".to_owned()));
        }
        let deadline = Deadline::by_log(token.created, token.expires?, viewer.now);
        deadline.is_near().then(|| found(format!("the SCIM token {}", deadline.describe())).due(deadline.date()))
    };
    let findings = state.areas().scim.connections().filter_map(finding);
    let visible = findings.filter(|found| viewer.may_see(Capability::Tokens, &found.subject));
    visible.map(|found| found.needs("the new token entered at the identity provider")).collect()
}

pub(super) fn secret_ids(viewer: &Viewer) -> Vec<Finding> {
    let state = viewer.state();
    let now = viewer.now;
    let finding = |machine: &Machine| {
        let all = holders::secret_ids(state, machine, now).map(|secret| (secret, secret.created, secret.expires)).collect();
        let (secret, deadline) = first_unreplaced(all, now)?;
        let detail = format!("secret id {} {}", secret.accessor, deadline.describe());
        let fix = secret_id_command(state, machine, secret, deadline);
        Some(
            Finding::new(Kind::SecretIdExpiring, Severity::Warning, machine.name.as_str(), detail, fix)
                .due(deadline.date())
                .needs(DELIVERY),
        )
    };
    state
        .identity()
        .machines()
        .filter_map(finding)
        .filter(|found| viewer.may_see(Capability::Identities, &found.subject))
        .collect()
}

/// Returns the credential that expires first, among those that are near expiry and not replaced. Temporary ones are ignored.
///
/// `credentials` belong to one client, each with its creation and expiry time. A credential is considered replaced if another was
/// created after the midpoint of its lifetime.
fn first_unreplaced<T>(mut credentials: Vec<(T, Stamp, Option<Stamp>)>, now: Stamp) -> Option<(T, Deadline)> {
    credentials.retain(|(_, created, end)| end.is_none_or(|end| !Deadline::by_log(*created, end, now).is_temporary()));
    let newest = credentials.iter().map(|(_, created, _)| *created).max()?;
    let open = credentials.into_iter().filter_map(|(credential, created, end)| {
        let deadline = Deadline::by_log(created, end?, now);
        (deadline.is_near() && newest < created.plus_ms(deadline.lifetime_ms() / 2)).then_some((credential, deadline))
    });
    open.min_by_key(|(_, deadline)| deadline.date())
}

/// The expiry that no renewal can postpone.
fn final_expiry(token: &Token) -> Option<Stamp> {
    if token.terms.renewal_ms > 0 { token.terms.expires_latest } else { token.expires }
}

/// Reports a renewable token with a long renewal period that will soon expire unless it is renewed.
fn renewal(token: &Token, final_end: Option<Stamp>, now: Stamp) -> Option<Finding> {
    let end = token.expires.filter(|end| final_end.is_none_or(|last| *end < last))?;
    let renewed = Stamp(end.0.saturating_sub(token.terms.renewal_ms.saturating_mul(1000))).max(token.created);
    let deadline = Deadline::by_log(renewed, end, now);
    (deadline.is_near() && !deadline.is_temporary())
        .then(|| token_finding(token, deadline, format!("holdfast token renew {}", token.accessor)))
}

/// Never critical, because the token may be meant to expire.
fn token_finding(token: &Token, deadline: Deadline, fix: String) -> Finding {
    let detail = format!("token {} {}", token.accessor, deadline.describe());
    Finding::new(Kind::TokenExpiring, Severity::Warning, token.principal.as_str(), detail, fix).due(deadline.date())
}

/// Returns the command that creates a replacement token with the same restrictions. It uses `--orphan`, because a child token
/// would expire with the operator's login.
fn token_command(token: &Token, deadline: Deadline) -> String {
    let limits = &token.terms;
    let name = token.principal.as_str();
    let renewal = (limits.renewal_ms > 0).then(|| single_unit(limits.renewal_ms));
    let parts = [
        format!("holdfast token create {} --orphan", shell_word(name)),
        flag("policy", &token.policies),
        flag("role", &token.roles),
        flag(if renewal.is_some() { "max-ttl" } else { "ttl" }, [single_unit(lifetime_ms(deadline))]),
        flag("renewable", renewal),
        flag("uses", limits.uses_left),
        flag("bind-cidr", &limits.networks),
        flag("bind-env", &limits.environments),
        flag("out", [format!("{}-{}.token", name.replace('/', "-"), token.accessor)]),
    ];
    parts.concat()
}

fn secret_id_command(state: &State, machine: &Machine, secret: &SecretId, deadline: Deadline) -> String {
    let own_ttl = Some(lifetime_ms(deadline)).filter(|ms| machine.secret_ttl_ms == 0 || *ms < machine.secret_ttl_ms);
    let parts = [
        format!("holdfast machine secret-id create {}", machine.name),
        flag("ttl", own_ttl.map(single_unit)),
        flag("uses", secret.uses_left.filter(|_| machine.secret_uses == 0)),
        flag("bind-cidr", state.identity().secret_id_options(&secret.hash).into_iter().flat_map(|terms| &terms.networks)),
        flag("out", [format!("{}-{}.secret-id", machine.name, secret.accessor)]),
    ];
    parts.concat()
}

/// Returns the lifetime, rounded to minutes. The creation time is stamped slightly after the expiry is computed, so their
/// difference is not the exact TTL.
fn lifetime_ms(deadline: Deadline) -> u64 {
    deadline.lifetime_ms().saturating_add(MINUTE_MS / 2) / MINUTE_MS * MINUTE_MS
}

/// The flag once for each value.
fn flag(name: &str, values: impl IntoIterator<Item = impl ToString>) -> String {
    values.into_iter().fold(String::new(), |flags, value| format!("{flags} --{name} {}", shell_word(&value.to_string())))
}
