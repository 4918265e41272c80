// The people and machines of a review. Reviewers decide on one of them, or on a selection.
import { useState } from "preact/hooks";
import { useViewer } from "../../api/session";
import { DialogButton } from "../../components/Dialog";
import { Checkbox, Choice, Filter } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { ROWS_AT_A_TIME, Table, type Columns } from "../../components/Table";
import { Badge, Message, Tags, Time } from "../../components/Text";
import { number, sentence } from "../../lib/format";
import { href } from "../../lib/router";
import { GrantList } from "../access/Grants";
import { matches, Truncation } from "../identity/parts";
import { DecisionDialog } from "./DecisionDialog";
import { labelOf, type Entry, type ShownReview } from "./reviews";

const FILTERS = { All: [], Undecided: ["pending"], Kept: ["kept"], Removed: ["removing", "removed"] } as Record<string, string[]>;

const searchable = (entry: Entry) => [labelOf(entry), entry.kind, ...entry.logins, ...entry.policies];

function Decision({ state, note, reviewer, reviewer_display_name, invited_reviewer, reason, decided_at }: Entry) {
  return (
    <>
      <Badge tone={state === "kept" ? "good" : undefined}>{state}</Badge>
      {reviewer && (
        <small class="muted">
          by <Person principal={reviewer} name={reviewer_display_name} />, <Time at={decided_at} />
          {reason && `: ${reason}`}
        </small>
      )}
      {invited_reviewer && <small class="muted">They created the reviewer's login.</small>}
      {note && (
        <small>
          <Message text={sentence(note)} />
        </small>
      )}
    </>
  );
}

export function Entries({ review: { id }, entries, mayDecide }: ShownReview & { mayDecide: boolean }) {
  const { may, token } = useViewer();
  const [search, setSearch] = useState("");
  const [filter, setFilter] = useState("All");
  const [ticked, setTicked] = useState<ReadonlySet<string>>(new Set());
  const states = FILTERS[filter] ?? [];
  const rows = entries.items.filter(
    (entry) => (states.length === 0 || states.includes(entry.state)) && matches(search, searchable(entry)),
  );
  const isOwn = ({ logins }: Entry) => logins.includes(token.principal);
  const isSelectable = (entry: Entry) => mayDecide && entry.state === "pending" && !isOwn(entry);
  // A decision never applies to a row that the filter hides, and "select all" only to those that the table shows at first.
  const selected = rows.filter((entry) => isSelectable(entry) && ticked.has(entry.name));
  const visible = rows.slice(0, ROWS_AT_A_TIME).filter(isSelectable);
  function tick(changed: Entry[], isTicked: boolean) {
    const names = new Set(changed.map(({ name }) => name));
    setTicked((before) => new Set(isTicked ? [...before, ...names] : [...before].filter((name) => !names.has(name))));
  }
  const button = (decision: "keep" | "remove", about: string, decided: Entry[]) => (
    <DialogButton label={decision === "keep" ? "Keep" : "Remove"} about={about}>
      <DecisionDialog id={id} decision={decision} entries={decided} onDone={(done) => tick(done, false)} />
    </DialogButton>
  );
  function actionsOf(entry: Entry) {
    const { name, kind, state } = entry;
    if (state === "removing" || state === "removed")
      return (
        (kind === "person" || state === "removing") && (
          <a class="button" aria-label={`Offboard ${labelOf(entry)}`} href={href(`access/offboard/${name}`)}>
            Offboard
          </a>
        )
      );
    if (isOwn(entry)) return state === "pending" && <span class="muted">Needs another reviewer</span>;
    return (
      <>
        {state === "pending" && button("keep", labelOf(entry), [entry])}
        {button("remove", labelOf(entry), [entry])}
      </>
    );
  }
  const columns: Columns<Entry> = {
    Name: (entry) => {
      const name = (
        <span>
          <strong>
            <Person principal={entry.name} name={entry.display_name} />
          </strong>
          <small class="muted">{entry.kind}</small>
        </span>
      );
      if (!isSelectable(entry)) return name;
      return (
        <Checkbox checked={ticked.has(entry.name)} onChange={(isTicked) => tick([entry], isTicked)}>
          {name}
        </Checkbox>
      );
    },
    Access: ({ policies }) => (may("policies") ? <GrantList policies={policies} /> : <Tags items={policies} />),
    "Last use": ({ kind, last_used_at }) => <Time at={last_used_at} otherwise={kind === "token" ? "not tracked" : "no record"} />,
    Decision: (entry) => <Decision {...entry} />,
    ...(mayDecide && { Actions: actionsOf }),
  };
  const filters = (
    <>
      <Filter label="Search entries" value={search} onInput={setSearch} />
      <Choice label="Show" options={Object.keys(FILTERS)} value={filter} onChange={setFilter} />
    </>
  );
  return (
    <Card title="People and machines" actions={filters}>
      {visible.length + selected.length > 0 && (
        <div class="actions start review-selection">
          <Checkbox
            checked={visible.every(({ name }) => ticked.has(name))}
            onChange={(isTicked) => tick(isTicked ? visible : rows, isTicked)}
          >
            {rows.length > ROWS_AT_A_TIME ? `Select the undecided in the first ${ROWS_AT_A_TIME} rows` : "Select all undecided"}
          </Checkbox>
          <span role="status" class="muted">
            {selected.length > 0 && `${number(selected.length)} selected`}
          </span>
          {selected.length > 0 && button("keep", "the selected", selected)}
          {selected.length > 0 && button("remove", "the selected", selected)}
        </div>
      )}
      <Table
        label="Entries of the review"
        rows={rows}
        rowKey={({ name }) => name}
        empty={<Empty icon="access" title="No entry matches" />}
        columns={columns}
      />
      <Truncation {...entries} />
    </Card>
  );
}
