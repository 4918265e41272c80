import { useState } from "preact/hooks";
import type { Rotation } from "../../api/types";
import { Card } from "../../components/Layout";
import { href } from "../../lib/router";

const WEEKS = 5;
const PER_DAY_MAX = 3;
const WEEKDAYS = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const DAY = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" });

function Day({ date, due }: { date: Date; due: Rotation[] }) {
  return (
    <td aria-current={date.toDateString() === new Date().toDateString() ? "date" : undefined}>
      <small>{DAY.format(date)}</small>
      {due.slice(0, PER_DAY_MAX).map(({ environment, path, is_late, state }) => (
        <a
          key={path}
          title={path}
          class={is_late || state === "failed" ? "bad" : "info"}
          href={href(`secrets/${environment}/${path}`, { tab: "rotation" })}
        >
          {path}
        </a>
      ))}
      {due.length > PER_DAY_MAX && <small>and {due.length - PER_DAY_MAX} more</small>}
    </td>
  );
}

/** The next rotation of each secret, in local time. One that is overdue is shown today. */
export function Calendar({ rotations }: { rotations: Rotation[] }) {
  const [page, setPage] = useState(0);
  const [now, days] = [new Date(), new Map<string, Rotation[]>()];
  for (const rotation of rotations) {
    const day = rotation.due_at && new Date(Math.max(Date.parse(rotation.due_at), now.getTime())).toDateString();
    if (day) (days.get(day) ?? days.set(day, []).get(day))?.push(rotation);
  }
  const monday = now.getDate() - ((now.getDay() + 6) % 7) + page * WEEKS * 7;
  const dateAt = (offset: number) => new Date(now.getFullYear(), now.getMonth(), monday + offset);
  const actions = (
    <>
      <button type="button" disabled={page === 0} onClick={() => setPage(page - 1)}>
        Earlier
      </button>
      <button type="button" onClick={() => setPage(page + 1)}>
        Later
      </button>
    </>
  );
  return (
    <Card title={`${DAY.format(dateAt(0))} to ${DAY.format(dateAt(WEEKS * 7 - 1))}`} actions={actions}>
      <table class="calendar">
        <thead>
          <tr>
            {WEEKDAYS.map((name) => (
              <th key={name} scope="col">
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {Array.from({ length: WEEKS }, (_, week) => (
            <tr key={week}>
              {WEEKDAYS.map((name, day) => (
                <Day key={name} date={dateAt(week * 7 + day)} due={days.get(dateAt(week * 7 + day).toDateString()) ?? []} />
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </Card>
  );
}
