//! The kinds of simulator steps and their weights.

use super::rng;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Request,
    RepeatRequest,
    Wait,
    Kill,
    CutPower,
    CutPowerDuringWrite,
    CutPowerToAll,
    Stop,
    Start,
    Isolate,
    CutOneWay,
    SlowNetwork,
    Heal,
    ClockSkew,
    TransferLeadership,
    Snapshot,
    RotateKey,
    SealEnvironment,
    Replace,
    ChangeBuild,
    ElectionFault,
    SlowDisk,
    FailSyncs,
    FullDisk,
    BitRot,
    MisdirectedWrite,
}

/// Each kind with its name and relative weight. Counts and `--without` use the names, so they must not change. The kinds that
/// cannot be excluded come first.
const KINDS: [(Step, &str, u64); 26] = [
    (Step::Request, "ask", 700),
    (Step::Wait, "wait", 90),
    (Step::Start, "start", 70),
    (Step::Heal, "heal", 25),
    (Step::RepeatRequest, "ask again", 30),
    (Step::Kill, "kill", 6),
    (Step::CutPower, "power cut", 5),
    (Step::CutPowerDuringWrite, "power cut within a write", 6),
    (Step::CutPowerToAll, "power cut of all", 2),
    (Step::Stop, "stop", 4),
    (Step::Isolate, "isolate", 5),
    (Step::CutOneWay, "cut one way", 5),
    (Step::SlowNetwork, "slow network", 4),
    (Step::ClockSkew, "clock off", 4),
    (Step::TransferLeadership, "hand-over", 12),
    (Step::Snapshot, "snapshot", 5),
    (Step::RotateKey, "key rotation", 2),
    (Step::SealEnvironment, "sealed environment", 1),
    (Step::Replace, "replacement", 4),
    (Step::ChangeBuild, "other build", 8),
    // Never chosen at random: a leader change triggers it.
    (Step::ElectionFault, "blow at an election", 0),
    (Step::SlowDisk, "slow disk", 4),
    (Step::FailSyncs, "failing disk", 2),
    (Step::FullDisk, "full disk", 2),
    (Step::BitRot, "bit rot", 4),
    (Step::MisdirectedWrite, "misdirected write", 3),
];

/// The index in `KINDS` of the first kind that `--without` can exclude.
const FIRST_OPTIONAL: usize = 4;

impl Step {
    pub(super) fn name(self) -> &'static str {
        KINDS.iter().find(|(step, ..)| *step == self).map_or("", |(_, name, _)| name)
    }

    pub(super) fn random() -> Step {
        let total = KINDS.iter().map(|(_, _, weight)| weight).sum();
        let mut remaining = rng::in_range(1..=total);
        for (step, _, weight) in KINDS {
            if remaining <= weight {
                return step;
            }
            remaining -= weight;
        }
        Step::Wait
    }
}

/// The kinds of steps that `--without` excludes. An excluded step is still chosen but does nothing, so that the rest of the run
/// changes as little as possible.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExcludedSteps(u32);

impl ExcludedSteps {
    /// The names of all kinds that can be excluded.
    pub fn names() -> impl Iterator<Item = String> {
        KINDS[FIRST_OPTIONAL..].iter().map(|(_, name, _)| name.replace(' ', "-"))
    }

    /// Returns this set with the named kind added, or `None` if that kind is unknown or cannot be excluded.
    #[must_use]
    pub fn with(self, name: &str) -> Option<ExcludedSteps> {
        let index = ExcludedSteps::names().position(|known| known == name)?;
        Some(ExcludedSteps(self.0 | 1 << (FIRST_OPTIONAL + index)))
    }

    pub(super) fn contains(self, step: Step) -> bool {
        KINDS.iter().position(|(kind, ..)| *kind == step).is_some_and(|index| self.0 & 1 << index != 0)
    }
}

impl std::fmt::Display for ExcludedSteps {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let kinds = KINDS.iter().filter(|(step, ..)| self.contains(*step));
        formatter.write_str(&kinds.map(|(_, name, _)| name.replace(' ', "-")).collect::<Vec<_>>().join(","))
    }
}
