//! The findings of one secret, and the commands that fix them.

use super::finding::{Finding, Kind, time_between};
use crate::posture::deadline::Deadline;
use crate::posture::timing::Timing;
use node_domain::areas::posture::{Action, Stage, Target};
use node_domain::decide::Trigger;
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::{EnvironmentName, Stamp};
use node_domain::rotation::{self, EnvironmentRotations, Phase};
use node_domain::secret::{Secret, Version};
use node_domain::{State, limits};
use proto_text::shell_word;
use proto_time::duration::single_unit;

/// One secret and its newest version.
pub(super) struct Subject<'a> {
    pub(super) state: &'a State,
    pub(super) environment: &'a EnvironmentName,
    pub(super) secret: &'a Secret,
    pub(super) version: &'a Version,
}

/// A command that fixes a finding.
pub(super) struct Fix {
    command: String,
    kind: FixKind,
}

/// What a fix does to its secret, which determines what else it needs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FixKind {
    /// Changes the secret directly. A protected secret needs a change request instead.
    Write,
    /// A write of a value that a person must provide.
    WriteProvidedValue,
    /// A rotation that no schedule allows.
    Decision,
    Other,
}

impl Fix {
    /// A command that does not change the secret directly.
    pub(super) fn new(command: String) -> Fix {
        Fix { command, kind: FixKind::Other }
    }
}

impl Subject<'_> {
    pub(super) fn finding(&self, kind: Kind, severity: Severity, detail: String, fix: Fix) -> Finding {
        let needs_value = fix.kind == FixKind::WriteProvidedValue;
        let is_write = matches!(fix.kind, FixKind::Write | FixKind::WriteProvidedValue);
        let needs_decision = fix.kind == FixKind::Decision;
        let is_protected = is_write && !self.state.areas().changes.covering(self.environment, &self.secret.path).is_empty();
        let found = Finding::new(kind, severity, self.secret.path.as_str(), detail, fix.command);
        let found = match (needs_value, is_protected) {
            (true, true) => found.proposed().needs("the new value, an approval, and then `holdfast change apply`"),
            (true, false) => found.needs("the new value"),
            (false, true) => found.proposed(),
            (false, false) if needs_decision => {
                found.needs("a decision, because data may be encrypted with the value: `holdfast exposure sign-off` keeps it")
            }
            (false, false) => found,
        };
        Finding { environment: Some(self.environment.clone()), owner: self.secret.about.owner.clone(), ..found }
    }

    /// `holdfast VERB PATH -e ENVIRONMENT` and `flags`, which begin with a space. Paths contain nothing that a shell would expand.
    pub(super) fn command(&self, verb: &str, flags: &str) -> Fix {
        let path = self.secret.path.as_str();
        let environment = self.environment;
        // Without the environment prefix, the CLI would parse such a path as a flag or as `environment:path`.
        let prefix = if path.starts_with(['-', '=']) || path.contains(':') { format!("{environment}:") } else { String::new() };
        Fix::new(format!("holdfast {verb} {prefix}{path} -e {environment}{flags}"))
    }

    /// Like [`command`](Self::command), for a verb that changes the secret directly.
    pub(super) fn write_command(&self, verb: &str, flags: &str) -> Fix {
        Fix { kind: FixKind::Write, ..self.command(verb, flags) }
    }

    /// The command that stores a value which a person provides, or asks the external store that owns the secret for one.
    pub(super) fn put_command(&self, flags: &str) -> Fix {
        if self.is_pulled() {
            return self.command("rotate now", " --by-store");
        }
        let input = if self.version.seal.structured { " - --json" } else { "" };
        Fix { kind: FixKind::WriteProvidedValue, ..self.command("put", &format!("{input}{flags}")) }
    }

    /// The command that replaces the value. A random value would be useless for a secret that another system issues,
    /// and destructive for an encryption key. So without a schedule's consent, only an emergency, which asks first, is offered one.
    pub(super) fn replace_command(&self, rotate_flags: &str) -> Fix {
        let is_protected = self.state.is_rotation_protected(self.environment, self.secret);
        if is_protected || !self.state.custody(self.environment, self.secret).is_rotatable() {
            self.put_command("")
        } else if self.may_replace(Trigger::Selection) || self.rotation().target_of(self.secret).is_some() {
            self.command("rotate now", rotate_flags)
        } else if rotate_flags.is_empty() {
            self.put_command("")
        } else {
            Fix { kind: FixKind::Decision, ..self.command("rotate now", rotate_flags) }
        }
    }

    pub(super) fn stuck_finding(&self, now: Stamp) -> Option<Finding> {
        let run = self.rotation().runs.get(&self.secret.id).filter(|run| run.failures > 0)?;
        let severity = if now >= run.begun.plus_ms(limits::LATE_MS) { Severity::Critical } else { Severity::Warning };
        let detail = format!("its rotation has failed {} times; fix the cause first: {}", run.failures, run.last_failure);
        let found = self.finding(Kind::RotationStuck, severity, detail, self.command("rotate resume", ""));
        Some(Finding { task: Some((Action::RetryRotation, self.target())), ..found })
    }

    pub(super) fn timing_finding(&self, timing: Timing, now: Stamp) -> Option<Finding> {
        let rotation = self.rotation();
        let requested = rotation.queued.get(&self.secret.id).map(|request| request.since);
        let started = requested.or(rotation.runs.get(&self.secret.id).filter(|run| !run.is_published()).map(|run| run.begun));
        if started.is_some_and(|since| now < since.plus_ms(limits::LATE_MS)) {
            return None;
        }
        let warning = |kind, date, detail| self.finding(kind, Severity::Warning, detail, self.replace_command("")).due(date);
        Some(match timing {
            Timing::Scheduled(date, true) => {
                let severity = if now >= date.plus_ms(limits::LATE_MS) { Severity::Critical } else { Severity::Warning };
                self.blocked_by_grace(severity, date, now).unwrap_or_else(|| self.overdue(severity, date, now)).due(date)
            }
            Timing::Dated(date, Some(Stage::Overdue)) => self.overdue(Severity::Critical, date, now).due(date),
            Timing::Embedded(deadline) => self.embedded_finding(deadline),
            Timing::Expires(end, Some(Stage::Overdue)) => {
                warning(Kind::Overdue, end, format!("it expired {} ago, and cannot be read", time_between(end, now)))
            }
            Timing::Expires(end, Some(Stage::Expiring)) => {
                let deadline = Deadline::by_log(self.version.created, end, now);
                let alert = (deadline.is_near() && !deadline.is_temporary()).then_some(AlertKind::Expiry);
                Finding { alert, ..warning(Kind::Expiring, end, format!("it becomes unreadable in {}", time_between(end, now))) }
            }
            Timing::Dated(date, Some(_)) => {
                warning(Kind::Expiring, date, format!("it is due for rotation in {}", time_between(date, now)))
            }
            Timing::Scheduled(..) | Timing::Dated(..) | Timing::Expires(..) | Timing::Undated => return None,
        })
    }

    fn embedded_finding(&self, deadline: Deadline) -> Finding {
        let kind = if deadline.has_passed() { Kind::Overdue } else { Kind::Expiring };
        let detail = format!("the certificate or token in it {}", deadline.describe());
        let found = self.finding(kind, deadline.severity(), detail, self.replace_command("")).due(deadline.date());
        Finding { alert: (deadline.has_passed() || !deadline.is_temporary()).then_some(AlertKind::Expiry), ..found }
    }

    /// Reports a rotation that is blocked because the previous value is still in its grace period.
    ///
    /// A single client that still uses the previous value can extend that period to its maximum.
    fn blocked_by_grace(&self, severity: Severity, date: Stamp, now: Stamp) -> Option<Finding> {
        self.rotation().runs.get(&self.secret.id).filter(|run| run.phase == Phase::Grace && now < run.grace_ends())?;
        let schedule = self.rotation().schedule(self.secret)?;
        let target = match &schedule.target {
            rotation::Target::Kind(kind) => format!("--type {}", kind.word()),
            other => shell_word(&other.to_string()),
        };
        let interval_ms = (date.as_ms().saturating_sub(self.version.in_use_since().as_ms()) / 1000).max(1) * 1000;
        let [min, max] = [schedule.grace_ms_min, schedule.grace_ms_max].map(|ms| single_unit(ms.min(interval_ms)));
        let fix = format!("holdfast rotate schedule update {target} -e {} --grace-min {min} --grace-max {max}", self.environment);
        let detail = format!(
            "it was due for rotation {} ago, but its previous value is still in its grace period",
            time_between(date, now)
        );
        Some(Finding { alert: Some(AlertKind::Rotation), ..self.finding(Kind::Overdue, severity, detail, Fix::new(fix)) })
    }

    fn overdue(&self, severity: Severity, date: Stamp, now: Stamp) -> Finding {
        let rotation = self.rotation();
        let detail = format!("it was due for rotation {} ago", time_between(date, now));
        let external = rotation.schedule(self.secret).and_then(|schedule| schedule.outside.as_ref());
        match external
            .and_then(|external| rotation.connections.get(&external.connection))
            .filter(|connection| connection.is_paused)
        {
            Some(paused) => {
                let fix = format!("holdfast connection check {} -e {}", paused.name, self.environment);
                self.finding(Kind::Overdue, severity, format!("{detail}, and its connection is paused"), Fix::new(fix))
            }
            None => {
                self.with_rotation(self.finding(Kind::Overdue, severity, detail, self.replace_command("")), Action::RotateOverdue)
            }
        }
    }

    /// Adds the task that rotates the secret, if a cycle could start one now.
    pub(super) fn with_rotation(&self, finding: Finding, action: Action) -> Finding {
        let rotation = self.rotation();
        let id = &self.secret.id;
        let can_start = self.may_replace(Trigger::Pdca) && !rotation.runs.contains_key(id) && !rotation.queued.contains_key(id);
        Finding { task: can_start.then(|| (action, self.target())), ..finding }
    }

    /// Whether an external store has it too. Reads from there are not in the audit log.
    pub(super) fn is_synced(&self) -> bool {
        let stores = self.state.areas().stores.of(self.environment);
        self.is_pulled() || stores.stores.keys().any(|store| stores.push_route(store, self.secret).is_some())
    }

    fn is_pulled(&self) -> bool {
        self.state.areas().stores.of(self.environment).pulled(&self.secret.path).is_some()
    }

    fn may_replace(&self, trigger: Trigger) -> bool {
        self.state.may_replace(trigger, self.environment, self.secret)
    }

    pub(super) fn rotation(&self) -> &EnvironmentRotations {
        self.state.rotation().environment(self.environment)
    }

    fn target(&self) -> Target {
        let environment = self.environment.clone();
        let path = self.secret.path.clone();
        Target::Secret { environment, path, secret: self.secret.id, version: self.version.number }
    }
}
