import { readSecret } from "../../api/client";
import { useViewer } from "../../api/session";
import { ExactText } from "../../components/ExactText";
import { Problem } from "../../components/Problem";
import { Badge } from "../../components/Text";
import { useAction } from "../../lib/hooks";
import { isBinary, type Value } from "../../lib/values";
import { fieldRow, isBlank, toRows, type FieldRow } from "../secret/fields";
import { FieldsEditor } from "../secret/FieldsEditor";
import type { Place } from "../secret/SecretDialogs";

/** What is being done to one secret in one environment. With neither `text` nor `rows`, it is deleted. */
export interface Edit extends Place {
  /** The version that the edit is based on, or 0 for a new secret. */
  version: number;
  /** The value of that version, if it was read. */
  before?: Value;
  text?: string;
  rows?: FieldRow[];
  /** Someone else wrote `version` after the edit began. */
  isOvertaken?: boolean;
}

export const isDeletion = ({ text, rows }: Edit): boolean => text === undefined && !rows;

/** An editor that was opened and left as it was writes nothing. */
export function isChange({ before, text, rows }: Edit): boolean {
  if (before === undefined) return true;
  if (typeof before === "string" || !rows) return text !== before;
  const contents = (all: FieldRow[]) => JSON.stringify(all.filter((row) => !isBlank(row)).map((row) => ({ ...row, key: 0 })));
  return contents(rows) !== contents(toRows(before));
}

interface Props extends Place {
  title: string;
  version: number;
  edit?: Edit;
  onChange: (edit: Edit | undefined) => void;
}

export function BatchCell({ title, environment, path, version, edit, onChange }: Props) {
  const [action, { may, lists }] = [useAction(), useViewer()];
  const [base, about] = [{ environment, path, version }, `${path} in ${environment}`];
  async function reveal() {
    const { value, version: newest } = await readSecret(environment, path, 0);
    if (isBinary(value)) throw new Error("This value is binary. Replace it with a file on its own page.");
    onChange({
      ...base,
      version: newest.version,
      before: value,
      ...(typeof value === "string" ? { text: value } : { rows: toRows(value) }),
    });
  }
  const button = (label: string, run: () => unknown) => (
    <button type="button" aria-label={`${label} ${about}`} aria-busy={action.isBusy} onClick={() => action.run(run)}>
      {label}
    </button>
  );
  const startEmpty = () => onChange({ ...base, text: "" });
  const mayRead = may("read", environment, path) && !action.error;
  return (
    <div class="stack tight" role="group" aria-label={about}>
      <div class="spread">
        <span>
          {title}{" "}
          <span class="muted">
            {version ? `v${edit?.version || version}` : !edit && (lists(environment, path) ? "missing" : "not visible")}
          </span>{" "}
          {edit && isChange(edit) && <Badge>{isDeletion(edit) ? "removed" : edit.version ? "changed" : "new"}</Badge>}
        </span>
        <div class="actions">
          {edit?.text === "" && !edit.before && button("Use fields", () => onChange({ ...base, rows: [fieldRow()] }))}
          {edit && button("Undo", () => onChange(undefined))}
          {!edit && version === 0 && may("create", environment, path) && button("Add", startEmpty)}
          {!edit &&
            version > 0 &&
            may("update", environment, path) &&
            (mayRead ? button("Edit", reveal) : button("Replace", startEmpty))}
          {!edit && version > 0 && may("delete", environment, path) && button("Delete", () => onChange(base))}
        </div>
      </div>
      <Problem error={action.error} />
      {edit?.rows && <FieldsEditor rows={edit.rows} onChange={(rows) => onChange({ ...edit, rows })} />}
      {edit?.text !== undefined && (
        <ExactText label={`Value of ${about}`} text={edit.text} onChange={(text) => onChange({ ...edit, text })} />
      )}
      {edit && !isDeletion(edit) && edit.version > 0 && edit.before === undefined && (
        <small class="muted">This replaces the whole value, with any fields that it has.</small>
      )}
      {edit?.isOvertaken && (
        <small class="notice warn">
          Someone {edit.version ? `wrote v${edit.version}` : "deleted it"} while you were editing.{" "}
          {edit.version > 0 && edit.rows && edit.before
            ? "Your changes are now shown on top of their fields."
            : "Choose Undo to keep their change."}
        </small>
      )}
    </div>
  );
}
