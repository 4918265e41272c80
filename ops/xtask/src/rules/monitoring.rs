//! Checks the monitoring files: every metric in a dashboard or alert rule exists, and every alert rule has a test and links to an
//! existing section of the manual.

use super::manual::link_exists;
use crate::{finding::Finding, manual, workspace::Workspace};

const FOLDER: &str = "ops/deploy/monitoring/";
const TESTS: &str = "ops/deploy/monitoring/alerts.test.yml";
/// Links to the manual are relative to this file.
const MANUAL: &str = "ops/docs/README.md";
/// The suffixes of the series that a histogram exports.
const HISTOGRAM_SUFFIXES: [&str; 3] = ["_bucket", "_sum", "_count"];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let metrics = manual::metric_names(workspace).unwrap_or_default();
    let tests = workspace.text_of(TESTS).unwrap_or_default();
    let mut findings = Vec::new();
    let monitoring_files = workspace.files.iter().filter(|path| path.starts_with(FOLDER) && !path.ends_with(".py"));
    for path in monitoring_files {
        let text = workspace.text_of(path).unwrap_or_default();
        for (index, line) in text.lines().enumerate() {
            let mut advice: Vec<String> = metrics_in(line)
                .filter(|name| !is_known_metric(name, &metrics))
                .map(|name| {
                    format!("{name} is not in any table of metrics: add it to its feature's metrics.rs or to prometheus.rs")
                })
                .collect();
            let section = line.split_once("manual: ").map(|(_, section)| section.trim());
            advice.extend(
                section
                    .filter(|section| !link_exists(workspace, MANUAL, section))
                    .map(|missing| format!("the manual has no {missing}")),
            );
            let alert = line.split_once("- alert: ").map(|(_, alert)| alert.trim());
            let untested = alert.filter(|alert| !tests.contains(&format!("alertname=\"{alert}\"")));
            advice.extend(untested.map(|alert| format!("{alert} has no test in {TESTS}")));
            findings.extend(advice.into_iter().map(|advice| Finding::new("monitoring", path, index + 1, advice)));
        }
    }
    findings
}

/// The metric names in a line.
fn metrics_in(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|character: char| !character.is_ascii_alphanumeric() && character != '_');
    words.filter(|word| word.starts_with("holdfast_") || word.starts_with("process_"))
}

fn is_known_metric(name: &str, metrics: &[String]) -> bool {
    let histogram_name = HISTOGRAM_SUFFIXES.iter().find_map(|suffix| name.strip_suffix(suffix));
    metrics.iter().any(|known| known == name || Some(known.as_str()) == histogram_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metric_names_are_extracted_from_queries_and_looked_up() {
        let line = r#""expr": "rate(holdfast_a_seconds_bucket{job=\"x\"}[5m]) / holdfast_b_total","#;
        let names: Vec<&str> = metrics_in(line).collect();
        assert_eq!(names, ["holdfast_a_seconds_bucket", "holdfast_b_total"]);
        let metrics = ["holdfast_a_seconds".to_owned()];
        assert_eq!(names.into_iter().map(|name| is_known_metric(name, &metrics)).collect::<Vec<_>>(), [true, false]);
    }
}
