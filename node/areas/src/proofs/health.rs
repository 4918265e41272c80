//! The health indicator `checkpoints`. It only warns: nothing here keeps a node from serving.

use super::checkpoints::Checkpoints;
use super::witnesses::last_cosigned;
use node_domain::State;
use node_domain::areas::proofs::ROUND_TIMEOUT_MS;
use node_domain::ids::Stamp;
use node_services::health::Indicator;
use node_services::health::indicators::{pass, warn};

const NAME: &str = "checkpoints";

/// `None` in a cluster that does not use checkpoints.
pub(super) fn indicator(checkpoints: &Checkpoints, state: &State, now: Stamp) -> Option<Indicator> {
    let proofs = &state.areas().proofs;
    let config = &checkpoints.context.checkpoints;
    if proofs.round().is_none() && config.every_ms == 0 {
        return None;
    }
    let mut problems: Vec<String> = checkpoints.problems.lock().iter().map(|(task, why)| format!("{task}: {why}")).collect();
    if proofs.round().is_some_and(|round| round.signatures.windows(2).any(|pair| pair[0].root != pair[1].root)) {
        problems.push("nodes signed different root hashes: run `holdfast audit verify --all-nodes`".to_owned());
    }
    let is_overdue = |since: Stamp, allowed_ms: u64| since.plus_ms(allowed_ms.saturating_add(ROUND_TIMEOUT_MS)) < now;
    if proofs.open_round().is_some_and(|open| open.epoch == state.epoch() && is_overdue(open.at, 0)) {
        problems.push("a majority has not signed the requested checkpoint".to_owned());
    }
    if config.every_ms > 0 && proofs.latest().is_some_and(|latest| is_overdue(latest.at, config.every_ms)) {
        problems.push("the scheduled checkpoint is overdue".to_owned());
    }
    for witness in checkpoints.context.witnesses.iter() {
        let name = &witness.name;
        if let Some((_, refusal)) = proofs.witness(name).and_then(|status| status.refusal) {
            problems.push(format!("witness {name} {refusal}"));
        } else if last_cosigned(state, witness).is_none_or(|cosigned| is_overdue(cosigned.at, config.every_ms)) {
            problems.push(format!("witness {name} has cosigned no recent checkpoint"));
        }
    }
    Some(if problems.is_empty() {
        pass(NAME, "no checkpoint is overdue, and none has failed".to_owned())
    } else {
        warn(NAME, "checkpoints of the journal need attention".to_owned()).with_details(problems.join("; "))
    })
}
