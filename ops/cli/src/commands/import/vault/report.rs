//! Counts import outcomes, and prints each skipped item as soon as it is known.

use std::{
    cell::{Cell, RefCell},
    io::Write,
};

use indicatif::ProgressBar;
use serde_json::json;

use crate::{
    exit::Failure,
    output::{Output, mask::sanitize, table},
};

/// The outcome for one secret, policy, role or user. In the preview pass, it is a prediction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// It did not exist in Holdfast.
    New,
    /// It existed, and is updated from Vault.
    Updated,
    /// Nothing needs to be written.
    Unchanged,
    /// It is not imported, or only in part, for this reason.
    Skipped(String),
}

#[derive(Default)]
struct Counts {
    name: String,
    new: u64,
    updated: u64,
    unchanged: u64,
    skipped: u64,
}

impl Counts {
    fn total(&self) -> u64 {
        self.new + self.updated + self.unchanged + self.skipped
    }
}

/// The progress and counts of one pass: the preview or the import.
pub(super) struct Report<'a> {
    out: &'a Output,
    bar: ProgressBar,
    sections: RefCell<Vec<Counts>>,
    omissions: Cell<u64>,
}

impl<'a> Report<'a> {
    pub(super) fn new(out: &'a Output, bar: ProgressBar) -> Report<'a> {
        Report { out, bar, sections: RefCell::default(), omissions: Cell::default() }
    }

    /// Starts a new section, under which the following outcomes are counted.
    pub(super) fn begin(&self, name: String) {
        self.sections.borrow_mut().push(Counts { name, ..Counts::default() });
    }

    /// Adds `count` items to the progress bar's total.
    pub(super) fn add_pending(&self, count: usize) {
        self.bar.inc_length(count as u64);
    }

    pub(super) fn record(&self, name: &str, outcome: Outcome) -> Result<(), Failure> {
        self.bar.inc(1);
        let mut sections = self.sections.borrow_mut();
        let Some(section) = sections.last_mut() else { return Ok(()) };
        match outcome {
            Outcome::New => section.new += 1,
            Outcome::Updated => section.updated += 1,
            Outcome::Unchanged => section.unchanged += 1,
            Outcome::Skipped(why) => {
                section.skipped += 1;
                // A KV section is named by its mount path, which prefixes the secret's path.
                let separator = if section.name.ends_with('/') { "" } else { ": " };
                let label = format!("{}{separator}{name}", section.name);
                drop(sections);
                self.print_skipped(&label, &why)?;
            }
        }
        Ok(())
    }

    /// Reports something that is not imported and is not counted in any section.
    pub(super) fn omit(&self, what: &str, why: &str) -> Result<(), Failure> {
        self.omissions.set(self.omissions.get() + 1);
        self.print_skipped(what, why)
    }

    /// The number of omissions reported with [`Self::omit`].
    pub(super) fn omissions(&self) -> u64 {
        self.omissions.get()
    }

    fn print_skipped(&self, what: &str, why: &str) -> Result<(), Failure> {
        let line = format!("not taken: {}: {}", sanitize(what), sanitize(why));
        self.bar.suspend(|| self.out.show_item(&json!({ "not_taken": what, "why": why }), &line))
    }

    /// The number of recorded items.
    pub(super) fn total(&self) -> u64 {
        self.sections.borrow().iter().map(Counts::total).sum()
    }

    /// The number of new and updated items.
    pub(super) fn written(&self) -> u64 {
        self.sections.borrow().iter().map(|section| section.new + section.updated).sum()
    }

    /// The number of items that were skipped, fully or in part.
    pub(super) fn skipped(&self) -> u64 {
        self.sections.borrow().iter().map(|section| section.skipped).sum()
    }

    /// Prints the counts. `step` is their key in JSON output.
    pub(super) fn show(&self, step: &str) -> Result<(), Failure> {
        self.bar.finish_and_clear();
        let sections = self.sections.borrow();
        let document = |Counts { name, new, updated, unchanged, skipped }: &Counts| json!({ "what": name, "new": new, "newer": updated, "there": unchanged, "not_taken": skipped });
        let documents: Vec<_> = sections.iter().map(document).collect();
        self.out.show(&json!({ step: documents }), |out: &mut dyn Write| {
            let row = |section: &Counts| {
                let counts = [section.new, section.updated, section.unchanged, section.skipped].map(|count| count.to_string());
                std::iter::once(section.name.clone()).chain(counts).collect::<Vec<_>>()
            };
            table::rows(out, &["KIND", "NEW", "NEWER", "EXISTING", "NOT IMPORTED"], sections.iter().map(row))
        })
    }
}
