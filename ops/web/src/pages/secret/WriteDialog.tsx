// Creates a secret, or writes a new version. A write names the version that it is based on, if the user can know it.
import { useState } from "preact/hooks";
import { api, change, get, isConflict, readSecret } from "../../api/client";
import { useViewer } from "../../api/session";
import type { History, Version } from "../../api/types";
import { warn } from "../../api/warnings";
import { useAllowEmpty } from "../../components/AllowEmpty";
import { ChangeDialog, type Propose } from "../../components/ChangeDialog";
import { Field, type FormValues } from "../../components/Form";
import { Notice } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Time } from "../../components/Text";
import { asError } from "../../lib/hooks";
import { parseObject } from "../../lib/json";
import { newPath } from "../../lib/paths";
import { href, navigate } from "../../lib/router";
import { fileValue, isBinary, isEmptied, type Value } from "../../lib/values";
import { fieldRow, fromRows, isBlank, patchOf, toRows, type Fields } from "./fields";
import { ValueInput, type Draft } from "./ValueInput";

export const SECRET_TYPES = ["generic", "password", "api-key", "token", "ssh-key", "tls", "database"];

/** Lets the cluster rotate a generated value without a schedule. The value is saved even if this fails. */
async function markGenerated(environment: string, path: string, version: number, length: number): Promise<void> {
  const url = api`/environments/${environment}/rotations/generator/${path}`;
  await change("POST", url, { version, generator: { kind: "password", length } }).catch((error: unknown) =>
    warn(url, [`${path} needs a schedule before it can be rotated: ${asError(error).message}`]),
  );
}

interface Props {
  environment: string;
  /** For a new secret, the folder to suggest. */
  path: string;
  isNew?: boolean;
  /** The user has only `promote`, which allows proposing a whole value. With `isNew`, the path may exist. */
  mustPropose?: boolean;
  /** The newest version, if the user may list it. */
  listed?: Version;
}

export function WriteDialog({ environment, path, isNew, mustPropose, listed }: Props) {
  const { may } = useViewer();
  const [draft, setDraft] = useState<Draft>({
    form: listed?.structured ? "Fields" : "Text",
    text: "",
    json: "",
    rows: [fieldRow()],
  });
  const [revealed, setRevealed] = useState<{ version: Version; fields: Fields } | undefined>(undefined);
  const [newer, setNewer] = useState<Version | undefined>(undefined);
  const [typedPath, setTypedPath] = useState(path);
  const empty = useAllowEmpty();
  const base = newer ?? revealed?.version ?? listed;
  const isLive = !isNew && (base?.state ?? "live") === "live";
  const mayHaveFields = !mustPropose && isLive && (base?.structured ?? true);
  const isPatch = mayHaveFields && draft.form === "Fields";

  async function reveal() {
    const { value, version } = await readSecret(environment, path, base?.version ?? 0);
    if (isBinary(value)) throw new Error("This value is binary. Replace it with a file.");
    setRevealed({ version, fields: typeof value === "string" ? {} : value });
    if (typeof value === "string") setDraft({ ...draft, form: "Text", text: value });
    else setDraft({ ...draft, form: "Fields", rows: toRows({ ...value, ...fromRows(draft.rows) }) });
  }

  async function contents(form: FormValues): Promise<{ value: Value } | { set: Fields }> {
    const file = form.file("file");
    if (file) return { value: await fileValue(file) };
    if (draft.form !== "Fields") return { value: draft.form === "JSON" ? parseObject(draft.json) : draft.text };
    if (draft.rows.every(isBlank)) throw new Error("Enter at least one field.");
    if (!isPatch) return { value: fromRows(draft.rows) };
    const patch = patchOf(revealed?.fields ?? {}, fromRows(draft.rows));
    if (Object.keys(patch.set).length + patch.remove.length === 0) throw new Error("No field was changed.");
    return patch;
  }

  async function newestVersion(): Promise<Version | undefined> {
    if (!listed) return (await readSecret(environment, path, 0)).version;
    const { secret, versions } = await get<History>(api`/environments/${environment}/history/${path}`);
    return versions.find(({ version }) => version === secret.newest_version);
  }

  async function submit(form: FormValues, propose?: Propose) {
    const target = isNew ? newPath(form.text("path"), path) : path;
    // Metadata needs its own permission, so none is sent unless the user gave some.
    const given = Object.entries({
      description: form.text("description"),
      type: form.text("type").replace("generic", ""),
    }).filter(([, text]) => text);
    const entered = await contents(form);
    const hasEmpty =
      "value" in entered ? isEmptied(entered.value) : Object.keys(entered.set).length > 0 && isEmptied(entered.set);
    empty.confirm(form, hasEmpty ? [target] : []);
    const body = {
      ...entered,
      allow_empty: hasEmpty || undefined,
      expect: mustPropose ? undefined : isNew ? { absent: true } : base && { version: base.version },
      metadata: given.length > 0 ? Object.fromEntries(given) : undefined,
    };
    try {
      if (propose) {
        const { expect, ...content } = body;
        return await propose({ environment, items: [{ path: target, expect, [isPatch ? "patch" : "put"]: content }] });
      }
      const url = api`/environments/${environment}/secrets/${target}`;
      const { version } = await change<{ version: number }>(isPatch ? "PATCH" : "PUT", url, body);
      if (draft.form === "Text" && draft.text === draft.generated)
        await markGenerated(environment, target, version, draft.text.length);
      if (isNew) navigate(href(`secrets/${environment}/${target}`));
      return `Saved ${target} as v${version}.`;
    } catch (error) {
      if (!base || !isConflict(error)) throw error;
      const newest = await newestVersion();
      if (newest?.version === base.version) throw error;
      setNewer(newest);
      return undefined;
    }
  }

  return (
    <ChangeDialog
      mustPropose={mustPropose}
      title={isNew ? `${mustPropose ? "Propose a value" : "New secret"} in ${environment}` : `New version of ${path}`}
      submit={newer ? `Save on top of v${newer.version}` : "Save"}
      environment={environment}
      places={[{ environment, path: typedPath }]}
      onSubmit={submit}
    >
      {isNew && (
        <Field label="Path" name="path" initial={path} placeholder="e.g. app/database-password" required onText={setTypedPath} />
      )}
      <ValueInput
        draft={draft}
        onChange={setDraft}
        onReveal={isLive && !revealed && may("read", environment, path) ? reveal : undefined}
      />
      {empty.checkbox}
      {isPatch && !revealed && <p class="muted">Enter the fields to change or add. All others are kept.</p>}
      {mayHaveFields && !isPatch && (
        <Notice tone="warn" title="This replaces the whole value">
          <p>
            {base ? "Fields that you leave out are dropped." : "If it has fields, those that you leave out are dropped."} To keep
            them, choose Fields.
          </p>
        </Notice>
      )}
      {!isNew && !isLive && (base?.structured || listed?.structured) && (
        <Notice tone="warn" title="This replaces the whole value">
          <p>
            The newest version is {base?.state}, so fields that you leave out are dropped. To keep them, restore a version first.
          </p>
        </Notice>
      )}
      {mustPropose && <p class="muted">This replaces the whole value. Fields that you leave out are dropped.</p>}
      {isNew && !mustPropose && (
        <div class="fields">
          <Field label="Description" name="description" />
          <Field label="Type" name="type" options={SECRET_TYPES} />
        </div>
      )}
      {newer && (
        <Notice tone="warn" title="This secret changed while you were editing">
          <p>
            <Person principal={newer.created_by} /> wrote v{newer.version} <Time at={newer.created_at} />. Your text is not saved
            yet. If you save it, their version stays in the history.
          </p>
          <a href={href(`secrets/${environment}/${path}`, { tab: "versions" })} target="_blank">
            See their change in a new tab
          </a>
        </Notice>
      )}
    </ChangeDialog>
  );
}
