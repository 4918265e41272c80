//! Finds leaked secrets in files, archives, standard input and Git history.
//!
//! A [`Scanner`] reads a [`Source`] in overlapping chunks. One pass over a chunk finds the literals of all rules, and a rule's
//! expression runs only where its literal is. Encoded text is decoded and searched in the same way.
//!
//! # This crate never
//! opens a network connection, puts a value or source text into a [`Report`], or skips input without listing it.

mod assignment;
mod baseline;
mod cases;
mod checksum;
mod content;
mod context;
mod credential;
mod decode;
mod detector;
mod error;
mod files;
mod git;
mod glob;
mod history;
mod hook;
mod layout;
mod limits;
mod literals;
mod matcher;
mod names;
mod origin;
mod private_key;
mod randomness;
mod report;
mod rules;
mod sarif;
mod scanner;
mod text;
mod utf16;
mod validation;
mod workers;

pub use baseline::{BASELINE_FILE, Baseline};
pub use cases::{expand_template, test_rules};
pub use detector::{Detector, Hit};
pub use error::Error;
pub use git::repository_root;
pub use hook::install_hook;
pub use report::{Confidence, Finding, Report, Skipped, Summary};
pub use rules::RuleSet;
pub use sarif::sarif;
pub use scanner::{Scanner, Source};
