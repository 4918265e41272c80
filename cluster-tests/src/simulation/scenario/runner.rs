//! Runs a scenario, line by line.

use super::parser::{Line, Scenario};
use crate::simulation::disk::CorruptionKind;
use crate::simulation::final_checks::CHECKER_CLIENT_ID;
use crate::simulation::operators::OperatorAction;
use crate::simulation::simulator::{CORRUPT_LOG_REFUSED, Simulator};
use crate::simulation::upgrades::TOO_OLD_REFUSED;
use chaos_history::{Call, Operation};
use std::time::Duration;
use tokio::time::Instant;

/// How long a command may wait for its condition.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Runs a scenario on a cluster that has formed, and returns the number of lines run. The first unmet expectation is a violation
/// and stops the scenario.
pub(in crate::simulation) async fn run(sim: &mut Simulator, scenario: &Scenario) -> Result<u64, String> {
    let mut runner = Runner { sim, client_names: Vec::new(), last_operation: None, values: 0 };
    let mut lines_run = 0;
    for (number, line) in &scenario.lines {
        runner.sim.log(format!("line {number}: {line:?}"));
        let known = runner.sim.cluster.ids();
        let outcome = match line.nodes().into_iter().find(|id| !known.contains(id)) {
            Some(id) => Err(format!("there is no node {id}")),
            None => runner.run_line(line).await?,
        };
        runner.sim.observe().await;
        lines_run += 1;
        if let Err(reason) = outcome {
            runner.sim.violations.push(format!("line {number}: {reason}"));
        }
        if !runner.sim.violations().is_empty() {
            break;
        }
    }
    Ok(lines_run)
}

struct Runner<'a> {
    sim: &'a mut Simulator,
    client_names: Vec<String>,
    last_operation: Option<Operation>,
    values: u64,
}

impl Runner<'_> {
    /// Runs one command. The outer error is a failure of the simulator, and the inner one is an unmet expectation.
    async fn run_line(&mut self, line: &Line) -> Result<Result<(), String>, String> {
        let sim = &mut *self.sim;
        match line {
            Line::Request { client, call, key, node, expected } => {
                let node = node.or_else(|| leader(sim)).unwrap_or(1);
                let operation = self.send_request(client, call.clone(), key, node).await;
                let actual = format!("{operation} {}", operation.message);
                let is_expected = expected.matches(&operation.outcome);
                self.last_operation = Some(operation);
                return Ok(if is_expected { Ok(()) } else { Err(format!("expected {expected:?}, got {}", actual.trim_end())) });
            }
            Line::Repeat(node, expected) => {
                let first = self.last_operation.clone().ok_or("`again` must follow a request")?;
                let outcome = sim.clients.repeat(*node, &first).await;
                return Ok(if expected.matches(&outcome) {
                    Ok(())
                } else {
                    Err(format!("expected {expected:?}, got {outcome:?}"))
                });
            }
            Line::Cut(left, right) => {
                for (from, to) in pairs(left, right).chain(pairs(right, left)) {
                    sim.cluster.network.cut(from, to);
                }
            }
            Line::CutOneWay(from, to) => pairs(from, to).for_each(|(from, to)| sim.cluster.network.cut(from, to)),
            Line::SlowNetwork(ms) => sim.cluster.network.set_max_delay(*ms),
            Line::SlowDisk(node, ms) => sim.cluster.slow_disk(*node, *ms),
            Line::Heal => {
                sim.cluster.network.heal();
                sim.cluster.ids().into_iter().for_each(|id| sim.cluster.heal_disk(id));
            }
            Line::Kill(nodes) => nodes.iter().for_each(|id| sim.cluster.kill(*id)),
            Line::PowerCut(nodes) => nodes.iter().for_each(|id| sim.cluster.cut_power(*id)),
            Line::Stop(nodes) => {
                for id in nodes {
                    if !sim.cluster.stop(*id).await {
                        return Ok(Err(format!("node {id} did not stop")));
                    }
                }
            }
            Line::Start(nodes) => {
                nodes.iter().try_for_each(|id| sim.start(*id))?;
                return Ok(self.wait_until("the nodes are up", |sim| are_up(sim, nodes)).await);
            }
            Line::CorruptAndStart(node) => {
                if !sim.cluster.corrupt_log(*node, CorruptionKind::BitFlip)? {
                    return Ok(Err(format!("node {node} is up, or its log has nothing to corrupt")));
                }
                return self.expect_start_refused(*node, CORRUPT_LOG_REFUSED).await;
            }
            Line::Build(node, level) => {
                sim.change_build(*node, *level).await;
                sim.start(*node)?;
                return Ok(self.wait_until("the node is up", |sim| are_up(sim, &[*node])).await);
            }
            Line::TooOld(node, level) => {
                sim.change_build(*node, *level).await;
                return self.expect_start_refused(*node, TOO_OLD_REFUSED).await;
            }
            Line::FeatureLevel(level) => {
                let all = |sim: &Simulator| sim.cluster.up().iter().all(|(_, node)| node.level() == *level);
                return Ok(self.wait_until("all nodes use that feature level", all).await);
            }
            Line::Clock(node, ms) => sim.cluster.set_clock_offset(*node, *ms),
            Line::Leader(node) => return Ok(self.make_leader(*node).await),
            Line::Replace(node) => {
                sim.replace(*node)?;
                return Ok(self.wait_for_replacement().await);
            }
            Line::Snapshot(node) => return Ok(perform(sim, *node, OperatorAction::Snapshot).await),
            Line::Seal => return Ok(perform(sim, leader(sim).unwrap_or(1), OperatorAction::Seal).await),
            Line::Unseal => return Ok(perform(sim, leader(sim).unwrap_or(1), OperatorAction::Unseal).await),
            Line::Wait(ms) => tokio::time::sleep(Duration::from_millis(*ms)).await,
            Line::Settle => return Ok(self.wait_until("all nodes are ready, and at the same revision", have_settled).await),
            Line::SameState(nodes) => return Ok(check_same_state(sim, nodes)),
        }
        Ok(Ok(()))
    }

    async fn send_request(&mut self, client_name: &str, call: Call, key: &str, node: u64) -> Operation {
        let known = self.client_names.iter().position(|known| known == client_name);
        let index = known.unwrap_or_else(|| {
            self.client_names.push(client_name.to_owned());
            self.client_names.len() - 1
        });
        let call = match call {
            Call::Put { expect, .. } => {
                self.values += 1;
                Call::Put { value: format!("s{}", self.values), expect }
            }
            call => call,
        };
        let client = CHECKER_CLIENT_ID + 1 + u32::try_from(index).unwrap_or(0);
        self.sim.clients.execute(client, key.to_owned(), call, node, 1).await
    }

    /// Waits for a leader, and transfers leadership until `node` has it.
    async fn make_leader(&mut self, node: u64) -> Result<(), String> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        while leader(self.sim) != Some(node) {
            if let Some(current) = leader(self.sim) {
                self.sim.clients.perform(current, OperatorAction::TransferLeadership(node)).await;
            }
            self.tick(deadline, "the node is the leader").await?;
        }
        Ok(())
    }

    async fn wait_for_replacement(&mut self) -> Result<(), String> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        while self.sim.replacement.is_some() {
            self.sim.resume_replacement();
            self.tick(deadline, "the node is replaced").await?;
        }
        Ok(())
    }

    /// Starts a node that must refuse to run, and waits for the count `count_name` to record the refusal.
    async fn expect_start_refused(&mut self, node: u64, count_name: &'static str) -> Result<Result<(), String>, String> {
        let count = move |sim: &Simulator| sim.counts.get(count_name).copied().unwrap_or(0);
        let before = count(self.sim);
        self.sim.start(node)?;
        Ok(self.wait_until(&format!("the count \"{count_name}\" increases"), |sim| count(sim) > before).await)
    }

    async fn wait_until(&mut self, what: &str, condition: impl Fn(&Simulator) -> bool) -> Result<(), String> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        while !condition(self.sim) {
            self.tick(deadline, what).await?;
        }
        Ok(())
    }

    /// Advances time by one poll interval and checks the invariants. Fails after the deadline or a violation.
    async fn tick(&mut self, deadline: Instant, what: &str) -> Result<(), String> {
        if Instant::now() > deadline {
            return Err(format!("timed out after {WAIT_TIMEOUT:?} waiting until {what}"));
        }
        if !self.sim.violations().is_empty() {
            return Err(format!("another violation occurred while waiting until {what}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        self.sim.observe().await;
        Ok(())
    }
}

fn are_up(sim: &Simulator, nodes: &[u64]) -> bool {
    let up = sim.cluster.up();
    nodes.iter().all(|id| up.iter().any(|(up, _)| up == id))
}

async fn perform(sim: &Simulator, node: u64, action: OperatorAction) -> Result<(), String> {
    if sim.clients.perform(node, action).await { Ok(()) } else { Err(format!("node {node} did not perform {action:?}")) }
}

/// Among the nodes that consider themselves leader, the one with the highest term.
fn leader(sim: &Simulator) -> Option<u64> {
    let up = sim.cluster.up();
    let leader_term = |node: &node::boot::Node| match *node.replica().watch_role().borrow() {
        raft::Role::Leader { term } => Some(term),
        _ => None,
    };
    up.iter().filter_map(|(id, node)| leader_term(node).map(|term| (term, *id))).max().map(|(_, id)| id)
}

fn pairs<'a>(left: &'a [u64], right: &'a [u64]) -> impl Iterator<Item = (u64, u64)> + 'a {
    left.iter().flat_map(|from| right.iter().map(|to| (*from, *to)))
}

/// A node that was cut off may catch up before it notices that it can serve again. Until then it is not ready, and refuses requests.
fn have_settled(sim: &Simulator) -> bool {
    let up = sim.cluster.up();
    let revisions: Vec<u64> = up.iter().map(|(_, node)| node.applied_state().0).collect();
    up.iter().all(|(_, node)| node.is_ready()) && revisions.windows(2).all(|pair| pair[0] == pair[1])
}

fn check_same_state(sim: &Simulator, nodes: &[u64]) -> Result<(), String> {
    let up = sim.cluster.up();
    let states: Vec<_> = up.iter().filter(|(id, _)| nodes.contains(id)).map(|(_, node)| node.applied_state()).collect();
    let same = states.len() == nodes.len() && states.windows(2).all(|pair| pair[0] == pair[1]);
    if same { Ok(()) } else { Err(format!("the states differ or a node is down: {states:?}")) }
}
