import { api, get } from "../../api/client";
import { warn } from "../../api/warnings";
import { FormDialog } from "../../components/Dialog";
import { Field } from "../../components/Form";
import { formatDotenv } from "../../lib/export";
import { count, number } from "../../lib/format";
import { download, type Value } from "../../lib/values";
import { readMany } from "./read-many";

const DOWNLOAD_SECRETS_MAX = 1000;

async function downloadFolder(environment: string, folder: string): Promise<string> {
  const { entries, next_cursor } = await get<{ entries: { path: string }[]; next_cursor: string }>(
    api`/environments/${environment}/secrets?recursive=true&names_only=true&limit=${DOWNLOAD_SECRETS_MAX}&prefix=${folder}`,
  );
  if (next_cursor)
    throw new Error(
      `There are more than ${number(DOWNLOAD_SECRETS_MAX)} secrets. Choose a smaller folder, or use holdfast export.`,
    );
  const [secrets, refusals] = [[] as [string, Value][], [] as string[]];
  const paths = entries.map(({ path }) => path);
  const results = await readMany(environment, paths);
  for (const [index, path] of paths.entries()) {
    const { found, refused } = results[index] ?? {};
    if (found) secrets.push([path.slice(folder.length), found.value]);
    else refusals.push(`${path} was left out: ${refused?.detail}`);
  }
  const { lines, remarks } = formatDotenv(secrets);
  if (lines.length === 0) throw new Error(`There is nothing to download. ${refusals[0] ?? remarks[0] ?? ""}`);
  download(`${[environment, ...folder.split("/")].filter(Boolean).join("-")}.env`, lines.join(""));
  warn("download", [...refusals, ...remarks]);
  return `Downloaded ${count(lines.length, "variable")}.`;
}

export function DownloadDialog({ environment, folder }: { environment: string; folder: string }) {
  return (
    <FormDialog
      title={`Download from ${environment}`}
      submit="Download"
      environment={environment}
      onSubmit={(form) => downloadFolder(environment, form.text("folder").replace(/[^/]$/, "$&/"))}
    >
      <Field
        label="Folder"
        name="folder"
        initial={folder}
        hint="The paths that you may list below it become variables: db/api-key becomes DB_API_KEY."
      />
      <p>The file is not encrypted. The audit log records a read of each secret.</p>
    </FormDialog>
  );
}
