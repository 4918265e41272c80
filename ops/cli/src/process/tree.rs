//! The descendants of a program.

use std::sync::Once;

use rustix::process::{Pid, Signal, kill_process};

use crate::{
    output,
    platform::{self, ProcessInfo},
};

/// A process. Its start time tells it from a later one with the same id.
#[derive(PartialEq, Eq)]
pub(super) struct Process {
    id: u32,
    started: String,
}

impl Process {
    pub(super) fn is_running(&self) -> bool {
        processes(Some(self.id)).iter().any(|found| found.started == self.started && !found.is_zombie)
    }

    pub(super) fn signal(&self, signal: Signal) {
        if let Some(pid) = self.id.try_into().ok().and_then(Pid::from_raw).filter(|_| self.is_running()) {
            // It may have exited meanwhile.
            let _ = kill_process(pid, signal);
        }
    }
}

pub(super) fn descendants(root: Pid) -> Vec<Process> {
    let mut others = processes(None);
    let mut parents = vec![root.as_raw_nonzero().get().unsigned_abs()];
    let mut found = Vec::new();
    while let Some(parent) = parents.pop() {
        for ProcessInfo { id, started, .. } in others.extract_if(.., |other| other.parent == parent) {
            parents.push(id);
            found.push(Process { id, started });
        }
    }
    found
}

/// Whether Ctrl-C at a terminal reaches this process, and with it the programs that it started.
pub(super) fn is_in_foreground() -> bool {
    processes(Some(std::process::id())).iter().any(|own| own.is_foreground)
}

/// Lists processes. A failure is only a warning, because the program itself must still be signalled.
fn processes(only: Option<u32>) -> Vec<ProcessInfo> {
    static WARNING: Once = Once::new();
    platform::processes(only).unwrap_or_else(|error| {
        WARNING.call_once(|| {
            output::to_stderr(&format!("warning: cannot list processes ({error}), so the program's children may keep running"))
        });
        Vec::new()
    })
}
