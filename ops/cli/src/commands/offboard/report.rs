//! The output of `holdfast offboard`: what was done, and what is left.

use std::io::{self, Write};

use proto_client::v1;
use serde_json::{Value, json};

use super::{checklist::Checklist, reads::Reads, verdict};
use crate::{
    commands::exposure,
    exit::Failure,
    output::{coverage, display_names, table, time},
    settings::Session,
};

const NOT_COVERED: &str = "not covered: certificates from release 0.5.0 or earlier, exported keys, and changes to policies, issuers, alert sinks and audit streams";
/// The most logins without a known owner that the note names.
const UNOWNED_NAMED_MAX: usize = 10;

pub(super) struct Report {
    /// The inventory after the steps were applied.
    pub(super) inventory: v1::OffboardingInventory,
    pub(super) verdict: v1::OffboardingVerdict,
    pub(super) reads: Reads,
    pub(super) checklist: Checklist,
    pub(super) steps: Vec<Step>,
    /// Other names under which the person may have received values.
    pub(super) other_readers: Vec<String>,
}

/// What a step does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Apply(v1::OffboardingAction),
    Rotate,
    SignOff,
}

impl Action {
    fn as_str(self) -> &'static str {
        match self {
            Action::Apply(action) => action.as_str(),
            Action::Rotate => "rotate",
            Action::SignOff => "sign-off",
        }
    }
}

/// One action on one item or secret.
pub(super) struct Step {
    action: Action,
    pub(super) item: String,
    pub(super) error: Option<String>,
}

impl Step {
    pub(super) fn done(action: Action, item: &str) -> Step {
        Step { action, item: item.to_owned(), error: None }
    }

    pub(super) fn failed(action: Action, item: &str, why: impl Into<String>) -> Step {
        Step { action, item: item.to_owned(), error: Some(why.into()) }
    }

    pub(super) fn from_result<T>(action: Action, item: &str, result: Result<T, Failure>) -> Step {
        Step { action, item: item.to_owned(), error: result.err().map(|failure| failure.why().to_owned()) }
    }

    fn row(&self) -> [String; 3] {
        let result = match &self.error {
            Some(why) => format!("failed: {why}"),
            None if self.action == Action::Rotate => "requested; see `holdfast rotate status`".to_owned(),
            None => "done".to_owned(),
        };
        [self.action.as_str().to_owned(), self.item.clone(), result]
    }
}

impl Report {
    pub(super) fn show(&self, session: &Session) -> Result<(), Failure> {
        let out = &session.out;
        let v1::OffboardingInventory { name, omitted, unknown_owner, .. } = &self.inventory;
        let quoted = proto_text::shell_word(name);
        out.show(&self.to_json(), |out| self.write_tables(out))?;
        if *omitted > 0 {
            out.warn(&format!("items that are not listed, because you may not manage them or the list is full: {omitted}"));
        }
        if !unknown_owner.is_empty() {
            out.warn(&format!("the owner of these is unknown, so {name} may have set them up: {}", unknown_owner.join(", ")));
        }
        for reader in &self.other_readers {
            out.warn(&format!(
                "reads as {reader} are not included. If {name} could see them, run `holdfast offboard {reader} --rotate`"
            ));
        }
        if let Some(why) = self.reads.error.as_ref().or(self.checklist.error.as_ref()) {
            out.warn(&format!("cannot list what {name} has read: {why}"));
        }
        exposure::warn_of_gaps(session, &self.checklist.list);
        if !self.reads.used.is_empty() {
            out.note(&format!("a use through a proxy did not show {name} the value, so it needs no rotation"));
        }
        if self.inventory.items.iter().any(|item| !item.actions.is_empty()) {
            out.note("to act on the items, add --revoke, --pause, --transfer-to or --sign-off; --only and --exclude select some of them");
        }
        if self.checklist.open_entries().next().is_some() && !self.steps.iter().any(|step| step.action == Action::Rotate) {
            out.note(&format!(
                "`holdfast offboard {quoted} --rotate` rotates what they know, and --sign-off accepts it. Without a grace period:"
            ));
            out.note(&format!("  holdfast offboard {quoted} --rotate --emergency"));
        }
        verdict::lines(name, &self.verdict).iter().for_each(|line| out.note(line));
        if let Some(note) = self.unowned_note() {
            out.note(&note);
        }
        if let count @ 1.. = self.unconfirmed_revocations() {
            out.note(&format!(
                "replaced or deleted values that Holdfast did not see revoked: {count}. Revoke them where they were issued"
            ));
        }
        out.note(&format!("{NOT_COVERED}; `holdfast audit query --actor {quoted}` shows these"));
        Ok(())
    }

    fn unowned_note(&self) -> Option<String> {
        let logins = &self.inventory.unowned_logins;
        let mut names: Vec<String> = logins.iter().take(UNOWNED_NAMED_MAX).cloned().collect();
        names.extend((logins.len() > UNOWNED_NAMED_MAX).then(|| format!("{} more", logins.len() - UNOWNED_NAMED_MAX)));
        (!names.is_empty()).then(|| {
            format!(
                "these logins have no known owner, and stay enabled: {}. If one belongs to {}, offboard it too",
                names.join(", "),
                self.inventory.name
            )
        })
    }

    fn unconfirmed_revocations(&self) -> usize {
        self.checklist.list.exposures.iter().filter(|entry| exposure::may_still_work(entry)).count()
    }

    fn write_tables(&self, out: &mut dyn Write) -> io::Result<()> {
        if !self.steps.is_empty() {
            table::rows(out, &["ACTION", "ITEM", "RESULT"], self.steps.iter().map(Step::row))?;
            writeln!(out)?;
        }
        let item = |item: &v1::OffboardingItem| {
            let state = match item.active {
                true => "active",
                false if item.actions.iter().any(|action| action == v1::OffboardingAction::Transfer.as_str()) => "paused",
                false => "disabled",
            };
            [item.id.clone(), state.to_owned(), item.actions.join(","), item.detail.clone()]
        };
        if self.inventory.items.is_empty() {
            writeln!(out, "no login, credential or object is listed for {}", self.inventory.name)?;
        } else {
            table::rows(out, &["ITEM", "STATE", "ACTIONS", "DETAIL"], self.inventory.items.iter().map(item))?;
        }
        if !self.checklist.list.exposures.is_empty() {
            writeln!(out)?;
            exposure::write_table(out, &self.checklist.list.exposures)?;
        }
        self.write_secrets(out, &["SECRET", "VERSION", "READ AS", "LAST READ"], &self.reads.secrets)?;
        self.write_secrets(out, &["SECRET", "VERSION", "USED AS", "LAST USED"], &self.reads.used)
    }

    fn write_secrets(&self, out: &mut dyn Write, titles: &[&str], secrets: &[(String, v1::SeenSecret)]) -> io::Result<()> {
        if secrets.is_empty() {
            return Ok(());
        }
        let read = |(principal, secret): &(String, v1::SeenSecret)| {
            let location = format!("{}:{}", secret.environment, secret.path);
            let version = format!("v{}", secret.version);
            [location, version, display_names::lookup(&self.reads.names, principal), time::local(secret.last_at_ms)]
        };
        writeln!(out)?;
        table::rows(out, titles, secrets.iter().map(read))
    }

    fn to_json(&self) -> Value {
        let item = |item: &v1::OffboardingItem| json!({ "id": item.id, "kind": item.kind, "active": item.active, "detail": item.detail, "actions": item.actions });
        let read = |(principal, secret): &(String, v1::SeenSecret)| {
            json!({
                "principal": principal,
                "environment": secret.environment,
                "path": secret.path,
                "version": secret.version,
                "last": time::utc(secret.last_at_ms),
            })
        };
        let step = |step: &Step| json!({ "action": step.action.as_str(), "item": step.item, "error": step.error });
        let mut document = json!({
            "name": self.inventory.name,
            "principals": self.inventory.principals,
            "steps": self.steps.iter().map(step).collect::<Vec<_>>(),
            "items": self.inventory.items.iter().map(item).collect::<Vec<_>>(),
            "omitted": self.inventory.omitted,
            "unknown_owner": self.inventory.unknown_owner,
            "unowned_logins": self.inventory.unowned_logins,
            "reads": self.reads.secrets.iter().map(read).collect::<Vec<_>>(),
            "reads_counted_from": time::utc(self.reads.counted_from_ms),
            "reads_coverage": coverage::to_json(self.reads.coverage.as_ref()),
            "exposures": self.checklist.list.exposures.iter().map(exposure::to_json).collect::<Vec<_>>(),
            "complete": self.verdict.complete,
            "open": verdict::open_to_json(&self.verdict),
            "gaps": self.verdict.gaps,
            "credential_kinds": self.verdict.credential_kinds,
            "access_ended": time::utc(self.verdict.access_ended_at_ms),
            "not_seen_revoked": self.unconfirmed_revocations(),
            "reads_error": self.reads.error,
            "other_readers": self.other_readers,
        });
        if !self.reads.used.is_empty() {
            document["uses"] = self.reads.used.iter().map(read).collect();
        }
        display_names::with_name(document, &self.inventory.display_name)
    }
}
