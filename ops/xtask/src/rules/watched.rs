//! What operators watch: each metric in a dashboard or an alert rule is counted, each rule has a test and a section of the manual.

use super::manual::exists;
use crate::{finding::Finding, manual, workspace::Workspace};

const FOLDER: &str = "ops/deploy/monitoring/";
const TESTS: &str = "ops/deploy/monitoring/alerts.test.yml";
/// Pages are named from here.
const MANUAL: &str = "ops/docs/README.md";
/// What a histogram has behind its name.
const PARTS: [&str; 3] = ["_bucket", "_sum", "_count"];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let counted = manual::metric_names(workspace).unwrap_or_default();
    let tests = workspace.text_of(TESTS).unwrap_or_default();
    let mut findings = Vec::new();
    let watching = workspace.files.iter().filter(|path| path.starts_with(FOLDER) && !path.ends_with(".py"));
    for path in watching {
        let text = workspace.text_of(path).unwrap_or_default();
        for (index, line) in text.lines().enumerate() {
            let mut advice: Vec<String> = metrics_in(line)
                .filter(|name| !is_counted(name, &counted))
                .map(|name| format!("{name} is in no table of metrics: add it to its feature's metrics.rs or to prometheus.rs"))
                .collect();
            let section = line.split_once("manual: ").map(|(_, section)| section.trim());
            advice.extend(
                section.filter(|section| !exists(workspace, MANUAL, section)).map(|lost| format!("the manual has no {lost}")),
            );
            let alert = line.split_once("- alert: ").map(|(_, alert)| alert.trim());
            let untested = alert.filter(|alert| !tests.contains(&format!("alertname=\"{alert}\"")));
            advice.extend(untested.map(|alert| format!("{alert} has no test in {TESTS}")));
            findings.extend(advice.into_iter().map(|advice| Finding::new("watched", path, index + 1, advice)));
        }
    }
    findings
}

/// Names of metrics among the words of a line.
fn metrics_in(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|sign: char| !sign.is_ascii_alphanumeric() && sign != '_');
    words.filter(|word| word.starts_with("holdfast_") || word.starts_with("process_"))
}

fn is_counted(name: &str, counted: &[String]) -> bool {
    let of_histogram = PARTS.iter().find_map(|part| name.strip_suffix(part));
    counted.iter().any(|known| known == name || Some(known.as_str()) == of_histogram)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_are_found_in_queries_and_known_by_their_names() {
        let line = r#""expr": "rate(holdfast_a_seconds_bucket{job=\"x\"}[5m]) / holdfast_b_total","#;
        let names: Vec<&str> = metrics_in(line).collect();
        assert_eq!(names, ["holdfast_a_seconds_bucket", "holdfast_b_total"]);
        let counted = ["holdfast_a_seconds".to_owned()];
        assert_eq!(names.into_iter().map(|name| is_counted(name, &counted)).collect::<Vec<_>>(), [true, false]);
    }
}
