import { useState } from "preact/hooks";
import { startSso, withLdap, withPassword } from "../../api/logins";
import { logIn } from "../../api/session";
import { Choice, Field, formValues, type FormValues } from "../../components/Form";
import { Problem } from "../../components/Problem";
import { useAction } from "../../lib/hooks";

const METHODS = ["Password", "Token", "LDAP", "SSO"] as const;
type Method = (typeof METHODS)[number];

function logInWith(method: Method, form: FormValues): Promise<void> {
  if (method === "Token") return logIn(form.text("token"), { isOwned: false });
  if (method === "LDAP") return withLdap(form.text("mount"), form.text("user"), form.raw("password"));
  if (method === "SSO") return startSso(form.text("mount"), form.text("role"));
  return withPassword(form.text("user"), form.raw("password"), form.raw("code").replaceAll(/\s/g, ""));
}

export function LoginForm({ notice }: { notice?: string }) {
  const [method, setMethod] = useState<Method>("Password");
  const action = useAction();
  function submit(event: SubmitEvent & { currentTarget: HTMLFormElement }) {
    event.preventDefault();
    const form = formValues(event.currentTarget);
    void action.run(() => logInWith(method, form));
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
      <form key={method} class="stack" onSubmit={submit}>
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
        {method === "SSO" && <Field label="Role" name="role" hint="Leave it empty for the default role." />}
        {(method === "LDAP" || method === "SSO") && (
          <Field label="Mount path" name="mount" initial={method === "LDAP" ? "ldap" : "oidc"} required />
        )}
        <Problem error={action.error} />
        <button class="primary" aria-busy={action.isBusy}>
          {method === "SSO" ? "Continue to your provider" : "Log in"}
        </button>
      </form>
    </div>
  );
}
