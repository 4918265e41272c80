import { useRef, useState } from "preact/hooks";
import { nodeUrl, publicLink } from "../../api/address";
import { call, refresh } from "../../api/client";
import { CLI_REDIRECT, loadProviders, ssoPath, type Provider, type SsoSettings } from "../../api/providers";
import { checkSameFields, existsError } from "../../api/unchanged";
import { FormDialog, openDialog } from "../../components/Dialog";
import { Checkbox, Field, type FormValues } from "../../components/Form";
import { NamePicker } from "../../components/NamePicker";
import { CopyButton } from "../../components/Text";
import { SsoReadyDialog } from "./SsoReadyDialog";

/** For a new role, a field that has a default is left out if it is empty. */
function requestOf(form: FormValues, hasRole: boolean) {
  const texts = ["url", "client_id", "client_secret", "ca_pem", "user_claim"].map((name) => [name, form.text(name)] as const);
  const lines = (name: string) =>
    form
      .text(name)
      .split(/\s*\n\s*/)
      .filter(Boolean);
  const withDefaults = { groups_claim: form.text("groups_claim"), scopes: form.list("scopes"), mfa_claims: lines("mfa_claims") };
  return {
    ...Object.fromEntries(texts),
    ...Object.fromEntries(Object.entries(withDefaults).filter(([, value]) => hasRole || value.length > 0)),
    required_claims: lines("required_claims"),
    policies: form.list("policies"),
    allow_any_account: form.has("anyone"),
    redirect_uris: [nodeUrl("/ui/")],
  };
}

function RedirectUri({ uri, of }: { uri: string; of: string }) {
  return (
    <div class="value-row">
      <code class="value">{uri}</code>
      <CopyButton text={uri} label={`Copy the redirect URI of ${of}`} />
    </div>
  );
}

export function SsoDialog({ saved }: { saved?: Provider }) {
  const settings = saved?.settings;
  const hasRole = Boolean(settings?.role);
  const empty = hasRole ? "none" : "the default";
  const [isListed, setListed] = useState(!settings?.enabled || settings.listed);
  // After a failure, the next attempt continues with the mount that this dialog has begun.
  const begun = useRef<string>(null);
  async function checkUnchanged(mount: string) {
    const current = (await loadProviders()).find((other) => other.mount === mount);
    if (saved) checkSameFields("provider", mount, current, saved);
    else if (current) throw existsError("provider", mount);
  }
  async function submit(form: FormValues) {
    const mount = saved?.mount ?? form.text("mount").replaceAll(/^\/+|\/+$/g, "");
    if (begun.current !== mount) await checkUnchanged(mount);
    begun.current = mount;
    const body = { ...requestOf(form, hasRole), listed: isListed };
    // A failed save may have stored its first steps.
    const stored = await call<SsoSettings>("POST", ssoPath(mount), { body }).finally(refresh);
    openDialog(<SsoReadyDialog mount={mount} hasGroups={stored.groups_claim !== ""} />);
    return `Single sign-on is set up at ${mount}.`;
  }
  return (
    <FormDialog title={saved ? `Edit single sign-on at ${saved.mount}` : "Set up single sign-on"} submit="Save" onSubmit={submit}>
      <p>
        At your OpenID Connect provider, register a confidential client with these redirect URIs, for the web UI and the command
        line:
      </p>
      <RedirectUri uri={publicLink()} of="the web UI" />
      <RedirectUri uri={CLI_REDIRECT} of="the command line" />
      <div class="fields">
        <Field label="Issuer URL" name="url" initial={settings?.url} placeholder="e.g. https://example.okta.com" required />
        {!saved && <Field label="Mount path" name="mount" initial="oidc" required />}
      </div>
      <div class="fields">
        <Field label="Client id" name="client_id" initial={settings?.client_id} required />
        <Field
          label="Client secret"
          name="client_secret"
          type="password"
          autoComplete="new-password"
          required={!settings?.client_id}
          placeholder={settings?.client_id ? "unchanged" : undefined}
        />
      </div>
      <div class="fields">
        <Field
          label="Scopes"
          name="scopes"
          initial={settings?.scopes.join(", ")}
          placeholder={empty}
          hint="The default is profile and email, and groups if the provider offers that scope."
        />
        <Field
          label="Groups claim"
          name="groups_claim"
          initial={settings?.groups_claim}
          placeholder={empty}
          hint="The default is groups. Needed to map the provider's groups to policies."
        />
      </div>
      <div class="fields">
        <Field
          label="Required claims"
          name="required_claims"
          initial={settings?.required_claims.join("\n")}
          rows={2}
          placeholder="none"
          hint="One on each line, such as groups=developers. Repeat a claim to accept any of several values."
        />
        <Field
          label="Claims that prove a second factor"
          name="mfa_claims"
          initial={settings?.mfa_claims.join("\n")}
          rows={2}
          placeholder={empty}
          hint="One on each line; any match is enough. The default is amr=mfa."
        />
      </div>
      <NamePicker
        label="Policies"
        name="policies"
        from="policies"
        initial={settings?.policies}
        hint="For everyone who logs in. Leave it empty to give access only by group."
      />
      <Checkbox name="anyone">Without required claims, give the policies to every account at the provider</Checkbox>
      <Checkbox checked={isListed} onChange={setListed}>
        Offer it on the login page and to the command line
      </Checkbox>
      <details>
        <summary>User claim and CA</summary>
        <div class="stack">
          <Field
            label="User claim"
            name="user_claim"
            initial={settings?.user_claim}
            placeholder={hasRole ? "unchanged" : empty}
            hint="The default is sub. It identifies the account, so it must never change. Pages show the name or email address instead."
          />
          <Field
            label="CA certificates"
            name="ca_pem"
            initial={settings?.ca_pem}
            rows={3}
            hint="PEM. Empty means the system's trusted CAs."
          />
        </div>
      </details>
    </FormDialog>
  );
}
