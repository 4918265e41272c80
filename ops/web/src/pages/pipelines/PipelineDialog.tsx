import { useState } from "preact/hooks";
import { api, change, get } from "../../api/client";
import { visibleProxies } from "../../api/proxies";
import { useViewer } from "../../api/session";
import type { Pipeline } from "../../api/types";
import { checkUnchanged } from "../../api/unchanged";
import { FormDialog } from "../../components/Dialog";
import { Checkbox, Field, type FormValues } from "../../components/Form";
import { NamePicker } from "../../components/NamePicker";
import { Picker } from "../../components/Picker";
import { duration, parseDuration, splitLines, splitList } from "../../lib/format";
import { useQuery } from "../../lib/hooks";

const ISSUERS = ["github", "gitlab", "buildkite", "circleci", "other"];

/** As on the command line, `/` is the whole environment. In the API that is an empty name, which nobody would see. */
export const folderNames = (folders: string[]): string[] => folders.map((folder) => folder || "/");
export const claimLines = (claims: Pipeline["bound_claims"]): string[] => Object.entries(claims).map((pair) => pair.join("="));

const parseFolders = (text: string) => splitLines(text).map((folder) => folder.replace(/^\//, ""));

function parseClaims(text: string): Pipeline["bound_claims"] {
  const claims = new Map<string, string>();
  for (const line of splitLines(text)) {
    const [, name, wanted] = /^([^=]+?)\s*=\s*(.+)$/.exec(line) ?? [];
    if (!name || !wanted) throw new Error(`"${line}" is not a bound claim. Write it like ref=refs/heads/main.`);
    if (claims.has(name)) throw new Error(`The claim ${name} is bound twice. To accept either value, write ${name}=["a","b"].`);
    claims.set(name, wanted);
  }
  return Object.fromEntries(claims);
}

/** The fields whose text has to be parsed. */
const PARSERS = {
  bound_claims: parseClaims,
  read_folders: parseFolders,
  write_folders: parseFolders,
  audiences: splitLines,
  proxies: splitList,
  policies: splitList,
  bound_cidrs: splitList,
  ttl_ms: parseDuration,
  hold_ms: parseDuration,
};
type Parsed = keyof typeof PARSERS;

const textsOf = (saved?: Pipeline): Record<Parsed, string> => ({
  bound_claims: claimLines(saved?.bound_claims ?? {}).join("\n"),
  read_folders: folderNames(saved?.read_folders ?? []).join("\n"),
  write_folders: folderNames(saved?.write_folders ?? []).join("\n"),
  audiences: saved?.audiences.join("\n") ?? "",
  proxies: saved?.proxies.join(", ") ?? "",
  policies: saved?.policies.join(", ") ?? "",
  bound_cidrs: saved?.bound_cidrs.join(", ") ?? "",
  ttl_ms: saved ? duration(saved.ttl_ms) : "1h",
  hold_ms: saved?.hold_ms ? duration(saved.hold_ms) : "",
});

function bodyOf(form: FormValues, saved?: Pipeline) {
  const texts = textsOf(saved);
  // A field that was not touched keeps its exact value: its text may be rounded, as 1h 30m is for 1h 30m 15s.
  const parse = (name: Parsed) => (saved && form.raw(name) === texts[name] ? saved[name] : PARSERS[name](form.raw(name)));
  return {
    ...Object.fromEntries(
      ["environment", "issuer", "url", "jwks_url", "jwks", "repository_id"].map((name) => [name, form.text(name)]),
    ),
    ...Object.fromEntries((Object.keys(PARSERS) as Parsed[]).map((name) => [name, parse(name)])),
    allow_pull_requests: form.has("allow_pull_requests"),
  };
}

function ProxyPicker({ environment, initial }: { environment: string; initial?: string[] }) {
  const viewer = useViewer();
  const proxies = useQuery(environment, () => visibleProxies(viewer, environment)).data ?? [];
  return (
    <Picker
      label="Proxies"
      name="proxies"
      options={proxies.map(({ name }) => ({ value: name }))}
      initial={initial}
      hint="A run uses their keys without seeing them."
    />
  );
}

/** Creates a pipeline, or edits `saved`. */
export function PipelineDialog({ saved }: { saved?: Pipeline }) {
  const environments = [...new Set([...(saved ? [saved.environment] : []), ...useViewer().environments.map(({ name }) => name)])];
  const [environment, setEnvironment] = useState(environments[0]);
  const [allowsPullRequests, setAllowsPullRequests] = useState(saved?.allow_pull_requests ?? false);
  const texts = textsOf(saved);
  const field = (name: Parsed) => ({ name, initial: texts[name] });
  async function submit(form: FormValues) {
    const [name, body] = [saved?.name ?? form.text("name"), bodyOf(form, saved)];
    checkUnchanged("pipeline", name, (await get<{ pipelines: Pipeline[] }>("/pipelines")).pipelines, saved);
    await change("PUT", api`/pipelines/${name}`, body);
    return `${saved ? "Saved" : "Created"} the pipeline ${name}.`;
  }
  return (
    <FormDialog
      title={saved ? `Edit pipeline ${saved.name}` : "New pipeline"}
      submit={saved?.paused ? "Save and resume" : saved ? "Save" : "Create"}
      environment={environment}
      onSubmit={submit}
    >
      <div class="fields">
        {!saved && <Field label="Name" name="name" required />}
        <Field label="CI system" name="issuer" options={ISSUERS} initial={saved?.issuer} />
        <Field label="Environment" name="environment" options={environments} onChoice={setEnvironment} />
      </div>
      {!saved && (
        <Field
          label="Repository id"
          name="repository_id"
          hint="The id of the repository or project, not its name. Or bind its owner's id below."
        />
      )}
      <Field
        label="Bound claims"
        {...field("bound_claims")}
        rows={2}
        placeholder="e.g. ref=refs/heads/main"
        hint='One NAME=VALUE on each line, with at least a ref or an environment. * stands for any text, and ["a","b"] for either value.'
      />
      <div class="fields">
        <Field label="Folders to read" {...field("read_folders")} rows={2} hint="One on each line. / is the whole environment." />
        <Field label="Folders to write" {...field("write_folders")} rows={2} hint="A run may also read and delete there." />
      </div>
      <ProxyPicker environment={environment ?? ""} initial={saved?.proxies} />
      <div class="fields">
        <Field label="Longest run" {...field("ttl_ms")} required hint="At most 24h." />
        <Field label="Hold after a failure" {...field("hold_ms")} hint="How long a failed run keeps read access." />
      </div>
      <Checkbox name="allow_pull_requests" checked={allowsPullRequests} onChange={setAllowsPullRequests}>
        Accept pull requests, whose code may come from a fork
      </Checkbox>
      <details>
        <summary>Issuer, keys, further policies and networks</summary>
        <div class="stack">
          <Field
            label="Issuer URL"
            name="url"
            initial={saved?.url}
            hint="The iss claim. Empty means the hosted service of GitHub, GitLab or Buildkite."
          />
          <Field
            label="Key set URL"
            name="jwks_url"
            initial={saved?.jwks_url}
            hint="Empty means the usual place below the issuer URL. Clear it when you change the issuer."
          />
          <Field
            label="Key set (JWKS)"
            name="jwks"
            initial={saved?.jwks}
            rows={2}
            hint="Public keys as JSON, instead of their URL."
          />
          <Field
            label="Audiences"
            {...field("audiences")}
            rows={2}
            hint="One on each line. Empty means holdfast, and for CircleCI the organization's id."
          />
          <div class="fields">
            <NamePicker label="Further policies" name="policies" from="policies" initial={saved?.policies} />
            <Field label="Networks" {...field("bound_cidrs")} placeholder="any" hint="Such as 10.0.0.0/8." />
          </div>
        </div>
      </details>
    </FormDialog>
  );
}
