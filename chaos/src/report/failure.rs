//! The short explanation of a run that did not pass: the first violation with the faults before it, or why the run is inconclusive.

use chaos_history::{CheckResult, Finding, Status};

use super::Report;
use crate::{nemesis::FaultEvent, verdict::Verdict};

/// The number of faults that are shown before a violation.
const FAULTS_SHOWN: usize = 5;

/// Returns `None` if the run passed. The text ends with a line break.
pub(super) fn explain(report: &Report) -> Option<String> {
    let lines = match report.verdict() {
        Verdict::Passed => return None,
        Verdict::Failed => first_violation(&report.results, &report.fault_events)?,
        Verdict::Inconclusive => why_inconclusive(report.harness_failure.as_deref(), &report.results),
    };
    Some(lines.join("\n") + "\n")
}

fn first_violation(results: &[CheckResult], faults: &[FaultEvent]) -> Option<Vec<String>> {
    let violated: Vec<&CheckResult> = results.iter().filter(|result| result.status == Status::Violated).collect();
    let findings = violated.iter().flat_map(|result| result.findings.iter().map(move |finding| (*result, finding)));
    let (result, finding) = findings.min_by_key(|(_, finding)| finding.at_ms)?;
    let mut lines = vec![format!("VIOLATED: {}", result.invariant)];
    lines.extend(describe_finding(finding));
    if result.findings_total > 1 {
        lines.push(format!("  This is the first of {} violations of this invariant.", result.findings_total));
    }
    lines.extend(faults_before(faults, finding.at_ms.unwrap_or(u64::MAX)));
    let others = violated.iter().filter(|other| other.invariant != result.invariant);
    for other in others {
        lines.push(format!("Also violated: {}", other.invariant));
        lines.extend(other.findings.first().map(headline));
    }
    Some(lines)
}

fn headline(finding: &Finding) -> String {
    let time = finding.at_ms.map(|at_ms| format!("At {:.1} s: ", at_ms as f64 / 1e3)).unwrap_or_default();
    format!("  {time}{}", finding.description)
}

fn describe_finding(finding: &Finding) -> Vec<String> {
    let mut lines = vec![headline(finding)];
    if !finding.operations.is_empty() {
        lines.push("  The operations involved, as [sent … completed] client: request → response (request id):".to_owned());
        lines.extend(finding.operations.iter().map(|operation| format!("    {operation}")));
    }
    lines
}

fn faults_before(faults: &[FaultEvent], at_ms: u64) -> Vec<String> {
    let earlier: Vec<&FaultEvent> = faults.iter().filter(|fault| fault.began_ms <= at_ms).collect();
    if earlier.is_empty() {
        return vec!["No fault had been injected yet.".to_owned()];
    }
    let shown = earlier[earlier.len().saturating_sub(FAULTS_SHOWN)..].iter().map(|fault| {
        let active = if fault.ended_ms >= at_ms { " [active at the violation]" } else { "" };
        format!("{fault}{active}")
    });
    std::iter::once("The last faults before it:".to_owned()).chain(shown).collect()
}

fn why_inconclusive(harness_failure: Option<&str>, results: &[CheckResult]) -> Vec<String> {
    if let Some(failure) = harness_failure {
        let mut lines = vec![format!("The run was stopped, because {failure}")];
        for result in results.iter().filter(|result| result.status == Status::Violated) {
            lines.push(format!("That may be why this was violated: {}", result.invariant));
            lines.extend(result.findings.first().map(headline));
        }
        return lines;
    }
    let undecided = results.iter().filter(|result| !result.holds()).map(ToString::to_string);
    let advice = "No violation was found, but the run did too little to pass. Repeat it on a less busy machine, or for longer.";
    undecided.chain([advice.to_owned()]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault_kind::FaultKind;

    fn violated(invariant: &str, at_ms: u64) -> CheckResult {
        let mut result = CheckResult::new(invariant, 9, "cases").with_violations([format!("{invariant} went wrong")]);
        result.findings[0].at_ms = Some(at_ms);
        result
    }

    fn kill(second: u64) -> FaultEvent {
        let target = format!("node {second}");
        let began_ms = second * 1_000;
        FaultEvent {
            kind: FaultKind::Kill,
            target,
            began_ms,
            ended_ms: began_ms + 500,
            injected: true,
            evidence: "killed".into(),
        }
    }

    #[test]
    fn the_earliest_violation_is_shown_with_the_faults_that_led_to_it() {
        let faults: Vec<FaultEvent> = (1..10).map(kill).collect();
        let results = [CheckResult::new("fine", 1, "cases"), violated("later", 9_000), violated("first", 7_200)];
        let lines = first_violation(&results, &faults).unwrap();
        assert_eq!(lines[..3], ["VIOLATED: first", "  At 7.2 s: first went wrong", "The last faults before it:"]);
        assert!(
            lines[3].contains("kill (node 3)") && lines[7].ends_with("kill (node 7): killed [active at the violation]"),
            "{lines:?}"
        );
        assert_eq!(lines[8..], ["Also violated: later", "  At 9.0 s: later went wrong"]);
    }
}
