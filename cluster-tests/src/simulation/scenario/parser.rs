//! Parses the scenario language.
//!
//! `cluster-tests/scenarios/*.txt` script a sequence of events with the expected results. `ops/test.sh stress` runs each under
//! three seeds.
//!
//! ```text
//! # A deposed leader's last batch must not take effect.
//! cluster 3
//! leader 1
//! put ana db/password expecting none      → v1
//! cut 1 | 2 3
//! put-at 1 ana db/password expecting v1   → unanswered
//! leader 2
//! put-at 2 ben db/password expecting v1   → v2
//! heal
//! settle
//! same-state 1 2 3
//! ```

use chaos_history::{Call, Expect, Outcome};
use node_domain::migration::LEVEL_MIN;

/// A parsed scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// The initial number of nodes.
    pub nodes: u64,
    /// The commands, each with its line number.
    pub lines: Vec<(usize, Line)>,
}

/// One command of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// A client sends a request, without retries.
    Request {
        /// The client's name.
        client: String,
        /// The request. The value of a put is generated when the scenario runs.
        call: Call,
        /// The path of the secret.
        key: String,
        /// The node that receives the request. The default is the leader.
        node: Option<u64>,
        /// The outcome that the request must have.
        expected: ExpectedOutcome,
    },
    /// Repeats the last request at this node, with the same request id.
    Repeat(u64, ExpectedOutcome),
    /// Partitions the two groups of nodes from each other.
    Cut(Vec<u64>, Vec<u64>),
    /// Blocks traffic from the first group to the second.
    CutOneWay(Vec<u64>, Vec<u64>),
    /// Sets the maximum network latency, in milliseconds.
    SlowNetwork(u64),
    /// Sets the maximum extra latency of a node's disk, in milliseconds.
    SlowDisk(u64, u64),
    /// Heals all network and disk faults.
    Heal,
    /// Kills these nodes.
    Kill(Vec<u64>),
    /// Cuts the power to these nodes at the same instant.
    PowerCut(Vec<u64>),
    /// Shuts these nodes down gracefully.
    Stop(Vec<u64>),
    /// Starts those of these nodes that are down, and waits until all of them are up.
    Start(Vec<u64>),
    /// Corrupts a node's log, checks that the node refuses to start, and restores the log.
    CorruptAndStart(u64),
    /// Restarts a node with a build that supports this feature level, and waits until it is up.
    Build(u64, u32),
    /// Checks that a node refuses to run with a build of this feature level, which is below the cluster's. The node then gets
    /// the latest build.
    TooOld(u64, u32),
    /// Waits until all running nodes use this feature level.
    FeatureLevel(u32),
    /// Sets the offset of a node's clock, in milliseconds.
    Clock(u64, i64),
    /// Waits until this node is the leader, and transfers leadership to it if necessary.
    Leader(u64),
    /// Replaces this node with a new one.
    Replace(u64),
    /// Triggers a snapshot on this node.
    Snapshot(u64),
    /// Seals the environment.
    Seal,
    /// Unseals the environment.
    Unseal,
    /// Waits for this many milliseconds.
    Wait(u64),
    /// Waits until all running nodes are ready, and at the same revision.
    Settle,
    /// Checks that these nodes have the same revision, chain hash and state digest.
    SameState(Vec<u64>),
}

impl Line {
    /// The nodes that the command refers to.
    pub(super) fn nodes(&self) -> Vec<u64> {
        match self {
            Line::Request { node, .. } => node.iter().copied().collect(),
            Line::Cut(left, right) | Line::CutOneWay(left, right) => [&left[..], right].concat(),
            Line::Kill(nodes) | Line::PowerCut(nodes) | Line::Stop(nodes) | Line::Start(nodes) | Line::SameState(nodes) => {
                nodes.clone()
            }
            Line::Repeat(node, _)
            | Line::SlowDisk(node, _)
            | Line::CorruptAndStart(node)
            | Line::Build(node, _)
            | Line::TooOld(node, _)
            | Line::Clock(node, _)
            | Line::Leader(node)
            | Line::Replace(node)
            | Line::Snapshot(node) => vec![*node],
            Line::SlowNetwork(_)
            | Line::Heal
            | Line::FeatureLevel(_)
            | Line::Seal
            | Line::Unseal
            | Line::Wait(_)
            | Line::Settle => Vec::new(),
        }
    }
}

/// The outcome that a scenario expects of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectedOutcome {
    /// This version was written, read or soft-deleted.
    Version(u64),
    /// The request was refused because of the secret's state, such as a version mismatch.
    Refused,
    /// The request failed for another reason, and definitely had no effect.
    NotDone,
    /// The outcome is indeterminate.
    Unknown,
    /// Either `NotDone` or `Unknown`.
    Unanswered,
}

impl ExpectedOutcome {
    /// Whether `outcome` meets this expectation.
    #[must_use]
    pub fn matches(self, outcome: &Outcome) -> bool {
        match (self, outcome) {
            (
                ExpectedOutcome::Version(expected),
                Outcome::Written { version } | Outcome::Found { version, .. } | Outcome::Deleted { version },
            ) => expected == *version,
            (ExpectedOutcome::Refused, Outcome::Refused { .. })
            | (ExpectedOutcome::NotDone | ExpectedOutcome::Unanswered, Outcome::NotDone)
            | (ExpectedOutcome::Unknown | ExpectedOutcome::Unanswered, Outcome::Unknown) => true,
            _ => false,
        }
    }
}

impl Scenario {
    /// Parses the text of a scenario.
    ///
    /// # Errors
    /// When a line is invalid. The message gives its number and the reason.
    pub fn parse(text: &str) -> Result<Scenario, String> {
        let lines = text.lines().enumerate().map(|(index, line)| (index + 1, line.split('#').next().unwrap_or_default().trim()));
        let mut lines = lines.filter(|(_, line)| !line.is_empty());
        let (number, first) = lines.next().ok_or("the scenario is empty: begin with `cluster 3`")?;
        let nodes =
            first.strip_prefix("cluster ").and_then(|count| count.trim().parse().ok()).filter(|count| (1..=9).contains(count));
        let nodes = nodes.ok_or_else(|| format!("line {number}: {first:?} should be `cluster N`, with 1 to 9 nodes"))?;
        let lines = lines
            .map(|(number, line)| parse(line).map(|line| (number, line)).map_err(|reason| format!("line {number}: {reason}")));
        Ok(Scenario { nodes, lines: lines.collect::<Result<_, _>>()? })
    }
}

fn parse(line: &str) -> Result<Line, String> {
    let (command, expected) = line.split_once('→').map_or((line, None), |(command, expected)| (command, Some(expected.trim())));
    let words: Vec<&str> = command.split_whitespace().collect();
    let (verb, rest) = words.split_first().ok_or("the command is missing")?;
    if let Some((verb, has_node)) = request_verb(verb) {
        return parse_request(verb, has_node, rest, expected);
    }
    if let ("again", [node]) = (*verb, rest) {
        return Ok(Line::Repeat(number(node)?, parse_expected(expected)?));
    }
    if expected.is_some() {
        return Err(format!("{verb:?} does not take an expected outcome"));
    }
    match (*verb, rest) {
        ("cut", groups) => node_groups(groups, "|").map(|(left, right)| Line::Cut(left, right)),
        ("cut-one-way", groups) => node_groups(groups, ">").map(|(from, to)| Line::CutOneWay(from, to)),
        ("slow-network", [ms]) => Ok(Line::SlowNetwork(number(ms)?)),
        ("slow-disk", [node, ms]) => Ok(Line::SlowDisk(number(node)?, number(ms)?)),
        ("heal", []) => Ok(Line::Heal),
        ("kill", nodes) => Ok(Line::Kill(numbers(nodes)?)),
        ("power-cut", nodes) => Ok(Line::PowerCut(numbers(nodes)?)),
        ("stop", nodes) => Ok(Line::Stop(numbers(nodes)?)),
        ("start", nodes) => Ok(Line::Start(numbers(nodes)?)),
        ("rot-and-start", [node]) => Ok(Line::CorruptAndStart(number(node)?)),
        ("build", [node, level]) => Ok(Line::Build(number(node)?, feature_level(level)?)),
        ("too-old", [node, level]) => Ok(Line::TooOld(number(node)?, feature_level(level)?)),
        ("level", [level]) => Ok(Line::FeatureLevel(feature_level(level)?)),
        ("clock", [node, ms]) => Ok(Line::Clock(number(node)?, ms.parse().map_err(|_| format!("{ms:?} is not a whole number"))?)),
        ("leader", [node]) => Ok(Line::Leader(number(node)?)),
        ("replace", [node]) => Ok(Line::Replace(number(node)?)),
        ("snapshot", [node]) => Ok(Line::Snapshot(number(node)?)),
        ("seal", []) => Ok(Line::Seal),
        ("unseal", []) => Ok(Line::Unseal),
        ("wait", [ms]) => Ok(Line::Wait(number(ms)?)),
        ("settle", []) => Ok(Line::Settle),
        ("same-state", nodes) => Ok(Line::SameState(numbers(nodes)?)),
        _ => Err(format!("{command:?} is an unknown command, or has the wrong arguments")),
    }
}

/// Recognizes `put`, `get` and `delete`. Also returns whether the verb has the suffix `-at`, which takes a node.
fn request_verb(verb: &str) -> Option<(&str, bool)> {
    let (verb, has_node) = verb.strip_suffix("-at").map_or((verb, false), |verb| (verb, true));
    ["put", "get", "delete"].contains(&verb).then_some((verb, has_node))
}

fn parse_request(verb: &str, has_node: bool, words: &[&str], expected: Option<&str>) -> Result<Line, String> {
    let (node, words) = match words.split_first() {
        Some((node, words)) if has_node => (Some(number(node)?), words),
        _ if has_node => return Err(format!("{verb}-at needs a node")),
        _ => (None, words),
    };
    let (client, key, expect) = match words {
        [client, key] => (client, key, Expect::Anything),
        [client, key, "expecting", "none"] => (client, key, Expect::Absent),
        [client, key, "expecting", found] => (client, key, Expect::Version(version(found)?)),
        _ => return Err(format!("expected {verb} WHO PATH")),
    };
    let call = match verb {
        "put" => Call::Put { value: String::new(), expect },
        _ if expect != Expect::Anything => return Err(format!("{verb} does not take `expecting`")),
        "get" => Call::Get,
        _ => Call::Delete,
    };
    Ok(Line::Request { client: (*client).to_owned(), call, key: (*key).to_owned(), node, expected: parse_expected(expected)? })
}

fn parse_expected(expected: Option<&str>) -> Result<ExpectedOutcome, String> {
    match expected.ok_or("add the expected outcome after an arrow: → v1, refused, not-done, unknown or unanswered")? {
        "refused" => Ok(ExpectedOutcome::Refused),
        "not-done" => Ok(ExpectedOutcome::NotDone),
        "unknown" => Ok(ExpectedOutcome::Unknown),
        "unanswered" => Ok(ExpectedOutcome::Unanswered),
        found => version(found).map(ExpectedOutcome::Version),
    }
}

fn version(word: &str) -> Result<u64, String> {
    word.strip_prefix('v').and_then(|version| version.parse().ok()).ok_or_else(|| format!("{word:?} is not a version such as v1"))
}

fn number(word: &str) -> Result<u64, String> {
    word.parse().map_err(|_| format!("{word:?} is not a whole number"))
}

fn feature_level(word: &str) -> Result<u32, String> {
    let level = word.parse().ok().filter(|level| *level >= LEVEL_MIN);
    level.ok_or_else(|| format!("{word:?} is not a feature level: levels start at {LEVEL_MIN}"))
}

fn numbers(words: &[&str]) -> Result<Vec<u64>, String> {
    if words.is_empty() { Err("name at least one node".to_owned()) } else { words.iter().map(|word| number(word)).collect() }
}

/// Parses two groups of node ids with `separator` between them.
fn node_groups(words: &[&str], separator: &str) -> Result<(Vec<u64>, Vec<u64>), String> {
    let index =
        words.iter().position(|word| *word == separator).ok_or_else(|| format!("put {separator} between two groups of nodes"))?;
    Ok((numbers(&words[..index])?, numbers(&words[index + 1..])?))
}
