// Edits several secrets, in one environment or in several, and saves them in one transaction.
import { useMemo, useRef, useState } from "preact/hooks";
import { api, change, get, isConflict, readValue } from "../../api/client";
import type { History } from "../../api/types";
import { ChangeDialog, type Propose } from "../../components/ChangeDialog";
import { Filter, type FormValues } from "../../components/Form";
import { Icon } from "../../components/Icon";
import { count, isProduction, number } from "../../lib/format";
import { isObject } from "../../lib/json";
import { isBinary } from "../../lib/values";
import { fromRows, isBlank, patchOf, toRows } from "../secret/fields";
import type { Place } from "../secret/SecretDialogs";
import { BatchCell, isChange, isDeletion, type Edit } from "./BatchCell";
import { matcher } from "./listing";

const PATHS_SHOWN_MAX = 50;

const keyOf = ({ environment, path }: Place) => `${environment}:${path}`;

function itemOf(edit: Edit) {
  const { path, version, text, rows } = edit;
  const expect = version ? { version } : { absent: true };
  return isDeletion(edit) ? { path, expect, delete: true } : { path, expect, put: { value: rows ? fromRows(rows) : text } };
}

function transact(edits: Edit[]): Promise<unknown> {
  const transactions = Array.from(new Set(edits.map(({ environment }) => environment)), (environment) => ({
    environment,
    items: edits.filter((edit) => edit.environment === environment).map(itemOf),
  }));
  const [first, second] = transactions;
  // A transaction in one environment also works during an upgrade.
  if (first && !second) return change("POST", api`/environments/${first.environment}/transactions`, { items: first.items });
  return change("POST", "/transactions", { transactions });
}

function proposalOf(edits: Edit[]) {
  const [environment, other] = new Set(edits.map((edit) => edit.environment));
  if (other) throw new Error(`A request covers one environment. Undo the changes in ${environment} or in ${other}.`);
  return { environment, items: edits.map(itemOf).map((item) => (item.delete ? { ...item, delete: {} } : item)) };
}

/** The edit on top of the newest version, if that is no longer the one that it is based on. */
async function rebased(edit: Edit): Promise<Edit | undefined> {
  const history = await get<History>(api`/environments/${edit.environment}/history/${edit.path}`).catch(() => undefined);
  const version = history?.secret.deleted ? 0 : history?.secret.newest_version;
  if (version === undefined || version === edit.version) return undefined;
  const overtaken = { ...edit, version, isOvertaken: true };
  if (version === 0 || !edit.rows || !isObject(edit.before)) return overtaken;
  // The fields that the user did not touch take the other person's values.
  const theirs = await readValue(edit.environment, edit.path, version);
  if (!isObject(theirs) || isBinary(theirs)) return { ...overtaken, before: undefined };
  const { set, remove } = patchOf(edit.before, fromRows(edit.rows));
  return { ...overtaken, before: theirs, rows: toRows({ ...theirs, ...set }).filter(({ name }) => !remove.includes(name)) };
}

interface Props {
  environments: string[];
  folder?: string;
  /** For each path, its newest version in each of the environments, or 0. It is called once, when the dialog opens. */
  list: () => [path: string, versions: number[]][];
}

export function BatchDialog({ environments, folder = "", list }: Props) {
  const [versions, setVersions] = useState(() => new Map(list()));
  const [edits, setEdits] = useState<Record<string, Edit | undefined>>({});
  const [[search, setSearch], [newPath, setNewPath]] = [useState(""), useState(folder)];
  const [added, setAdded] = useState<string[]>([]);
  const listElement = useRef<HTMLUListElement>(null);
  const setEdit = (place: Place, edit?: Edit) => setEdits((before) => ({ ...before, [keyOf(place)]: edit }));
  const open = Object.values(edits).filter((edit) => edit !== undefined);
  const changed = open.filter(isChange);
  const only = environments.length === 1 ? environments[0] : undefined;
  const found = useMemo(() => {
    const matches = matcher(search);
    return [...versions.keys()].filter((path) => matches(path.toLowerCase()));
  }, [versions, search]);
  // The search never hides something that would be saved.
  const shown = new Set([...found.slice(0, PATHS_SHOWN_MAX), ...open.map(({ path }) => path), ...added]);

  function add() {
    const path = newPath.trim();
    if (!versions.has(path)) {
      setVersions(new Map(versions).set(path, []));
      if (only) setEdit({ environment: only, path }, { environment: only, path, version: 0, text: "" });
    }
    setAdded([...added, path]);
    setNewPath(folder);
    requestAnimationFrame(() => listElement.current?.lastElementChild?.scrollIntoView({ block: "nearest" }));
  }
  const canAdd = /[^/]$/.test(newPath.trim());

  async function submit(_form: FormValues, propose?: Propose) {
    const empty = changed.find(({ before, text, rows }) => rows?.every(isBlank) || (before === undefined && text === ""));
    if (empty) throw new Error(`${empty.path} in ${empty.environment} has no value. Enter one, or choose Undo.`);
    if (changed.length === 0) throw new Error("Nothing was changed yet.");
    try {
      if (propose) return await propose(proposalOf(changed));
      await transact(changed);
    } catch (error) {
      if (isConflict(error)) for (const edit of await Promise.all(changed.map(rebased))) if (edit) setEdit(edit, edit);
      throw error;
    }
    return `Saved ${count(changed.length, "change")}.`;
  }

  /** Enter in the search or in a path must not save the transaction. */
  const onEnter = (run?: () => void) => (event: KeyboardEvent) => {
    if (event.key !== "Enter" || !(event.target instanceof HTMLInputElement)) return;
    event.preventDefault();
    run?.();
  };

  return (
    <ChangeDialog
      title={only ? `Edit secrets in ${only}` : "Edit secrets across environments"}
      submit={`Save ${count(changed.length, "change")}${changed.some(({ isOvertaken }) => isOvertaken) ? " on top of theirs" : ""}`}
      environment={only ?? open.map(({ environment }) => environment).find(isProduction)}
      hasChanges={changed.length > 0}
      places={changed}
      onSubmit={submit}
    >
      <p class="muted">Either all changes are saved, or none. Edit reveals a value, which the audit log records.</p>
      <div class="spread" onKeyDown={onEnter()}>
        <Filter label="Search paths" value={search} onInput={setSearch} />
      </div>
      <ul class="batch" ref={listElement}>
        {Array.from(shown, (path) => (
          <li key={path} class="stack tight">
            {!only && <span class="path">{path}</span>}
            {environments.map((environment, index) => (
              <BatchCell
                key={environment}
                title={only ? path : environment}
                environment={environment}
                path={path}
                version={versions.get(path)?.[index] ?? 0}
                edit={edits[keyOf({ environment, path })]}
                onChange={(edit) => setEdit({ environment, path }, edit)}
              />
            ))}
          </li>
        ))}
      </ul>
      {found.length > PATHS_SHOWN_MAX && <p class="muted">Search to find {number(found.length - PATHS_SHOWN_MAX)} more.</p>}
      <div class="spread" onKeyDown={onEnter(canAdd ? add : undefined)}>
        <input
          class="filter"
          aria-label="Path of a new secret"
          placeholder="Path of a new secret"
          spellcheck={false}
          autocapitalize="off"
          value={newPath}
          onInput={(event) => setNewPath(event.currentTarget.value)}
        />
        <button type="button" disabled={!canAdd} onClick={add}>
          <Icon name="plus" />
          Add secret
        </button>
      </div>
    </ChangeDialog>
  );
}
