//! The report as one self-contained HTML page, without scripts, fonts or external images.

use chaos_history::{CheckResult, Status};

use super::{
    Report, Skipped,
    chart::{self, escape},
    failure, headline, uncertain_responses_note,
};
use crate::series::Series;

const STYLE: &str = "
:root { color-scheme: light dark; }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 1120px; margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.5rem; } h2 { font-size: 1.1rem; margin-top: 2rem; }
table { border-collapse: collapse; width: 100%; } th, td { text-align: left; padding: .25rem .6rem; border-bottom: 1px solid #8884; vertical-align: top; }
td.number, th.number { text-align: right; font-variant-numeric: tabular-nums; }
.held { color: #1a7f37; } .violated, .undecided, .missed-word { color: #cf222e; font-weight: 600; }
.verdict { padding: .6rem 1rem; border-radius: 6px; font-size: 1.1rem; } .verdict.held { background: #1a7f3722; } .verdict.violated { background: #cf222e22; }
pre { white-space: pre-wrap; background: #8881; padding: .6rem; border-radius: 6px; font-size: 12px; overflow-x: auto; }
svg { width: 100%; height: auto; } svg text { font: 11px system-ui, sans-serif; fill: currentColor; }
.injected { fill: #8250df; } .missed { fill: none; stroke: #cf222e; } .fault-active { fill: #8881; }
path { fill: none; stroke-width: 1.4; } .answered, .p50 { stroke: #0969da; } .failed { stroke: #cf222e; } .p99 { stroke: #bc4c00; }
.grid { stroke: #8883; }
";

pub(super) fn of(report: &Report, series: &Series) -> String {
    let title = format!("holdfast-chaos: {}", escape(&report.name));
    let parts = [
        heading(report),
        failure::explain(report).map(|text| format!("<pre>{}</pre>", escape(&text))).unwrap_or_default(),
        format!("<h2>Invariants</h2>{}", results(&report.results, &report.not_checked)),
        format!(
            "<h2>Timeline</h2><p>Each bar is a fault, from injection until it was healed. Hover over a bar for details.</p>{}",
            chart::render(report, series)
        ),
        format!("<h2>Faults</h2>{}", faults(report)),
        format!(
            "<h2>Operations</h2>{}{}",
            counts(report),
            uncertain_responses_note(report).map(|line| format!("<p>{line}.</p>")).unwrap_or_default()
        ),
        unexpected_exits(report),
        format!("<h2>Fault log</h2>{}", fault_events(report)),
        format!(
            "<h2>Repeat this run</h2><pre>{}</pre><p>The seed determines the order, targets and timing of the faults. The timing of threads and packets still varies. \
                 <code>history.jsonl</code> beside this page contains every operation: <code>holdfast-chaos check history.jsonl</code> checks it again, without a cluster.</p>",
            escape(&report.replay)
        ),
    ];
    format!(
        "<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\"><title>{title}</title><style>{STYLE}</style></head><body>{}</body></html>\n",
        parts.concat()
    )
}

fn heading(report: &Report) -> String {
    let class = if report.passed { "held" } else { "violated" };
    let label = escape(&headline::of(report));
    let cpu_usage = report
        .cpu_usage
        .map(|cpu_usage| format!("<p>During the workload, {}.</p>", escape(&cpu_usage.to_string())))
        .unwrap_or_default();
    format!(
        "<h1>holdfast-chaos: {}</h1><p>{}</p><p class=\"verdict {class}\">{label}</p>\
         <p>Began {}. Faults were injected for {}; with setup, healing and checking, the run took {} s. Cluster: {}. Seed {}.</p>{cpu_usage}",
        escape(&report.name),
        escape(&report.plan.about),
        escape(&report.began),
        report.fault_duration,
        report.took_ms / 1_000,
        escape(&report.cluster),
        report.seed
    )
}

fn results(results: &[CheckResult], not_checked: &[String]) -> String {
    let row = |result: &CheckResult| {
        let label = result.label().to_lowercase();
        let class = match result.status {
            Status::Holds if label == "holds" => "held",
            Status::Violated => "violated",
            _ => "undecided",
        };
        let mut findings = String::new();
        for finding in &result.findings {
            let operations: String = finding.operations.iter().map(|operation| format!("\n  {operation}")).collect();
            findings.push_str(&format!("<pre>{}</pre>", escape(&format!("{}{operations}", finding.description))));
        }
        let more = result.findings_total - result.findings.len();
        if more > 0 {
            findings.push_str(&format!("and {more} more"));
        }
        let invariant = escape(&result.invariant);
        format!(
            "<tr><td class=\"{class}\">{label}</td><td>{invariant}{findings}</td><td class=\"number\">{} {}</td></tr>",
            result.examined,
            escape(&result.unit)
        )
    };
    let not_checked: Vec<CheckResult> = not_checked.iter().map(|invariant| CheckResult::new(invariant, 0, "items")).collect();
    let rows: String = results.iter().chain(&not_checked).map(row).collect();
    format!("<table><tr><th>result</th><th>invariant</th><th class=\"number\">examined</th></tr>{rows}</table>")
}

fn faults(report: &Report) -> String {
    let mut rows = String::new();
    for fault in &report.faults {
        let missed = if fault.missed > 0 { format!(", missed {}", fault.missed) } else { String::new() };
        rows.push_str(&format!(
            "<tr><td>{}</td><td>{}</td><td class=\"number\">{}{missed}</td><td class=\"number\">{}</td></tr>",
            fault.kind.name(),
            escape(fault.kind.about()),
            fault.injected,
            fault.required
        ));
    }
    for Skipped { kind, reason } in &report.skipped {
        rows.push_str(&format!(
            "<tr><td>{}</td><td>{}<br>skipped: {}</td><td class=\"number\">–</td><td class=\"number\">–</td></tr>",
            kind.name(),
            escape(kind.about()),
            escape(reason)
        ));
    }
    format!(
        "<table><tr><th>fault</th><th>what it does</th><th class=\"number\">injected</th><th class=\"number\">required</th></tr>{rows}</table>"
    )
}

fn counts(report: &Report) -> String {
    const OUTCOMES: [&str; 4] = ["done", "refused", "not done", "unknown"];
    let row = |(call, by_outcome): (&String, &std::collections::BTreeMap<String, u64>)| {
        let cells: String = OUTCOMES
            .iter()
            .map(|outcome| format!("<td class=\"number\">{}</td>", by_outcome.get(*outcome).copied().unwrap_or(0)))
            .collect();
        format!("<tr><td>{call}</td>{cells}</tr>")
    };
    let rows: String = report.operations.iter().map(row).collect();
    format!(
        "<table><tr><th>call (counted per secret)</th><th class=\"number\">done</th><th class=\"number\">refused</th><th class=\"number\">not done</th>\
         <th class=\"number\">unknown</th></tr>{rows}</table><p><em>Refused</em>: the secret did not meet the call's precondition. <em>Not done</em>: no node \
         accepted the call, or the environment was sealed. <em>Unknown</em>: there was no response, so the call is checked both as applied and as not applied.</p>"
    )
}

fn unexpected_exits(report: &Report) -> String {
    if report.unexpected_exits.is_empty() {
        return String::new();
    }
    let list: String = report.unexpected_exits.iter().map(|exit| format!("<pre>{}</pre>", escape(exit))).collect();
    format!("<h2>Unexpected exits and panics</h2>{list}")
}

fn fault_events(report: &Report) -> String {
    let mut rows = String::new();
    for event in &report.fault_events {
        let seconds = |ms: u64| ms as f64 / 1_000.0;
        let missed = if event.injected { "" } else { "<span class=\"missed-word\">missed: </span>" };
        rows.push_str(&format!(
            "<tr><td class=\"number\">{:.1}</td><td class=\"number\">{:.1}</td><td>{}</td><td>{}</td><td>{missed}{}</td></tr>",
            seconds(event.began_ms),
            seconds(event.ended_ms),
            event.kind.name(),
            escape(&event.target),
            escape(&event.evidence)
        ));
    }
    format!(
        "<table><tr><th class=\"number\">from, s</th><th class=\"number\">to, s</th><th>fault</th><th>target</th><th>evidence</th></tr>{rows}</table>"
    )
}
