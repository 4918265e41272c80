import { useState } from "preact/hooks";
import { listedMounts, startSso, withLdap, withPassword } from "../../api/logins";
import { logIn } from "../../api/session";
import { Choice, Field, formValues, type FormValues } from "../../components/Form";
import { Problem } from "../../components/Problem";
import { useAction, useQuery } from "../../lib/hooks";
import { href, route } from "../../lib/router";
import { codeOf } from "../account/credentials";

const METHODS = ["Password", "Token", "LDAP", "SSO"] as const;
type Method = (typeof METHODS)[number];

const mountOf = (form: FormValues) => form.text("mount") || form.text("listed");

function logInWith(method: Method, form: FormValues): Promise<void> {
  if (method === "Token") return logIn(form.text("token"), { isOwned: false });
  if (method === "LDAP") return withLdap(mountOf(form), form.text("user"), form.raw("password"));
  if (method === "SSO") return startSso(mountOf(form), form.text("role"));
  return withPassword(form.text("user"), form.raw("password"), codeOf(form));
}

const LAST_METHOD = "holdfast.login-method";
const mountKey = (method: Method) => `holdfast.mount.${method}`;

/** The mounts that the cluster lists need no typing. `mount` is preselected. */
function MountFields({ method, mount, listed }: { method: Method; mount: string; listed: string[] }) {
  const role = method === "SSO" && <Field label="Role" name="role" hint="Leave it empty for the default role." />;
  if (listed.length === 0)
    return (
      <>
        {role}
        <Field label="Mount path" name="mount" initial={mount} required />
      </>
    );
  const isListed = listed.includes(mount);
  return (
    <>
      {listed.length > 1 ? (
        <Field label="Provider" name="listed" options={listed} initial={isListed ? mount : undefined} />
      ) : (
        <input type="hidden" name="listed" value={listed[0]} />
      )}
      <details open={!isListed}>
        <summary>More options</summary>
        <div class="stack">
          {role}
          <Field
            label="Mount path"
            name="mount"
            initial={isListed ? "" : mount}
            hint="For a provider that is not offered here."
          />
        </div>
      </details>
    </>
  );
}

/** With `mustStay`, single sign-on uses another tab, because leaving this one would lose unsaved work. */
export function LoginForm({ notice, mustStay }: { notice?: string; mustStay?: boolean }) {
  const linkedMount = route.get().query.get("sso");
  // Without this list, the form asks for the mount path.
  const offered = useQuery("listed", listedMounts).data;
  const [chosen, setMethod] = useState(linkedMount ? "SSO" : METHODS.find((name) => name === localStorage.getItem(LAST_METHOD)));
  const method: Method = chosen ?? (offered?.SSO[0] ? "SSO" : "Password");
  const hasMount = method === "LDAP" || method === "SSO";
  const listed = (hasMount && offered?.[method]) || [];
  const linked = method === "SSO" ? linkedMount : null;
  const mount = linked ?? localStorage.getItem(mountKey(method)) ?? listed[0] ?? (method === "LDAP" ? "ldap" : "oidc");
  const action = useAction();
  function submit(event: SubmitEvent & { currentTarget: HTMLFormElement }) {
    event.preventDefault();
    const form = formValues(event.currentTarget);
    localStorage.setItem(LAST_METHOD, method);
    void action.run(async () => {
      await logInWith(method, form);
      if (hasMount) localStorage.setItem(mountKey(method), mountOf(form));
    });
  }
  return (
    <div class="card stack">
      <h1>Log in</h1>
      {notice && (
        <p class="notice info" role="status">
          {notice}
        </p>
      )}
      <Choice label="Login method" options={METHODS} value={method} onChange={setMethod} />
      {mustStay && method === "SSO" ? (
        <a class="button primary" href={href("login", { sso: mount })} target="_blank">
          Log in in a new tab, and come back
        </a>
      ) : (
        <form key={method} class="stack" onInput={() => setMethod(method)} onSubmit={submit}>
          {(method === "Password" || method === "LDAP") && (
            <>
              <Field label="User name" name="user" autoComplete="username" required />
              <Field label="Password" name="password" type="password" autoComplete="current-password" required />
            </>
          )}
          {method === "Password" && (
            <Field
              label="One-time code"
              name="code"
              autoComplete="one-time-code"
              hint="Only if you have a second factor. A recovery code works too."
            />
          )}
          {method === "Token" && (
            <Field
              label="Token"
              name="token"
              type="password"
              required
              hint="A new cluster's first token is in the file root-token."
            />
          )}
          {hasMount && <MountFields method={method} mount={mount} listed={listed} />}
          <Problem error={action.error} />
          <button class="primary" aria-busy={action.isBusy}>
            {method === "SSO" ? "Continue to your provider" : "Log in"}
          </button>
        </form>
      )}
    </div>
  );
}
