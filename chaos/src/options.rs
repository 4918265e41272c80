//! The options of a run, from the command line.

use std::{path::PathBuf, time::Duration};

use crate::{nemesis::Hooks, plan::Plan};

pub(crate) const DEFAULT_ENVIRONMENT: &str = "development";

#[derive(Clone, Debug)]
pub(crate) struct RunOptions {
    pub(crate) plan: Plan,
    pub(crate) name: String,
    pub(crate) seed: u64,
    pub(crate) duration: Duration,
    pub(crate) out: PathBuf,
    /// Keep the nodes' disks and logs after the run.
    pub(crate) keep: bool,
    /// Fail the run if a fault of the plan is unsupported.
    pub(crate) strict: bool,
    /// The resolved path of the server, and the value of `--holdfastd`.
    pub(crate) binary: PathBuf,
    pub(crate) binary_argument: Option<PathBuf>,
    pub(crate) environment: String,
    /// The client configuration of an existing cluster to test.
    pub(crate) attach: Option<PathBuf>,
    pub(crate) hooks: Hooks,
}

#[cfg(test)]
impl RunOptions {
    /// The default options for a plan, with seed 7.
    pub(crate) fn of_plan(name: &str, plan: Plan) -> RunOptions {
        RunOptions {
            duration: plan.duration.0,
            plan,
            name: name.to_owned(),
            seed: 7,
            out: PathBuf::new(),
            keep: false,
            strict: false,
            binary: PathBuf::new(),
            binary_argument: None,
            environment: DEFAULT_ENVIRONMENT.to_owned(),
            attach: None,
            hooks: Hooks::default(),
        }
    }
}
