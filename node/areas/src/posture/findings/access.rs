//! Findings about tokens and logins. A holder is anything that has policies, such as a token, user, machine or issuer.

use super::finding::{Finding, Kind, time_between};
use super::{Inputs, Survey};
use crate::access::holders::{self, Holder, Source};
use node_domain::State;
use node_domain::areas::administration::Workload;
use node_domain::areas::entities::ENTITIES_FOLDER;
use node_domain::areas::posture::limits::DAY_MS;
use node_domain::areas::posture::{Action, Target};
use node_domain::guard::Severity;
use node_domain::identity::{User, user_principal};
use node_domain::ids::Stamp;
use node_domain::policy::Capability;
use node_domain::state::{Duplicate, UnownedLogin};
use node_domain::token::Login;
use proto::v1;
use std::collections::BTreeMap;

/// A token or secret id that stays valid for longer is long-lived. It is Vault's default maximum TTL.
const LONG_LIVED_MS: u64 = 32 * DAY_MS;
/// How long a cluster without users may work with its first root token before health warns.
const SETUP_MS: u64 = 7 * DAY_MS;
pub(super) const REPLACEMENT: &str = "a replacement for its holder first";

pub(super) fn check(inputs: &Inputs<'_>, survey: &mut Survey) {
    let viewer = inputs.viewer;
    let state = inputs.viewer.state();
    let may = |capability, subject: &str| viewer.may_see(capability, subject);
    if begin_section(inputs, &[Kind::RootToken, Kind::LongLivedToken, Kind::UnusedToken], "tokens", Capability::Tokens, survey) {
        for holder in holders::tokens(state, viewer.now).filter(|holder| may(Capability::Tokens, &holder.name)) {
            check_token(inputs, &holder, survey);
        }
    }
    let wants_users = begin_section(
        inputs,
        &[Kind::SharedApprover, Kind::LikelyDuplicate, Kind::UnownedLogin, Kind::NoSecondFactor],
        "users",
        Capability::Identities,
        survey,
    );
    let wants_logins =
        begin_section(inputs, &[Kind::RootLogin, Kind::LongLivedSecretId], "logins", Capability::Identities, survey);
    if wants_users || wants_logins {
        // Skip only disabled logins. Suspended ones are still checked, because a suspension is temporary.
        let logins: Vec<_> =
            holders::logins(state).filter(|holder| holder.blocked_reason() != Some(v1::BlockedReason::Disabled)).collect();
        let users = || logins.iter().filter_map(|holder| if let Source::User(user) = holder.source { Some(user) } else { None });
        let findings = (shared_approvers(state, users()).into_iter())
            .chain(users().filter_map(no_second_factor))
            .chain(logins.iter().filter_map(root_login))
            .chain(logins.iter().flat_map(|holder| long_lived_secret_ids(state, holder, viewer.now)));
        survey.findings.extend(findings.filter(|found| may(Capability::Identities, &found.subject)));
        let unreviewed = state.unreviewed_workloads().filter(|workload| may(Capability::Identities, &workload.subject()));
        survey.findings.extend(unreviewed.map(|workload| workload_finding(workload, UNREVIEWED_WORKLOAD)));
        let lapsed = state.lapsed_workloads().filter(|workload| may(Capability::Identities, &workload.subject()));
        survey.findings.extend(lapsed.map(|workload| workload_finding(workload, LAPSED_WORKLOAD)));
        let visible = state.duplicates().into_iter().filter(|_| may(Capability::Identities, ENTITIES_FOLDER));
        survey.findings.extend(visible.map(|found| likely_duplicate(state, &found)));
        let unowned = state.unowned_logins().into_iter().filter(|found| may(Capability::Identities, found.login.as_str()));
        survey.findings.extend(unowned.map(|found| unowned_login(state, &found)));
    }
    if begin_section(inputs, &[Kind::RoleId], "logins", Capability::Identities, survey) {
        let roles = state.roles_with_recorded_ids().into_iter().filter(|role| may(Capability::Identities, role.name.as_str()));
        survey.findings.extend(roles.map(|role| {
            let detail = "it logs in by a role id alone, which old audit records contain".to_owned();
            let fix = format!("holdfast machine delete {}", role.name);
            Finding::new(Kind::RoleId, Severity::Warning, role.name.as_str(), detail, fix).needs(REPLACEMENT)
        }));
    }
}

/// Returns whether the scope includes any of `kinds`. If so, lists the section as checked, or as skipped if the viewer may not
/// see all of it.
pub(super) fn begin_section(
    inputs: &Inputs<'_>,
    kinds: &[Kind],
    name: &str,
    capability: Capability,
    survey: &mut Survey,
) -> bool {
    let is_wanted = kinds.iter().any(|kind| inputs.scope.wants(*kind));
    match (is_wanted, inputs.viewer.may_see(capability, "")) {
        (true, true) if !survey.checked.iter().any(|known| known == name) => survey.checked.push(name.to_owned()),
        (true, false) => survey.skip(format!("{name} without `{}`", capability.word())),
        _ => {}
    }
    is_wanted
}

fn check_token(Inputs { viewer, scope, usage }: &Inputs<'_>, holder: &Holder<'_>, survey: &mut Survey) {
    let Source::Token(token) = holder.source else { return };
    let state = viewer.state();
    let now = viewer.now;
    let accessor = token.accessor;
    // A SCIM token only removes access, and is idle while nobody joins or leaves. Revoking it would be the greater risk.
    if state.areas().scim.owns(token) {
        return;
    }
    let found = |kind, severity, what: String| {
        let children = match state.children_count(&accessor) {
            0 => String::new(),
            1 => "; its child token is revoked with it".to_owned(),
            count => format!("; its {count} child tokens are revoked with it"),
        };
        let detail = format!("token {accessor} {what}{children}");
        let fix = format!("holdfast token revoke {accessor}");
        Finding::new(kind, severity, token.principal.as_str(), detail, fix)
    };
    let lifetime = || lifetime(token.expires, now);
    let is_long_lived = is_long_lived(token.expires, now);
    if holder.is_root() {
        let severity = if is_long_lived { Severity::Critical } else { Severity::Warning };
        let what = format!("has all permissions and {}; revoke it once another administrator can log in", lifetime());
        let is_set_up = state.identity().users().next().is_some() || token.created.plus_ms(SETUP_MS) < now;
        let is_left_over = token.login == Login::Founding && token.expires.is_none() && is_set_up;
        let finding = found(Kind::RootToken, severity, what).needs("another administrator who can log in");
        return survey.findings.push(Finding { indicator: finding.indicator.filter(|_| is_left_over), ..finding });
    }
    if is_long_lived && scope.wants(Kind::LongLivedToken) {
        survey.findings.push(found(Kind::LongLivedToken, Severity::Warning, lifetime()).needs(REPLACEMENT));
    }
    if scope.wants(Kind::UnusedToken) && token.created < usage.since {
        match usage.is_in_use(&accessor) {
            Ok(true) => {}
            Ok(false) => {
                let what = format!("was not used in the last {}", time_between(usage.since, now));
                let target = Target::Token { accessor, principal: token.principal.clone() };
                let task = (!state.is_administrative(token)).then_some((Action::RevokeUnusedToken, target));
                survey.findings.push(Finding { task, ..found(Kind::UnusedToken, Severity::Warning, what) });
            }
            Err(why) => survey.skip(format!("unused tokens, because {why}")),
        }
    }
}

fn lifetime(expires: Option<Stamp>, now: Stamp) -> String {
    expires.map_or_else(|| "never expires".to_owned(), |end| format!("expires in {}", time_between(now, end)))
}

fn is_long_lived(expires: Option<Stamp>, now: Stamp) -> bool {
    expires.is_none_or(|end| end > now.plus_ms(LONG_LIVED_MS))
}

/// Reports a user who logs in with a password alone. Users with `requires_totp` are exempt, because they cannot log in without a
/// second factor.
fn no_second_factor(user: &User) -> Option<Finding> {
    (user.totp.is_none() && !user.requires_totp).then(|| {
        let detail = "the user logs in with a password alone; activate the second factor with `user totp confirm`".to_owned();
        let fix = format!("holdfast user totp enrol {}", user.name);
        Finding::new(Kind::NoSecondFactor, Severity::Warning, user.name.as_str(), detail, fix)
            .needs("the user's authenticator app")
    })
}

/// Reports a login that has the root policy. Exempts users with a second factor, because a cluster needs an administrator, and
/// break-glass, because it needs approvals.
fn root_login(holder: &Holder<'_>) -> Option<Finding> {
    let (name, severity, verb, remedy) = match holder.source {
        _ if !holder.is_root() => return None,
        Source::User(user) if no_second_factor(user).is_some() => {
            (&user.name, Severity::Warning, "totp enrol", "add a second factor")
        }
        Source::Machine(machine) => (&machine.name, Severity::Critical, "delete", "delete it"),
        Source::CertRole(role) => (&role.name, Severity::Critical, "delete", "delete it"),
        Source::Issuer(issuer) => (&issuer.name, Severity::Critical, "delete", "delete it"),
        Source::Pipeline(pipeline) => (&pipeline.name, Severity::Critical, "delete", "delete it"),
        Source::User(_) | Source::Alias(_) | Source::BreakGlass(_) | Source::Token(_) => return None,
    };
    let detail = format!("every login of this {} has the policy root; give it narrower policies, or {remedy}", holder.kind());
    Some(Finding::new(Kind::RootLogin, severity, name.as_str(), detail, format!("holdfast {} {verb} {name}", holder.kind())))
}

fn long_lived_secret_ids(state: &State, holder: &Holder<'_>, now: Stamp) -> Vec<Finding> {
    let Source::Machine(machine) = holder.source else { return Vec::new() };
    let severity = if holder.is_root() { Severity::Critical } else { Severity::Note };
    let lasting = holders::secret_ids(state, machine, now).filter(|secret| is_long_lived(secret.expires, now));
    let findings = lasting.map(|secret| {
        let detail = format!(
            "secret id {} {}; replace it first, and create machines with --secret-id-ttl",
            secret.accessor,
            lifetime(secret.expires, now)
        );
        let fix = format!("holdfast machine secret-id revoke {} {}", machine.name, secret.accessor);
        Finding::new(Kind::LongLivedSecretId, severity, machine.name.as_str(), detail, fix).needs(REPLACEMENT)
    });
    findings.collect()
}

/// Finds approvers that another person may be able to impersonate.
fn shared_approvers<'a>(state: &'a State, users: impl Iterator<Item = &'a User>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut by_chooser = BTreeMap::<_, Vec<&User>>::new();
    for user in users.filter(|user| state.is_approver(user)) {
        let name = user_principal(&user.name);
        let history = state.areas().credentials.history(&name);
        if let Some(by) = state.resetters(&name, None).first() {
            let detail = format!("{by} reset this approver's credentials, so both count as one person");
            let fix = format!("holdfast user confirm {}", user.name);
            let found = Finding::new(Kind::SharedApprover, Severity::Warning, user.name.as_str(), detail, fix).proposed();
            findings.push(found.needs("a password of the user's own choice first, then an approval and `holdfast change apply`"));
        } else if history.is_none_or(|history| !history.is_password_own) {
            let chooser = history.and_then(|history| history.reset_by.first()).unwrap_or(&user.created_by);
            by_chooser.entry(chooser).or_default().push(user);
        }
    }
    for (chooser, users) in by_chooser.into_iter().filter(|(_, users)| users.len() > 1) {
        let detail = format!(
            "{chooser} chose the passwords of {} approvers, and no later change is recorded; each should set their own",
            users.len()
        );
        findings.extend(users.into_iter().map(|user| chosen_password(user, detail.clone())));
    }
    findings
}

const UNREVIEWED_WORKLOAD: &str =
    "it could approve before the upgrade, and still can for anyone who runs it: admit it, or remove its permission to approve";
const LAPSED_WORKLOAD: &str =
    "it cannot approve, because it has changed since it was admitted: admit it again, or remove its permission to approve";

fn workload_finding(workload: &Workload, detail: &str) -> Finding {
    let fix = format!("holdfast user confirm {workload}");
    Finding::new(Kind::SharedApprover, Severity::Warning, &workload.to_string(), detail.to_owned(), fix).proposed()
}

fn likely_duplicate(state: &State, Duplicate { logins: [first, second], reason }: &Duplicate) -> Finding {
    let detail =
        format!("{} and {} are probably one person, but are not linked: {reason}", state.label(first), state.label(second));
    Finding::new(Kind::LikelyDuplicate, Severity::Warning, first.as_str(), detail, "holdfast entity duplicates".to_owned())
        .needs("a choice between the two commands that it prints")
}

/// The fix only prints the commands, because the choice between them needs someone who knows the person.
fn unowned_login(state: &State, UnownedLogin { login, providers }: &UnownedLogin) -> Finding {
    let detail = format!(
        "{} has no known owner at {}, so it counts as one person with those who log in there, and stays enabled when they leave",
        state.label(login),
        providers.join(" or ")
    );
    Finding::new(Kind::UnownedLogin, Severity::Warning, login.as_str(), detail, "holdfast entity duplicates".to_owned())
        .needs("a link by its owner, or a colleague who confirms that it has none")
}

/// Reports an approver with a password that another person chose. The user must change it, because a change by an administrator
/// would be a reset.
fn chosen_password(user: &User, detail: String) -> Finding {
    let fix = format!("holdfast user password {} --current", user.name);
    Finding::new(Kind::SharedApprover, Severity::Note, user.name.as_str(), detail, fix).needs("that user to run it")
}
