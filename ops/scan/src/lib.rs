//! Finds leaked secrets in files, archives, standard input and Git history.
//!
//! A [`Scanner`] lists the paths and contents of a [`Source`], and reads each in overlapping chunks. One pass over a chunk finds
//! the literals of all rules, and a rule's expression runs only where its literal is, or in the files that it names.
//! Encoded text is decoded and searched in the same way.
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
mod documents;
mod error;
mod files;
mod git;
mod glob;
mod history;
mod hook;
mod inputs;
mod layout;
mod lfs;
mod limits;
mod literals;
mod matcher;
mod names;
mod origin;
mod outline;
mod private_key;
mod project;
mod randomness;
mod report;
mod rules;
mod sarif;
mod scanner;
mod settings_file;
mod stored;
mod text;
mod utf16;
mod validation;
mod workers;
mod zip_member;

pub use baseline::{BASELINE_FILE, Baseline};
pub use cases::{expand_template, test_rules};
pub use detector::{Detector, Hit};
pub use error::Error;
pub use hook::{install_hook, pre_commit_source};
pub use report::{Confidence, Finding, Report, Skipped, Summary};
pub use rules::RuleSet;
pub use sarif::sarif;
pub use scanner::{Scanner, Source};
