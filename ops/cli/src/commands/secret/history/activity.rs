//! Who changed which secrets: the changes in some folders, or those of one secret.

use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    commands::secret::browse::page_size,
    exit::{ErrorContext, Failure},
    output::{
        coverage::{self, Limit},
        display_names::{self, Names},
        table, time,
    },
    settings::Session,
};

/// One change, in its environment.
pub(super) struct Change {
    environment: String,
    pub(super) record: v1::SecretActivity,
}

/// The newest changes that some requests select.
#[derive(Default)]
pub(super) struct Activity {
    /// Newest first.
    pub(super) changes: Vec<Change>,
    pub(super) names: Names,
    /// Whether the limit has cut off older changes.
    is_truncated: bool,
    /// Changes before this time may be missing; 0 if none is.
    incomplete_before_ms: u64,
}

impl Activity {
    /// Fetches up to `limit` changes in all.
    pub(super) async fn fetch(client: &Client, requests: Vec<v1::ActivityRequest>, limit: usize) -> Result<Activity, Failure> {
        let mut activity = Activity::default();
        for request in requests {
            activity.add_pages(client, request, limit.saturating_add(1)).await?;
        }
        activity.changes.sort_by_key(|change| std::cmp::Reverse(change.record.index));
        // Folders may overlap, and a move between two of them is in both.
        activity.changes.dedup_by_key(|change| change.record.index);
        activity.is_truncated = activity.changes.len() > limit;
        activity.changes.truncate(limit);
        Ok(activity)
    }

    async fn add_pages(&mut self, client: &Client, mut request: v1::ActivityRequest, mut wanted: usize) -> Result<(), Failure> {
        let environment = request.environment.clone();
        let what = format!("read the history of {environment}:{}{}", request.prefix, request.path);
        while wanted > 0 {
            request.limit = page_size(Some(wanted));
            let page = client.secrets().activity(request.clone()).await.context(|| what.clone())?;
            wanted = wanted.saturating_sub(page.changes.len());
            self.changes.extend(page.changes.into_iter().map(|record| Change { environment: environment.clone(), record }));
            self.names.extend(page.display_names);
            self.incomplete_before_ms = self.incomplete_before_ms.max(page.incomplete_before_ms);
            if page.next_before_index == 0 {
                break;
            }
            request.before_index = page.next_before_index;
        }
        Ok(())
    }

    /// Prints the changes. A path outside `environment` is shown with its own.
    pub(super) fn show(&self, session: &Session, environment: &str, limit: Limit) -> Result<(), Failure> {
        let document = json!({
            "changes": self.to_json(),
            "truncated": self.is_truncated,
            "incomplete_before": time::utc(self.incomplete_before_ms),
        });
        let row = |change: &Change| {
            let record = &change.record;
            let path = if record.path.is_empty() { &record.moved_to } else { &record.path };
            [
                time::local(record.stamp_ms),
                display_names::lookup(&self.names, &record.actor),
                if change.environment == environment { path.clone() } else { format!("{}:{path}", change.environment) },
                describe(record),
            ]
        };
        session.out.show(&display_names::with_names(document, &self.names), |out| {
            table::rows(out, &["TIME", "BY", "PATH", "CHANGE"], self.changes.iter().map(row))
        })?;
        // A node's oldest records matter only if the list reaches back to them.
        let gap = if self.is_truncated { limit.gap(&session.out, true, "changes") } else { self.missing_changes() };
        coverage::require_complete(gap)
    }

    pub(super) fn warn_if_incomplete(&self, session: &Session) {
        self.missing_changes().iter().for_each(|gap| session.out.warn(gap));
    }

    fn missing_changes(&self) -> Option<String> {
        (self.incomplete_before_ms > 0).then(|| {
            format!(
                "changes before {} are missing, because the node does not hold older records; an auditor can search for them with \
                 `holdfast audit query`",
                time::local(self.incomplete_before_ms)
            )
        })
    }

    pub(super) fn to_json(&self) -> Vec<Value> {
        let document = |Change { environment, record }: &Change| {
            json!({
                "time": time::utc(record.stamp_ms),
                "actor": record.actor,
                "environment": environment,
                "path": Some(&record.path).filter(|path| !path.is_empty()),
                "change": record.change,
                "versions": record.versions,
                "moved_to": Some(&record.moved_to).filter(|path| !path.is_empty()),
                "operation": record.operation,
                "index": record.index,
            })
        };
        self.changes.iter().map(document).collect()
    }
}

/// Such as `ben deleted v2 at 2027-01-05 09:00:00`.
pub(super) fn sentence(names: &Names, record: &v1::SecretActivity) -> String {
    format!("{} {} at {}", display_names::lookup(names, &record.actor), describe(record), time::local(record.stamp_ms))
}

/// What the actor did, such as `deleted v1, v2`.
fn describe(record: &v1::SecretActivity) -> String {
    let verb = match record.change() {
        Some(v1::WatchChange::Put) => match record.operation.as_str() {
            "secret.rollback" => "rolled back, as",
            "secret.copy" => "copied it here, as",
            "promotion.apply" => "promoted it here, as",
            "rotation.finished" => "rotated it to",
            _ => "wrote",
        },
        Some(v1::WatchChange::Metadata) => "changed the metadata",
        Some(v1::WatchChange::Delete) => "deleted",
        Some(v1::WatchChange::Undelete) => "restored",
        Some(v1::WatchChange::Destroy) => "destroyed",
        Some(v1::WatchChange::Move) if record.path.is_empty() => "moved it here from a path that you may not list",
        Some(v1::WatchChange::Move) if record.moved_to.is_empty() => "moved it to a path that you may not list",
        Some(v1::WatchChange::Move) => return format!("moved it to {}", record.moved_to),
        _ => record.change.as_str(),
    };
    let versions: Vec<_> = record.versions.iter().map(|version| format!("v{version}")).collect();
    if versions.is_empty() { verb.to_owned() } else { format!("{verb} {}", versions.join(", ")) }
}
