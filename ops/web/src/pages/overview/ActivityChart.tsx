import type { AuditRecord } from "../../api/types";
import { count, duration, number } from "../../lib/format";

const BARS = 36;
const HEIGHT = 100;
const SERIES = ["secret reads", "other requests", "denied or refused"] as const;

const seriesOf = (record: AuditRecord): number => (record.outcome !== "done" ? 2 : record.operation === "secret.read" ? 0 : 1);
const sum = (values: number[]): number => values.reduce((total, value) => total + value, 0);

/** The newest audit records, as stacked bars over the time that they span. */
const seriesName = (series: number, amount: number) => (amount === 1 ? SERIES[series]?.replace(/s$/, "") : SERIES[series]);

export function ActivityChart({ records }: { records: AuditRecord[] }) {
  const times = records.map((record) => Date.parse(record.stamp));
  const end = Math.max(...times, 0);
  const span = Math.max(end - Math.min(...times, end), 1000);
  const bars = Array.from({ length: BARS }, () => SERIES.map(() => 0));
  for (const record of records) {
    const bar = bars[BARS - 1 - Math.min(BARS - 1, Math.floor(((end - Date.parse(record.stamp)) / span) * BARS))] ?? [];
    bar[seriesOf(record)] = (bar[seriesOf(record)] ?? 0) + 1;
  }
  const scale = HEIGHT / Math.max(1, ...bars.map(sum));
  const totals = SERIES.map((_, series) => sum(bars.map((bar) => bar[series] ?? 0)));
  return (
    <figure class="chart">
      <svg
        viewBox={`0 0 ${BARS * 10} ${HEIGHT}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${count(records.length, "record")} in ${duration(span)}`}
      >
        {bars.map((bar, index) =>
          bar.map((value, series) => (
            <rect
              key={series}
              class={`series-${series}`}
              x={index * 10 + 1}
              width={8}
              y={HEIGHT - sum(bar.slice(0, series + 1)) * scale}
              height={value * scale}
            >
              <title>{`${value} ${seriesName(series, value)}`}</title>
            </rect>
          )),
        )}
      </svg>
      <div class="spread muted">
        <span>{duration(span)} ago</span>
        <span>now</span>
      </div>
      <figcaption>
        {totals.map((total, series) => (
          <span key={series}>
            <i class={`series-${series}`} />
            <strong>{number(total)}</strong> {seriesName(series, total)}
          </span>
        ))}
      </figcaption>
    </figure>
  );
}
