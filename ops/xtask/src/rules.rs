//! The rules of `cargo xtask verify`, one per file. Each is a function from the workspace to findings, with a test that it can fail.

mod cargo;
mod crate_deps;
mod features;
mod layout;
mod levels;
mod manual;
mod messages;
mod module_cycles;
mod monitoring;
mod rejections;
mod restricted_apis;
mod secrecy;
mod size;
mod unfinished;

use crate::{finding::Finding, workspace::Workspace};

/// A check with a name for `--only`.
pub(crate) struct Rule {
    pub(crate) name: &'static str,
    pub(crate) purpose: &'static str,
    pub(crate) check: fn(&Workspace) -> Vec<Finding>,
}

/// All rules in the order in which they run, with the fast ones first.
pub(crate) const ALL: &[Rule] = &[
    Rule { name: "layout", purpose: "the repository root contains only the listed entries", check: layout::check },
    Rule { name: "crate-deps", purpose: "crates have only the allowed dependencies", check: crate_deps::check },
    Rule {
        name: "features",
        purpose: "tests enable no extra features, which would recompile dependencies",
        check: features::check,
    },
    Rule { name: "module-cycles", purpose: "the modules of a crate have no dependency cycle", check: module_cycles::check },
    Rule { name: "size", purpose: "files ≤ 500 lines, functions ≤ 80 lines, without tests", check: size::check },
    Rule { name: "levels", purpose: "only the migration and `stored/` name an older feature level", check: levels::check },
    Rule {
        name: "rejections",
        purpose: "code matches a rejection by its kind or reason, not by its variant",
        check: rejections::check,
    },
    Rule { name: "secrecy", purpose: "types that hold secrets are not printable", check: secrecy::check },
    Rule { name: "messages", purpose: "no search in the text of our own errors, alerts or hints", check: messages::check },
    Rule {
        name: "restricted-apis",
        purpose: "sled, bincode, tonic, clock, entropy and disk are used only in the allowed files",
        check: restricted_apis::check,
    },
    Rule {
        name: "unfinished",
        purpose: "no markers of unfinished work, no test that is ignored or never run",
        check: unfinished::check,
    },
    Rule { name: "manual", purpose: "generated pages are up to date; referenced pages and tests exist", check: manual::check },
    Rule {
        name: "monitoring",
        purpose: "dashboards and alert rules refer to metrics and sections that exist",
        check: monitoring::check,
    },
    Rule { name: "fmt", purpose: "cargo fmt --check", check: cargo::fmt },
    Rule { name: "clippy", purpose: "cargo clippy, every warning an error", check: cargo::clippy },
    Rule { name: "doc", purpose: "cargo doc, every warning an error", check: cargo::doc },
];
