//! Reports secrets that nothing rotates although that may be expected. No fix here replaces a value.

use super::finding::{Finding, Kind};
use super::subject::Subject;
use crate::posture::timing::Timing;
use node_domain::areas::posture::limits::DAY_MS;
use node_domain::decide::{Custody, Origin, Pin, Trigger};
use node_domain::guard::Severity;
use node_domain::quantity;
use node_domain::rotation::{Generator, Target, When};
use node_domain::secret::SecretType;

/// The finding of one secret. A generated value without a due date is ordinary, so it is reported only if `is_requested`.
pub(super) fn finding(subject: &Subject<'_>, timing: Timing, is_requested: bool) -> Option<Finding> {
    let Subject { state, environment, secret, version } = *subject;
    let schedule = subject.rotation().schedule(secret);
    let objection = state.objection(Trigger::Schedule, environment, secret)?;
    if schedule.is_some_and(|schedule| schedule.when == When::Never) {
        return None;
    }
    let custody = state.custody(environment, secret);
    let expiry = state.areas().posture.expiry();
    let keep = || subject.command("rotate schedule create", " --never");
    let is_unscheduled = custody == Custody::Pinned(Pin::Unscheduled);
    if is_unscheduled && expiry.due_of(secret, version).is_some() {
        let days = (expiry.lead_ms(secret.about.kind) / DAY_MS).max(1);
        let detail = format!(
            "its type makes it due, but only a schedule rotates it. The fix keeps the value; with `--before-expiry {days}d` in \
             place of `--never`, Holdfast replaces it {} before it is due",
            quantity::count(days, "day", "days")
        );
        return Some(subject.finding(Kind::NoRotation, Severity::Note, detail, keep()));
    }
    let is_meant = schedule
        .is_some_and(|schedule| matches!(schedule.target, Target::Secret(_)) || schedule.generator != Generator::default());
    if is_meant && matches!(custody, Custody::External(Origin::Entered | Origin::Copied)) {
        let detail = format!(
            "its schedule skips it: {objection}. The fix keeps the value; to rotate it, give the schedule `--connection` or \
             `--generate`"
        );
        return Some(subject.finding(Kind::NoRotation, Severity::Warning, detail, keep()));
    }
    if !matches!(timing, Timing::Undated) || secret.about.ttl_ms.is_some() || (is_unscheduled && !is_requested) {
        return None;
    }
    let detail = match schedule {
        Some(_) => format!("it has no date when it is due, and its schedule skips it: {objection}"),
        None => "it has neither a rotation schedule nor a date when it is due".to_owned(),
    };
    // A schedule for the type would replace the value once it has that type.
    let can_retype = secret.about.kind == SecretType::Generic
        && !is_unscheduled
        && expiry.period_ms(SecretType::Password).is_some()
        && !subject.rotation().schedules.contains_key(&Target::Kind(SecretType::Password));
    let fix = if can_retype { subject.write_command("secret metadata", " --type password") } else { keep() };
    Some(subject.finding(Kind::NoRotation, Severity::Note, detail, fix))
}
