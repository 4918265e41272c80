//! The timeline of a run as SVG: faults as bars, above plots of throughput and latency.

use std::fmt::Write;

use super::Report;
use crate::series::Series;
use crate::{fault_kind::FaultKind, nemesis::FaultEvent};

const WIDTH: f64 = 1_080.0;
const LEFT_MARGIN: f64 = 130.0;
const RIGHT_MARGIN: f64 = 14.0;
const LANE_HEIGHT: f64 = 16.0;
const PLOT_HEIGHT: f64 = 130.0;
const GAP: f64 = 34.0;

/// Maps milliseconds of the run to x coordinates.
struct Scale {
    end_ms: f64,
}

impl Scale {
    fn x(&self, ms: f64) -> f64 {
        LEFT_MARGIN + (WIDTH - LEFT_MARGIN - RIGHT_MARGIN) * (ms / self.end_ms).clamp(0.0, 1.0)
    }
}

/// Returns an `<svg>` element for embedding in the report.
pub(super) fn render(report: &Report, series: &Series) -> String {
    let end_ms = (series.slices.len() as u64 * series.slice_ms).max(report.healed_at_ms).max(1) as f64;
    let scale = Scale { end_ms };
    let mut kinds: Vec<FaultKind> = report.fault_events.iter().map(|event| event.kind).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let lanes = kinds.len() as f64 * LANE_HEIGHT;
    let throughput_top = lanes + GAP;
    let latency_top = lanes + GAP + PLOT_HEIGHT + GAP;
    let height = latency_top + PLOT_HEIGHT + GAP;
    let mut svg =
        format!(r#"<svg viewBox="0 0 {WIDTH} {height}" role="img" aria-label="faults, throughput and latency of the run">"#);
    for (lane, kind) in kinds.iter().enumerate() {
        let top = lane as f64 * LANE_HEIGHT;
        text(&mut svg, LEFT_MARGIN - 8.0, top + 12.0, "end", kind.name());
        for event in report.fault_events.iter().filter(|event| event.kind == *kind) {
            bar(&mut svg, &scale, top, event);
        }
    }
    shade_faults(&mut svg, &scale, report, throughput_top, latency_top + PLOT_HEIGHT);
    plot_throughput(&mut svg, &scale, series, throughput_top);
    plot_latency(&mut svg, &scale, series, latency_top);
    axis(&mut svg, &scale, latency_top + PLOT_HEIGHT);
    svg.push_str("</svg>");
    svg
}

fn bar(svg: &mut String, scale: &Scale, top: f64, event: &FaultEvent) {
    let from = scale.x(event.began_ms as f64);
    let to = scale.x(event.ended_ms as f64);
    let class = if event.injected { "injected" } else { "missed" };
    let tooltip = escape(&format!("{} {} – {}", event.kind.name(), event.target, event.evidence));
    append(
        svg,
        format_args!(
            r#"<rect class="{class}" x="{from:.1}" y="{:.1}" width="{:.1}" height="{:.1}"><title>{tooltip}</title></rect>"#,
            top + 2.0,
            (to - from).max(2.0),
            LANE_HEIGHT - 4.0
        ),
    );
}

/// Shades the plots while a fault was active.
fn shade_faults(svg: &mut String, scale: &Scale, report: &Report, top: f64, bottom: f64) {
    for event in report.fault_events.iter().filter(|event| event.injected) {
        let from = scale.x(event.began_ms as f64);
        let to = scale.x(event.ended_ms as f64);
        append(
            svg,
            format_args!(
                r#"<rect class="fault-active" x="{from:.1}" y="{top:.1}" width="{:.1}" height="{:.1}"/>"#,
                (to - from).max(1.0),
                bottom - top
            ),
        );
    }
}

fn plot_throughput(svg: &mut String, scale: &Scale, series: &Series, top: f64) {
    let per_second = |count: u64| count as f64 * 1_000.0 / series.slice_ms as f64;
    let max = series.slices.iter().map(|slice| per_second(slice.answered.max(slice.failed))).fold(1.0, f64::max);
    let y = |rate: f64| top + PLOT_HEIGHT - PLOT_HEIGHT * rate / max;
    text(svg, LEFT_MARGIN - 8.0, top + 10.0, "end", &format!("{max:.0} calls/s"));
    text(svg, LEFT_MARGIN - 8.0, top + PLOT_HEIGHT, "end", "0");
    line(svg, "answered", scale, series, |slice| Some(y(per_second(slice.answered))));
    line(svg, "failed", scale, series, |slice| Some(y(per_second(slice.failed))));
    text(svg, LEFT_MARGIN, top - 6.0, "start", "calls per second: answered (blue), unanswered (red)");
}

/// The scale is logarithmic, because a stall takes a thousand times as long as a normal response.
fn plot_latency(svg: &mut String, scale: &Scale, series: &Series, top: f64) {
    let min = 0.1_f64;
    let max = series.slices.iter().map(|slice| slice.p99_ms).fold(10.0, f64::max);
    let y = |ms: f64| top + PLOT_HEIGHT - PLOT_HEIGHT * (ms.max(min) / min).ln() / (max / min).ln();
    let mut mark = 1.0;
    while mark <= max {
        append(
            svg,
            format_args!(
                r#"<line class="grid" x1="{LEFT_MARGIN}" x2="{:.1}" y1="{:.1}" y2="{:.1}"/>"#,
                WIDTH - RIGHT_MARGIN,
                y(mark),
                y(mark)
            ),
        );
        text(svg, LEFT_MARGIN - 8.0, y(mark) + 4.0, "end", &format!("{mark} ms"));
        mark *= 10.0;
    }
    line(svg, "p50", scale, series, |slice| (slice.answered > 0).then(|| y(slice.p50_ms)));
    line(svg, "p99", scale, series, |slice| (slice.answered > 0).then(|| y(slice.p99_ms)));
    text(svg, LEFT_MARGIN, top - 6.0, "start", "latency: median (blue), 99th percentile (orange)");
}

/// Plots a line, with gaps where `y` returns `None`.
fn line(svg: &mut String, class: &str, scale: &Scale, series: &Series, y: impl Fn(&crate::series::Slice) -> Option<f64>) {
    let mut path = String::new();
    let mut pen_is_down = false;
    for (at, slice) in series.slices.iter().enumerate() {
        let x = scale.x((at as f64 + 0.5) * series.slice_ms as f64);
        match y(slice) {
            Some(y) => {
                append(&mut path, format_args!("{}{x:.1} {y:.1} ", if pen_is_down { 'L' } else { 'M' }));
                pen_is_down = true;
            }
            None => pen_is_down = false,
        }
    }
    append(svg, format_args!(r#"<path class="{class}" d="{path}"/>"#));
}

fn axis(svg: &mut String, scale: &Scale, bottom: f64) {
    let seconds = scale.end_ms / 1_000.0;
    let steps = [1.0, 5.0, 10.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1_800.0, 3_600.0];
    let step = steps.into_iter().find(|step| seconds / step <= 14.0).unwrap_or(7_200.0);
    let mut at = 0.0;
    while at <= seconds {
        let label = if step >= 60.0 { format!("{:.0} min", at / 60.0) } else { format!("{at:.0} s") };
        text(svg, scale.x(at * 1_000.0), bottom + 16.0, "middle", &label);
        at += step;
    }
}

fn text(svg: &mut String, x: f64, y: f64, anchor: &str, label: &str) {
    append(svg, format_args!(r#"<text x="{x:.1}" y="{y:.1}" text-anchor="{anchor}">{}</text>"#, escape(label)));
}

fn append(to: &mut String, what: std::fmt::Arguments<'_>) {
    to.write_fmt(what).expect("writing to a String cannot fail");
}

/// Escapes text for HTML.
pub(super) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
