//! What the command line asks of a run.

use std::{path::PathBuf, time::Duration};

use crate::{nemesis::Hooks, plan::Plan};

/// Where clients work unless the command line says otherwise.
pub(crate) const ENVIRONMENT: &str = "development";

/// What the command line asks for.
#[derive(Clone, Debug)]
pub(crate) struct RunOptions {
    pub(crate) plan: Plan,
    pub(crate) name: String,
    pub(crate) seed: u64,
    pub(crate) lasts: Duration,
    pub(crate) out: PathBuf,
    /// Leave the nodes' disks and logs where they are.
    pub(crate) keep: bool,
    /// A fault that can not strike here fails the run.
    pub(crate) strict: bool,
    /// The server to run, and how the command line named it.
    pub(crate) binary: PathBuf,
    pub(crate) named_binary: Option<PathBuf>,
    pub(crate) environment: String,
    /// Somebody else's cluster, by its settings.
    pub(crate) attach: Option<PathBuf>,
    pub(crate) hooks: Hooks,
}

#[cfg(test)]
impl RunOptions {
    /// Nothing but a plan, by seed 7.
    pub(crate) fn of_plan(name: &str, plan: Plan) -> RunOptions {
        RunOptions {
            lasts: plan.lasts.0,
            plan,
            name: name.to_owned(),
            seed: 7,
            out: PathBuf::new(),
            keep: false,
            strict: false,
            binary: PathBuf::new(),
            named_binary: None,
            environment: ENVIRONMENT.to_owned(),
            attach: None,
            hooks: Hooks::default(),
        }
    }
}
