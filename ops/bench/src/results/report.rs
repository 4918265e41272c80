//! Formats the results as text tables.

use std::io::{self, Write};

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};

use super::summary::{CaseResult, Goal, NodeShare, Ratio, Summary, SummaryStats};

/// If other processes use more than this share of the machine, the report warns that the rates are unreliable.
const BACKGROUND_SHARE_MAX: f64 = 0.03;

/// Writes the run's conditions, the cases, the ratios, and any errors and warnings.
pub(crate) fn write(out: &mut dyn Write, summary: &Summary) -> io::Result<()> {
    let about = &summary.about;
    writeln!(out, "{}", about.testbed)?;
    writeln!(out, "{} s per case, median of {} rounds", about.seconds, about.rounds)?;
    if !about.nodes.is_empty() {
        writeln!(out, "by node: {}; led by {}", about.nodes.join(", "), about.leaders.join(", at the end by "))?;
    }
    let titles = [
        "WORKLOAD",
        "IN FLIGHT",
        "PER SECOND",
        "P50",
        "P99",
        "MAX",
        "SERVER CPU",
        "CLIENT CPU",
        "BY NODE",
        "P50 BY NODE",
        "ERRORS",
    ];
    write_table(out, &titles, summary.cases.iter().map(cells))?;
    write_ratios(out, &summary.ratios)?;
    writeln!(out)?;
    for result in &summary.cases {
        write_errors(out, &format!("{} with {} in flight", result.title, result.case.in_flight), &result.stats)?;
    }
    if let Some(share) = about.background_cpu_share_max.filter(|share| *share > BACKGROUND_SHARE_MAX) {
        let percent = share * 100.0;
        writeln!(out, "other processes used up to {percent:.0} % of the machine: compare ratios and CPU, not rates")?;
    }
    Ok(())
}

fn cells(result: &CaseResult) -> Vec<String> {
    let per_node = |text: &dyn Fn(&NodeShare) -> String| match result.by_node.as_slice() {
        [] | [_] => String::new(),
        nodes => nodes.iter().map(text).collect::<Vec<_>>().join(" / "),
    };
    let mut cells = vec![result.title.to_owned(), result.case.in_flight.to_string()];
    cells.extend(stats_cells(&result.stats));
    cells.extend([
        per_node(&|node| format!("{:.0} %", node.share * 100.0)),
        per_node(&|node| format_time(node.p50_us)),
        result.stats.errors.to_string(),
    ]);
    cells
}

/// The cells of the columns PER SECOND, P50, P99, MAX, SERVER CPU and CLIENT CPU.
pub(crate) fn stats_cells(stats: &SummaryStats) -> [String; 6] {
    [
        thousands(stats.per_second),
        format_time(stats.p50_us),
        format_time(stats.p99_us),
        format_time(stats.max_us),
        stats.server_cpu_us.map(format_time).unwrap_or_default(),
        format_time(stats.client_cpu_us),
    ]
}

/// Writes a line about the errors of a case, if it has any.
pub(crate) fn write_errors(out: &mut dyn Write, title: &str, stats: &SummaryStats) -> io::Result<()> {
    let Some(error) = &stats.first_error else { return Ok(()) };
    writeln!(out, "{title}: {} errors, the first: {error}", stats.errors)
}

/// Writes the table of ratios and their goals, unless there are no ratios.
pub(crate) fn write_ratios(out: &mut dyn Write, ratios: &[Ratio]) -> io::Result<()> {
    if ratios.is_empty() {
        return Ok(());
    }
    let titles = ["COMPARED, WITHIN EACH ROUND", "MEDIAN", "MIN", "MAX", "GOAL", ""];
    write_table(out, &titles, ratios.iter().map(ratio_cells))
}

fn ratio_cells(ratio: &Ratio) -> Vec<String> {
    let goal = match ratio.goal {
        Some(Goal::AtLeast(bound)) => format!("≥ {bound}"),
        Some(Goal::AtMost(bound)) => format!("≤ {bound}"),
        None => String::new(),
    };
    let verdict = match ratio.is_reached() {
        Some(true) => "reached",
        Some(false) => "not reached",
        None => "",
    };
    let rounded = |value: f64| format!("{value:.2}");
    vec![ratio.name.clone(), rounded(ratio.median), rounded(ratio.min), rounded(ratio.max), goal, verdict.to_owned()]
}

/// Formats a time in microseconds, or in milliseconds from 1 ms up.
fn format_time(us: f64) -> String {
    match us {
        us if us < 10.0 => format!("{us:.1} µs"),
        us if us < 1000.0 => format!("{us:.0} µs"),
        us => format!("{:.2} ms", us / 1000.0),
    }
}

/// Formats a rounded number with thousands separators.
fn thousands(number: f64) -> String {
    let digits = format!("{number:.0}");
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Writes a table with a left-aligned first column and right-aligned numbers in the others.
pub(crate) fn write_table(out: &mut dyn Write, titles: &[&str], rows: impl Iterator<Item = Vec<String>>) -> io::Result<()> {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_content_arrangement(ContentArrangement::Disabled).set_header(titles);
    table.add_rows(rows);
    table.column_iter_mut().skip(1).for_each(|column| column.set_cell_alignment(CellAlignment::Right));
    writeln!(out)?;
    for line in table.to_string().lines() {
        // Remove the left margin and trailing spaces.
        writeln!(out, "{}", line.strip_prefix(' ').unwrap_or(line).trim_end())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_times_are_formatted_readably() {
        assert_eq!([thousands(0.4), thousands(999.6), thousands(1_234_567.0)], ["0", "1,000", "1,234,567"]);
        assert_eq!([format_time(1.24), format_time(310.4), format_time(12_345.0)], ["1.2 µs", "310 µs", "12.35 ms"]);
    }

    #[test]
    fn a_missed_goal_is_reported() {
        let ratio = Ratio { name: "a".into(), median: 0.5, min: 0.4, max: 0.6, goal: Some(Goal::AtLeast(0.7)) };
        assert_eq!(ratio_cells(&ratio), ["a", "0.50", "0.40", "0.60", "≥ 0.7", "not reached"]);
    }
}
