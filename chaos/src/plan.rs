//! A plan is a TOML file that sets a run's duration, workload and faults. The built-in plans are in `plans/`.

use std::{path::Path, time::Duration};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{cluster::capabilities::Requirement, error::RunError, fault_kind::FaultKind};

/// The name and the text of each built-in plan.
pub(crate) const BUILT_IN: &[(&str, &str)] = &[
    ("smoke", include_str!("../plans/smoke.toml")),
    ("everything", include_str!("../plans/everything.toml")),
    ("power", include_str!("../plans/power.toml")),
    ("network", include_str!("../plans/network.toml")),
    ("retries", include_str!("../plans/retries.toml")),
    ("disk", include_str!("../plans/disk.toml")),
    ("regions", include_str!("../plans/regions.toml")),
    ("staging", include_str!("../plans/staging.toml")),
];

/// With more, `ProxyCalls` would remember less than ten minutes.
const PROXY_CALLERS_MAX: u32 = 16;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Plan {
    /// A one-line description.
    pub(crate) about: String,
    /// How long faults are injected, unless `--for` is given.
    #[serde(rename = "for")]
    pub(crate) duration: PlanDuration,
    /// Nodes at the start.
    #[serde(default = "default_nodes")]
    pub(crate) nodes: u64,
    /// Standby members at the start, besides `nodes`.
    #[serde(default)]
    pub(crate) standbys: u64,
    /// How many faults may be active at once.
    #[serde(rename = "hands", default = "default_concurrency")]
    pub(crate) concurrency: usize,
    /// The average pause after each fault, in which the cluster can recover.
    pub(crate) rest: PlanDuration,
    /// The minimum number of answered requests in a run of the plan's duration. A run with fewer proves nothing, and fails.
    /// `minimum_work` scales this number and derives the other minimums from it.
    pub(crate) operations_min: u64,
    pub(crate) workload: WorkloadPlan,
    pub(crate) fault: Vec<FaultPlan>,
    /// Settings of the nodes, such as `replication.snapshot_entries=2000`.
    #[serde(default)]
    pub(crate) settings: Vec<String>,
}

/// The client load during a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WorkloadPlan {
    /// The number of clients. Each sends one request at a time.
    pub(crate) clients: u32,
    /// Secrets in use at a time.
    pub(crate) keys: u32,
    /// How long a set of secrets is used before the next one, which keeps each secret's history short enough to check.
    pub(crate) keys_for: PlanDuration,
    /// The maximum number of requests per second, over all clients.
    pub(crate) rate: u32,
    /// The timeout of each request.
    pub(crate) timeout: PlanDuration,
    /// The largest value, in bytes.
    pub(crate) value_bytes_max: usize,
    /// Also use break-glass, pipelines, a sync to a store and checkpoints.
    #[serde(default)]
    pub(crate) areas: bool,
    /// The number of callers of a credential proxy. Each makes up to ten calls per second.
    #[serde(default)]
    pub(crate) proxy_callers: u32,
}

/// One kind of fault of a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FaultPlan {
    pub(crate) kind: FaultKind,
    /// How long the fault stays active each time.
    #[serde(rename = "lasts")]
    pub(crate) duration: PlanDuration,
    /// The run fails unless the fault was injected at least this many times.
    #[serde(default = "default_times_min")]
    pub(crate) times_min: u32,
}

fn default_nodes() -> u64 {
    3
}

fn default_concurrency() -> usize {
    1
}

fn default_times_min() -> u32 {
    1
}

impl Plan {
    /// Loads the built-in plan of this name, or else the file.
    pub(crate) fn find(name: &str) -> Result<Plan, RunError> {
        if let Some((_, text)) = BUILT_IN.iter().find(|(known, _)| *known == name) {
            return Plan::parse(name, text);
        }
        let path = Path::new(name);
        if !path.exists() {
            let known: Vec<&str> = BUILT_IN.iter().map(|(name, _)| *name).collect();
            let reason = format!("neither a file nor one of {}", known.join(", "));
            return Err(RunError::invalid(format!("plan {name}"), reason));
        }
        Plan::parse(name, &std::fs::read_to_string(path).map_err(RunError::io("read", path))?)
    }

    /// Parses and validates a plan. `name` is used in errors.
    pub(crate) fn parse(name: &str, text: &str) -> Result<Plan, RunError> {
        let invalid = |reason: String| RunError::invalid(format!("plan {name}"), reason);
        let plan: Plan = toml::from_str(text).map_err(|error| invalid(error.to_string().trim().to_owned()))?;
        let workload = &plan.workload;
        if plan.nodes == 0 || plan.nodes > 9 || plan.concurrency == 0 || plan.concurrency > 4 {
            return Err(invalid("use 1 to 9 nodes, and 1 to 4 concurrent faults (`hands`)".into()));
        }
        if workload.clients == 0 || workload.keys == 0 || workload.rate == 0 || workload.clients > 256 {
            return Err(invalid("use 1 to 256 clients, at least one key, and a rate of at least 1".into()));
        }
        if workload.proxy_callers > PROXY_CALLERS_MAX {
            return Err(invalid(format!("use at most {PROXY_CALLERS_MAX} `proxy_callers`")));
        }
        if plan.fault.is_empty() {
            return Err(invalid("name at least one fault".into()));
        }
        let has = |predicate: fn(FaultKind) -> bool| plan.fault.iter().any(|fault| predicate(fault.kind));
        if plan.standbys > 9 || (has(FaultKind::needs_standbys) && (plan.standbys == 0 || plan.concurrency > 1)) {
            return Err(invalid("use at most 9 standbys; region faults need at least one standby, and `hands = 1`".into()));
        }
        // The checks of `areas` and of the proxy allow no lost record, and promotions are not tested on the virtual network.
        if has(|kind| kind == FaultKind::RegionLoss)
            && (workload.areas || workload.proxy_callers > 0 || has(|kind| kind.requirements().contains(&Requirement::Network)))
        {
            return Err(invalid("region-loss cannot be combined with `areas`, `proxy_callers` or network faults".into()));
        }
        Ok(plan)
    }
}

/// A duration with a unit: `250ms`, `90s`, `5m` or `1h`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PlanDuration(pub(crate) Duration);

impl std::str::FromStr for PlanDuration {
    type Err = String;

    fn from_str(text: &str) -> Result<PlanDuration, String> {
        let invalid = || format!("{text:?} is not a duration: use a whole number and ms, s, m or h, such as 90s");
        let digits = text.find(|character: char| !character.is_ascii_digit()).ok_or_else(invalid)?;
        let (count, unit) = text.split_at(digits);
        let count: u64 = count.parse().map_err(|_| invalid())?;
        let unit_ms = match unit {
            "ms" => 1,
            "s" => 1_000,
            "m" => 60_000,
            "h" => 3_600_000,
            _ => return Err(invalid()),
        };
        count.checked_mul(unit_ms).map(|ms| PlanDuration(Duration::from_millis(ms))).ok_or_else(invalid)
    }
}

impl std::fmt::Display for PlanDuration {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let ms = self.0.as_millis();
        match ms {
            0 => write!(formatter, "0s"),
            ms if ms % 3_600_000 == 0 => write!(formatter, "{}h", ms / 3_600_000),
            ms if ms % 60_000 == 0 => write!(formatter, "{}m", ms / 60_000),
            ms if ms % 1_000 == 0 => write!(formatter, "{}s", ms / 1_000),
            ms => write!(formatter, "{ms}ms"),
        }
    }
}

impl Serialize for PlanDuration {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for PlanDuration {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<PlanDuration, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_built_in_plan_is_valid() {
        for (name, text) in BUILT_IN {
            let plan = Plan::parse(name, text).unwrap();
            assert!(!plan.about.is_empty());
        }
    }

    #[test]
    fn the_everything_and_regions_plans_cover_every_fault() {
        for kind in FaultKind::ALL {
            let plan = Plan::find(if kind.needs_standbys() { "regions" } else { "everything" }).unwrap();
            assert!(plan.fault.iter().any(|fault| fault.kind == *kind), "{kind:?} is missing");
        }
    }

    #[test]
    fn an_invalid_plan_is_rejected_with_the_reason() {
        let (_, smoke) = BUILT_IN[0];
        let error = |text: &str| Plan::parse("p", text).unwrap_err().to_string();
        assert!(error(&smoke.replace("about", "abuot")).contains("abuot"));
        assert!(error(&smoke.replace("kind = \"kill\"", "kind = \"tickle\"")).contains("tickle"));
        assert!(error(&smoke.replace("clients = ", "clients = 99")).contains("256 clients"));
        assert!(error(&smoke.replace("proxy_callers = 2", "proxy_callers = 17")).contains("at most 16"));
        assert!(Plan::find("no-such-plan").unwrap_err().to_string().contains("everything"));
    }

    #[test]
    fn a_duration_is_parsed_and_displayed_with_its_unit() {
        for text in ["250ms", "90s", "5m", "1h"] {
            assert_eq!(text.parse::<PlanDuration>().unwrap().to_string(), text);
        }
        for bad in ["", "5", "s", "5 s", "-5s", "99999999999999999999s"] {
            assert!(bad.parse::<PlanDuration>().is_err(), "{bad}");
        }
    }
}
