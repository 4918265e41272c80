import { useRef, useState } from "preact/hooks";
import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import { useAllowEmpty } from "../../components/AllowEmpty";
import { ChangeDialog, type Propose } from "../../components/ChangeDialog";
import { Checkbox, Field, formValues, type FormValues } from "../../components/Form";
import { Notice } from "../../components/Layout";
import { Tags } from "../../components/Text";
import { count } from "../../lib/format";
import { canonical, readImport, withExistingNames } from "../../lib/import";
import { newPath } from "../../lib/paths";
import type { Contents } from "../../lib/reader/reader";
import { isEmptied, putOf, type Value } from "../../lib/values";
import { loadListing } from "./listing";
import { readMany } from "./read-many";

interface Imported {
  path: string;
  value: Value;
  exists: boolean;
}

async function existingPaths(environment: string): Promise<string[]> {
  const paths: string[] = [];
  const state = await loadListing(environment, (secrets) => paths.push(...secrets.map(({ path }) => path)));
  if (state !== "complete") throw new Error(`${environment} is too large for this page. Use holdfast import.`);
  return paths;
}

async function read(form: FormValues, existing: string[]): Promise<{ secrets: Imported[] } & Omit<Contents, "secrets">> {
  const file = form.file("file");
  if (file && form.text("text")) throw new Error("Choose a file or paste text, not both.");
  const prefix = form.text("folder").replace(/([^/])$/, "$1/");
  const names = new Set(existing.filter((path) => path.startsWith(prefix)).map((path) => path.slice(prefix.length)));
  const { secrets, ...findings } = await readImport(file ?? new Blob([form.raw("text")]));
  const named = withExistingNames(secrets, names);
  return { ...findings, secrets: named.map(([name, value]) => ({ path: prefix + name, value, exists: names.has(name) })) };
}

async function storedValues(environment: string, secrets: Imported[]): Promise<Map<string, Value | undefined>> {
  const paths = secrets.map(({ path }) => path);
  const stored = await readMany(environment, paths);
  return new Map(paths.map((path, index) => [path, stored[index]?.found?.value]));
}

export function ImportDialog({ environment, folder }: { environment: string; folder: string }) {
  const [paths, setPaths] = useState<string[]>([]);
  const [notes, setNotes] = useState<string[]>([]);
  const [hasPlaceholders, setHasPlaceholders] = useState(false);
  const empty = useAllowEmpty();
  const { may, reads } = useViewer();
  const list = async () => (may("list", environment) ? existingPaths(environment) : []);
  const listed = useRef<Promise<string[]> | undefined>(undefined);
  async function preview(form: HTMLFormElement | null) {
    const existing = await (listed.current ??= list().catch(() => []));
    const found = form ? await read(formValues(form), existing).catch(() => undefined) : undefined;
    setNotes(found?.notes ?? []);
    setHasPlaceholders(Boolean(found?.placeholders.length));
    setPaths(found?.secrets.map(({ path }) => path) ?? []);
  }
  async function submit(form: FormValues, propose?: Propose) {
    newPath(form.text("folder"), folder);
    const overwrite = form.has("overwrite");
    const { secrets, placeholders } = await read(form, await list());
    if (placeholders.length > 0 && !form.has("literal"))
      throw new Error(
        `${placeholders.join(", ")} may not hold the real value. Correct that, or choose to store the text as it is.`,
      );
    const comparable = secrets.filter(({ path, exists }) => exists && overwrite && reads(environment, path));
    const stored = await storedValues(environment, comparable);
    const unchanged = comparable.filter(({ path, value }) => canonical(stored.get(path)) === canonical(value));
    const changed = secrets.filter((one) => !unchanged.includes(one));
    const emptied = changed.filter(({ path, value, exists }) => exists && overwrite && isEmptied(value, stored.get(path)));
    empty.confirm(
      form,
      emptied.map(({ path }) => path),
    );
    // A secret that the user cannot list may exist, so an empty value only creates it.
    const mayReplace = ({ value, exists }: Imported) => overwrite && (exists || !isEmptied(value));
    const items = changed.map((one) => ({
      path: one.path,
      expect: mayReplace(one) ? undefined : { absent: true },
      put: putOf(one.value),
    }));
    if (items.length > 0 && propose) return propose({ environment, items });
    if (items.length > 0) await change("POST", api`/environments/${environment}/transactions`, { items });
    return `Imported ${count(items.length, "secret")}${unchanged.length > 0 ? `; ${unchanged.length} unchanged` : ""}.`;
  }
  return (
    <ChangeDialog
      title={`Import into ${environment}`}
      submit="Import"
      environment={environment}
      places={paths.map((path) => ({ environment, path }))}
      onSubmit={submit}
    >
      <div class="stack" onInput={(event) => preview(event.currentTarget.closest("form"))}>
        <Field
          label="File"
          name="file"
          type="file"
          hint="A .env file or a JSON object. Either all of its secrets are imported, or none."
        />
        <Field label="Or paste its text" name="text" rows={5} placeholder="e.g. DATABASE_URL=postgres://…" />
        <Field label="Folder" name="folder" initial={folder} placeholder="the top level" />
        <Checkbox name="overwrite">Add a new version where a secret has another value</Checkbox>
        {hasPlaceholders && <Checkbox name="literal">Store references, placeholders and encrypted text as they are</Checkbox>}
        {empty.checkbox}
      </div>
      {paths.length > 0 && (
        <p>
          {count(paths.length, "secret")}: <Tags items={paths} />
        </p>
      )}
      {notes.length > 0 && (
        <Notice tone="warn" title="Check these values">
          {notes.map((note) => (
            <p key={note}>{note}</p>
          ))}
        </Notice>
      )}
    </ChangeDialog>
  );
}
