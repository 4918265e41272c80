//! The flags of `holdfast policy review` that start, decide, finish and show a recorded review.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use proto_client::v1;
use serde_json::json;

use super::{export, render};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    risk::{self, Risk},
    settings::Session,
};

/// The flags that list unused permissions. They conflict with all of these.
const OF_PROPOSALS: [&str; 5] = ["name", "principal", "within", "last", "apply"];
const STEPS: [&str; 4] = ["start", "finish", "list", "show"];

#[derive(Args)]
#[command(group = ArgGroup::new("step").args(STEPS).conflicts_with_all(OF_PROPOSALS))]
#[command(group = ArgGroup::new("decision").args(["keep", "remove"]).multiple(true).conflicts_with_all(OF_PROPOSALS).conflicts_with("step"))]
pub(super) struct Recorded {
    /// Start a recorded review of all people and machines.
    #[arg(long)]
    start: bool,
    /// Show the people and machines of the newest review, or of the one with this id.
    #[arg(long, value_name = "ID", num_args = 0..=1, default_missing_value = "0")]
    show: Option<u64>,
    /// Show only those who still need a decision.
    #[arg(long)]
    pending: bool,
    /// Write what is shown to this .csv or .json file, replacing it.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Keep the access of these people and machines; group:NAME keeps the pending members whom you may review.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    keep: Vec<String>,
    /// Disable these people, delete these machines, and revoke their tokens.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    remove: Vec<String>,
    /// Why they are kept or removed.
    #[arg(long)]
    reason: Option<String>,
    /// Finish the review. Everyone must be kept, or have lost their access.
    #[arg(long)]
    finish: bool,
    /// List the recorded reviews.
    #[arg(long)]
    list: bool,
}

impl Recorded {
    pub(super) fn is_requested(&self) -> bool {
        self.start || self.finish || self.list || self.show.is_some() || !self.keep.is_empty() || !self.remove.is_empty()
    }

    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self.show {
            Some(id) => self.show(session, id).await,
            None if self.start => start(session).await,
            None if self.finish => finish(session).await,
            None if self.list => list(session).await,
            None => self.decide(session).await,
        }
    }

    async fn show(self, session: &Session, id: u64) -> Result<(), Failure> {
        let file = self.out.map(export::ExportFile::new).transpose()?;
        let client = session.client().await?;
        let action = || "read the access review".to_owned();
        let state = if self.pending { "pending" } else { "" }.to_owned();
        let mut request = v1::ListReviewEntriesRequest { id, cursor: String::new(), limit: 0, state };
        let mut entries = Vec::new();
        let tracked_since_ms = loop {
            let page = client.reviews().list_entries(request.clone()).await.context(action)?;
            entries.extend(page.entries);
            request.id = page.id;
            request.cursor = page.next_cursor;
            if request.cursor.is_empty() {
                break page.tracking_started_at_ms;
            }
        };
        let reviews = client.reviews().list(v1::ListReviewsRequest {}).await.context(action)?.reviews;
        let review = reviews.into_iter().find(|review| review.id == request.id);
        let review =
            review.ok_or_else(|| Failure::new(Exit::NotFound, "cannot read the access review", "it is no longer kept"))?;
        let shown = render::Shown { review, entries, tracked_since_ms };
        match file {
            Some(file) => file.write(session, &shown),
            None => session.out.show(&shown.to_json(), |out| shown.write(out)),
        }
    }

    async fn decide(self, session: &Session) -> Result<(), Failure> {
        if !self.remove.is_empty() {
            risk::confirm(
                session,
                &Risk::Disruption(format!("This ends the access of {}. A machine is deleted.", self.remove.join(", "))),
            )?;
        }
        let request =
            v1::DecideReviewRequest { id: 0, keep: self.keep, remove: self.remove, reason: self.reason.unwrap_or_default() };
        let decided = session.client().await?.reviews().decide(request).await.context(|| "record the decisions".to_owned())?;
        let entries: Vec<_> = decided.entries.iter().map(render::entry_to_json).collect();
        let left_pending: Vec<_> = decided.left_pending.iter().map(render::entry_to_json).collect();
        let document = json!({ "entries": entries, "left_pending": left_pending, "index": decided.index });
        let rows = [decided.entries.as_slice(), decided.left_pending.as_slice()].concat();
        session.out.show(&document, |out| render::write_entries(out, &rows))?;
        if !decided.left_pending.is_empty() {
            session.out.note(&format!("members who are still pending: {}. Their notes say why", decided.left_pending.len()));
        }
        Ok(())
    }
}

async fn start(session: &Session) -> Result<(), Failure> {
    let started = session.client().await?.reviews().start(v1::StartReviewRequest {}).await;
    let review = started.context(|| "start an access review".to_owned())?;
    let message = format!("started {}\nnext: holdfast policy review --show", render::summary(&review));
    session.out.done(&render::review_to_json(&review), &message)
}

async fn finish(session: &Session) -> Result<(), Failure> {
    let finished = session.client().await?.reviews().finish(v1::FinishReviewRequest { id: 0 }).await;
    let review = finished.context(|| "finish the access review".to_owned())?;
    session.out.done(&render::review_to_json(&review), &format!("finished {}", render::summary(&review)))
}

async fn list(session: &Session) -> Result<(), Failure> {
    let listed = session.client().await?.reviews().list(v1::ListReviewsRequest {}).await;
    let reviews = listed.context(|| "list the access reviews".to_owned())?.reviews;
    let documents: Vec<_> = reviews.iter().map(render::review_to_json).collect();
    session.out.show(&json!({ "reviews": documents }), |out| render::write_reviews(out, &reviews))
}
