// Creates a secret, or writes a new version. Every write names the version that it is based on.
import { useId, useState } from "preact/hooks";
import { api, ApiError, change, get, readValue } from "../../api/client";
import type { History, Version } from "../../api/types";
import { FormDialog } from "../../components/Dialog";
import { Checkbox, Choice, Field, type FormValues } from "../../components/Form";
import { Notice } from "../../components/Layout";
import { Problem } from "../../components/Problem";
import { Time } from "../../components/Text";
import { useAction } from "../../lib/hooks";
import { parseObject } from "../../lib/json";
import { href, navigate } from "../../lib/router";
import { asText, fileValue, generate, isBinary, type Value } from "../../lib/values";
import { writeWarning } from "../../lib/warnings";

export const SECRET_TYPES = ["generic", "password", "api-key", "token", "ssh-key", "tls", "database"];
const FORMS = ["Text", "Fields", "File"] as const;

interface Draft {
  form: (typeof FORMS)[number];
  text: string;
}

function ValueInput({ draft, onChange, read }: { draft: Draft; onChange: (draft: Draft) => void; read?: () => Promise<Value> }) {
  const [isShown, setShown] = useState(true);
  const [id, action] = [useId(), useAction()];
  async function loadCurrent() {
    const value = (await read?.()) ?? "";
    // A text area would turn CRLF into LF.
    if (isBinary(value) || asText(value).includes("\r"))
      throw new Error("This value is binary or has carriage returns. Replace it with a file.");
    onChange({ form: typeof value === "string" ? "Text" : "Fields", text: asText(value) });
  }
  return (
    <>
      <div class="spread">
        <Choice label="Form of the value" options={FORMS} value={draft.form} onChange={(form) => onChange({ ...draft, form })} />
        <div class="actions">
          {read && !draft.text && (
            <button type="button" onClick={() => action.run(loadCurrent)}>
              Reveal and edit the current value
            </button>
          )}
          {draft.form === "Text" && (
            <button
              type="button"
              onClick={() => {
                setShown(false);
                onChange({ ...draft, text: generate() });
              }}
            >
              Generate
            </button>
          )}
        </div>
      </div>
      <Problem error={action.error} />
      {draft.form === "File" ? (
        <Field label="Value" name="file" type="file" required hint="Its exact bytes are stored, up to 1 MiB." />
      ) : (
        <div class="field">
          <label for={id}>Value</label>
          <textarea
            id={id}
            class={isShown ? "" : "masked"}
            rows={draft.form === "Text" ? 3 : 7}
            required
            spellcheck={false}
            autocapitalize="off"
            autoComplete="off"
            placeholder={draft.form === "Fields" ? '{"user": "app", "password": "…"}' : ""}
            value={draft.text}
            onInput={(event) => onChange({ ...draft, text: event.currentTarget.value })}
          />
          <Checkbox checked={!isShown} onChange={(isMasked) => setShown(!isMasked)}>
            Mask while I type
          </Checkbox>
          {draft.form === "Text" && draft.text !== draft.text.trim() && (
            <small class="notice warn">The value starts or ends with a space or line break, which is stored too.</small>
          )}
        </div>
      )}
    </>
  );
}

export function WriteDialog({ environment, path, base }: { environment: string; path: string; base?: Version }) {
  const [draft, setDraft] = useState<Draft>({ form: base?.structured ? "Fields" : "Text", text: "" });
  const [newer, setNewer] = useState<Version | undefined>(undefined);
  async function submit(form: FormValues) {
    const [target, file] = [base ? path : form.text("path"), form.file("file")];
    const value = file ? await fileValue(file) : draft.form === "Fields" ? parseObject(draft.text) : draft.text;
    // Metadata needs its own permission, so none is sent unless the user gave some.
    const given = Object.entries({
      description: form.text("description"),
      type: form.text("type").replace("generic", ""),
    }).filter(([, text]) => text);
    const body = {
      value,
      expect: base ? { version: (newer ?? base).version } : { absent: true },
      metadata: given.length > 0 ? Object.fromEntries(given) : undefined,
    };
    try {
      const saved = await change<{ version: number; warning?: string }>(
        "PUT",
        api`/environments/${environment}/secrets/${target}`,
        body,
      );
      if (!base) navigate(href(`secrets/${environment}/${target}`));
      return `Saved ${target} as v${saved.version}. ${writeWarning(saved.warning)}`;
    } catch (error) {
      if (!base || !(error instanceof ApiError) || error.problem.reason !== "conflict") throw error;
      const { secret, versions } = await get<History>(api`/environments/${environment}/history/${path}`);
      if (secret.newest_version === (newer ?? base).version) throw error;
      setNewer(versions.find(({ version }) => version === secret.newest_version));
      return undefined;
    }
  }
  return (
    <FormDialog
      title={base ? `New version of ${path}` : `New secret in ${environment}`}
      submit={newer ? `Save on top of v${newer.version}` : "Save"}
      environment={environment}
      onSubmit={submit}
    >
      {!base && <Field label="Path" name="path" initial={path} placeholder="app/database-password" required />}
      <ValueInput
        draft={draft}
        onChange={setDraft}
        read={base?.state === "live" ? () => readValue(environment, path, base.version) : undefined}
      />
      {!base && (
        <div class="fields">
          <Field label="Description" name="description" />
          <Field label="Type" name="type" options={SECRET_TYPES} />
        </div>
      )}
      {newer && (
        <Notice tone="warn" title="This secret changed while you were editing">
          <p>
            {newer.created_by} wrote v{newer.version} <Time at={newer.created_at} />. Your text is not saved yet. If you save it,
            their version stays in the history.
          </p>
          <a href={href(`secrets/${environment}/${path}`, { tab: "versions" })} target="_blank">
            See their change in a new tab
          </a>
        </Notice>
      )}
    </FormDialog>
  );
}
