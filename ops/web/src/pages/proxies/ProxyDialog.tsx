import { useState } from "preact/hooks";
import { api, change } from "../../api/client";
import type { Viewer } from "../../api/permissions";
import { listProxies, proxyHref, type CredentialProxy } from "../../api/proxies";
import { useViewer } from "../../api/session";
import { checkUnchanged } from "../../api/unchanged";
import { FormDialog } from "../../components/Dialog";
import { Choice, Field, type FormValues } from "../../components/Form";
import { Notice } from "../../components/Layout";
import { Picker, type Option } from "../../components/Picker";
import { duration, splitLines } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { newPath } from "../../lib/paths";
import { navigate } from "../../lib/router";
import { loadListing } from "../secrets/listing";

const SCHEMES = ["Bearer token", "Other header", "Basic authentication"] as const;
const BEARER = "Authorization: Bearer";

const windowOf = (saved?: CredentialProxy) => (saved?.rate_limit ? duration(saved.rate_window_ms) : "1m");

function rateOf(form: FormValues, saved?: CredentialProxy) {
  const calls = form.text("rate_limit");
  if (!calls) return {};
  if (!/^[1-9]\d{0,8}$/.test(calls)) throw new Error(`"${calls}" is not a number of calls. Leave it empty for no limit.`);
  // A window that was not touched keeps its exact value: its text may be rounded.
  const isKept = saved?.rate_limit && form.raw("rate_window") === windowOf(saved);
  return { rate_limit: Number(calls), rate_window_ms: isKept ? saved.rate_window_ms : form.duration("rate_window") };
}

/** The form has only the fields of its scheme. The others are sent empty. */
const bodyOf = (form: FormValues, saved?: CredentialProxy) => ({
  ...Object.fromEntries(["secret", "field", "url", "header", "basic_user"].map((name) => [name, form.text(name)])),
  upstream_ca: form.text("upstream_ca") && form.raw("upstream_ca"),
  allow: splitLines(form.raw("allow")),
  variables: form.list("variables"),
  url_variables: splitLines(form.raw("url_variables")),
  ...rateOf(form, saved),
});

/** Only someone who may read a secret can put it behind a proxy. */
async function readableSecrets({ may, reads }: Viewer, environment: string): Promise<Option[]> {
  const paths: string[] = [];
  if (may("list", environment)) await loadListing(environment, (secrets) => paths.push(...secrets.map(({ path }) => path)));
  return paths.filter((path) => reads(environment, path)).map((value) => ({ value }));
}

function Scheme({ saved }: { saved?: CredentialProxy }) {
  const isBearer = [BEARER, ""].includes(saved?.header ?? "");
  const [scheme, setScheme] = useState<(typeof SCHEMES)[number]>(
    saved?.basic_user ? "Basic authentication" : isBearer ? "Bearer token" : "Other header",
  );
  return (
    <>
      <fieldset>
        <legend>Send the key as</legend>
        <Choice label="Ways to send the key" options={SCHEMES} value={scheme} onChange={setScheme} />
      </fieldset>
      {scheme === "Other header" && (
        <Field
          label="Header"
          name="header"
          required
          initial={isBearer ? "" : saved?.header}
          hint="Its name, such as x-api-key, or its name and a prefix, such as Authorization: token. Do not enter the key."
        />
      )}
      {scheme === "Basic authentication" && (
        <Field label="User name" name="basic_user" required initial={saved?.basic_user} hint="The key is this user's password." />
      )}
    </>
  );
}

function Options({ saved }: { saved?: CredentialProxy }) {
  return (
    <details>
      <summary>Rate limit, base URL and private CA</summary>
      <div class="stack">
        <div class="fields">
          <Field label="Calls per caller" name="rate_limit" initial={String(saved?.rate_limit || "")} placeholder="no limit" />
          <Field label="Within" name="rate_window" initial={windowOf(saved)} />
        </div>
        <Field
          label="Base URL variables"
          name="url_variables"
          rows={2}
          initial={saved?.url_variables.join("\n")}
          hint="For clients that ignore HTTPS_PROXY. One NAME or NAME=/PATH on each line, such as OPENAI_BASE_URL=/v1."
        />
        <Field
          label="CA certificates of the server"
          name="upstream_ca"
          rows={2}
          initial={saved?.upstream_ca}
          hint="As PEM. Only these are then trusted. Empty means the CAs that the node trusts."
        />
      </div>
    </details>
  );
}

/** Creates a proxy, or edits `saved`. */
export function ProxyDialog({ environment, saved }: { environment: string; saved?: CredentialProxy }) {
  const viewer = useViewer();
  const secrets = useQuery(environment, () => readableSecrets(viewer, environment)).data ?? [];
  async function submit(form: FormValues) {
    const [name, secret] = [saved?.name ?? form.text("name"), form.text("secret")];
    // A key that was pasted in place of its path would be in the audit log.
    if (secret !== saved?.secret && !secrets.some(({ value }) => value === secret)) newPath(secret);
    const body = bodyOf(form, saved);
    checkUnchanged("proxy", name, await listProxies(environment), saved);
    await change("PUT", api`/environments/${environment}/proxies/${name}`, body);
    if (!saved) navigate(proxyHref({ environment, name }));
    return `${saved ? "Saved" : "Created"} the proxy ${name}.`;
  }
  return (
    <FormDialog
      title={saved ? `Edit proxy ${saved.name}` : "New proxy"}
      submit={saved?.paused ? "Save and resume" : saved ? "Save" : "Create"}
      environment={environment}
      onSubmit={submit}
    >
      {saved?.paused && (
        <Notice tone="warn" title="Saving resumes this paused proxy">
          <p>Check that its server is the right one: calls send the key there again.</p>
        </Notice>
      )}
      {!saved && <Field label="Name" name="name" required />}
      <Picker label="Secret" name="secret" options={secrets} initial={saved && [saved.secret]} isSingle required />
      <div class="fields">
        <Field label="Field" name="field" initial={saved?.field} placeholder="the whole value" />
        <Field label="Server" name="url" required initial={saved?.url} placeholder="e.g. https://api.example.com" />
      </div>
      <Field
        label="Allowed requests"
        name="allow"
        required
        rows={2}
        initial={saved?.allow.join("\n")}
        placeholder="e.g. POST /v1/*"
        hint="One METHOD PATH on each line. Callers can do all that these allow, so leave out any that create or return keys."
      />
      <Scheme saved={saved} />
      <Field
        label="Placeholder variables"
        name="variables"
        initial={saved?.variables.join(", ")}
        hint="For clients that do not start without a key, such as OPENAI_API_KEY."
      />
      <Options saved={saved} />
      <Notice tone="info" title="Saving is recorded as seeing the key">
        <p>You choose where the key is sent, so the audit log counts you as someone who knows it. Callers only use it.</p>
      </Notice>
    </FormDialog>
  );
}
