//! What becomes of everything, counted; and what is not taken, told as soon as that is known.

use std::{
    cell::{Cell, RefCell},
    io::Write,
};

use indicatif::ProgressBar;
use serde_json::json;

use crate::{
    exit::Failure,
    output::{Output, mask::harmless, table},
};

/// What becomes of one secret, policy, role or user; before anything is written, what would.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It was not there.
    New,
    /// It was there, and has changed in Vault.
    Newer,
    /// It is there already.
    There,
    /// It is not taken, or not all of it, and why.
    Left(String),
}

#[derive(Default)]
struct Tally {
    what: String,
    new: u64,
    newer: u64,
    there: u64,
    left: u64,
}

impl Tally {
    fn all(&self) -> u64 {
        self.new + self.newer + self.there + self.left
    }
}

/// The counts of one look over everything, or of one import.
pub(super) struct Ledger<'a> {
    out: &'a Output,
    bar: ProgressBar,
    tallies: RefCell<Vec<Tally>>,
    differences: Cell<u64>,
}

impl<'a> Ledger<'a> {
    pub(super) fn new(out: &'a Output, bar: ProgressBar) -> Ledger<'a> {
        Ledger { out, bar, tallies: RefCell::default(), differences: Cell::default() }
    }

    /// What follows is about this.
    pub(super) fn begin(&self, what: String) {
        self.tallies.borrow_mut().push(Tally { what, ..Tally::default() });
    }

    /// So many more are to come.
    pub(super) fn expect(&self, count: usize) {
        self.bar.inc_length(count as u64);
    }

    pub(super) fn note(&self, name: &str, fate: Fate) -> Result<(), Failure> {
        self.bar.inc(1);
        let mut tallies = self.tallies.borrow_mut();
        let Some(tally) = tallies.last_mut() else { return Ok(()) };
        match fate {
            Fate::New => tally.new += 1,
            Fate::Newer => tally.newer += 1,
            Fate::There => tally.there += 1,
            Fate::Left(why) => {
                tally.left += 1;
                // Secrets have their mount before their path.
                let between = if tally.what.ends_with('/') { "" } else { ": " };
                let named = format!("{}{between}{name}", tally.what);
                drop(tallies);
                self.report(&named, &why)?;
            }
        }
        Ok(())
    }

    /// Tells of something that is not taken and is in no tally.
    pub(super) fn lacks(&self, what: &str, why: &str) -> Result<(), Failure> {
        self.differences.set(self.differences.get() + 1);
        self.report(what, why)
    }

    /// How many things [`Ledger::lacks`] has reported.
    pub(super) fn differences(&self) -> u64 {
        self.differences.get()
    }

    fn report(&self, what: &str, why: &str) -> Result<(), Failure> {
        let line = format!("not taken: {}: {}", harmless(what), harmless(why));
        self.bar.suspend(|| self.out.show_item(&json!({ "not_taken": what, "why": why }), &line))
    }

    /// How many there are.
    pub(super) fn all(&self) -> u64 {
        self.tallies.borrow().iter().map(Tally::all).sum()
    }

    /// How many are written.
    pub(super) fn written(&self) -> u64 {
        self.tallies.borrow().iter().map(|tally| tally.new + tally.newer).sum()
    }

    /// How many are not taken.
    pub(super) fn left(&self) -> u64 {
        self.tallies.borrow().iter().map(|tally| tally.left).sum()
    }

    /// Shows the counts; `step` names them for programs.
    pub(super) fn show(&self, step: &str) -> Result<(), Failure> {
        self.bar.finish_and_clear();
        let tallies = self.tallies.borrow();
        let document = |Tally { what, new, newer, there, left }: &Tally| json!({ "what": what, "new": new, "newer": newer, "there": there, "not_taken": left });
        let documents: Vec<_> = tallies.iter().map(document).collect();
        self.out.show(&json!({ step: documents }), |out: &mut dyn Write| {
            let row = |tally: &Tally| {
                let counts = [tally.new, tally.newer, tally.there, tally.left].map(|count| count.to_string());
                std::iter::once(tally.what.clone()).chain(counts).collect::<Vec<_>>()
            };
            table::rows(out, &["KIND", "NEW", "NEWER", "EXISTING", "NOT IMPORTED"], tallies.iter().map(row))
        })
    }
}
