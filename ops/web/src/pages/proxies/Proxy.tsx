import type { ComponentChildren } from "preact";
import { api, change } from "../../api/client";
import { policyPath, runCommand, type CredentialProxy } from "../../api/proxies";
import { useViewer } from "../../api/session";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Card, Facts, Notice, Page } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Badge, Command, Message, Tags, Time } from "../../components/Text";
import { count, duration, sentence, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";
import { Callers } from "./Callers";
import { RequiresProxies } from "./Proxies";
import { ProxyDialog } from "./ProxyDialog";
import { ProxyState } from "./ProxyTable";

const secretHref = ({ environment, secret }: CredentialProxy) => href(`secrets/${environment}/${secret}`);

/** A space follows the prefix, unless that ends with `=`. */
const headerLine = (header: string) => header + (header.includes(":") ? "" : ":") + (header.endsWith("=") ? "KEY" : " KEY");

function DeleteDialog({ environment, name, secret }: CredentialProxy) {
  async function submit() {
    await change("DELETE", api`/environments/${environment}/proxies/${name}`);
    navigate(href(`proxies/${environment}`));
    return `Deleted the proxy ${name}.`;
  }
  return (
    <FormDialog title={`Delete the proxy ${name}?`} submit="Delete" environment={environment} isDangerous onSubmit={submit}>
      <p>The next call of each program that uses it is refused. The secret {secret} stays.</p>
    </FormDialog>
  );
}

/** Why calls are refused, and who can do what about it. */
function Refusal({ mayEdit, ...proxy }: CredentialProxy & { mayEdit: boolean }) {
  const { environment, name, paused, blocked } = proxy;
  if (paused)
    return (
      <Notice tone="warn" title="This proxy is paused, and refuses every call">
        <p>
          Offboarding or a restore has paused it.{" "}
          {mayEdit
            ? "Choose Edit, check that its server is the right one, and save to resume it."
            : `Someone with governance on ${environment}:${policyPath(name)} who may read its secret can resume it.`}
        </p>
      </Notice>
    );
  if (!blocked) return null;
  return (
    <Notice tone="bad" title="This proxy refuses every call">
      <p>
        <Message text={sentence(blocked)} />
      </p>
      <p>
        Calls work again as soon as that is resolved. Check <a href={secretHref(proxy)}>its secret</a>
        {mayEdit ? ", or choose Edit to pick another one." : ", or ask its owner."}
      </p>
    </Notice>
  );
}

function HowToUse(proxy: CredentialProxy) {
  const { environment, name, caller_can_use, caller_can_read } = proxy;
  const rule = <code class="inline">{`${environment}:${policyPath(name)}:use`}</code>;
  return (
    <Card title="Use it">
      <div class="stack setup">
        <Command>{runCommand(proxy)}</Command>
        {caller_can_use ? (
          <p class="muted">You may use it. Others need a policy with the rule {rule}.</p>
        ) : (
          <p>
            You may not use it. <a href="#/approvals/changes">Request a policy</a> with the rule {rule}.
          </p>
        )}
        {caller_can_use && caller_can_read && (
          <>
            <p class="muted">
              Your login can also read the secret, and so can a program that finds your saved login. Where a coding agent runs,
              use a token that can only call this proxy instead:
            </p>
            <Command>{shell`holdfast token create --use-only --proxy ${name} --bind-env ${environment}`}</Command>
          </>
        )}
      </div>
    </Card>
  );
}

function Settings({ children, ...proxy }: CredentialProxy & { children: ComponentChildren }) {
  const { header, basic_user, variables, url_variables, rate_limit, owner, owner_state } = proxy;
  return (
    <Card title="Settings" actions={children}>
      <Facts
        items={{
          State: <ProxyState {...proxy} />,
          Server: <code>{proxy.url}</code>,
          "Allowed requests": <Tags items={proxy.allow} />,
          Secret: <a href={secretHref(proxy)}>{proxy.secret}</a>,
          Field: proxy.field,
          "Sent as": basic_user ? `the password of ${basic_user}, by basic authentication` : <code>{headerLine(header)}</code>,
          "Placeholder variables": variables.length > 0 && <Tags items={variables} />,
          "Base URL variables": url_variables.length > 0 && <Tags items={url_variables} />,
          "Rate limit": rate_limit > 0 ? `${count(rate_limit, "call")} in ${duration(proxy.rate_window_ms)} per caller` : "none",
          "Trusted CAs": proxy.upstream_ca ? "only its own" : "those of the node",
          Owner: (
            <>
              <Person principal={owner} />{" "}
              {["disabled", "deleted"].includes(owner_state) && <Badge tone="warn">{owner_state}</Badge>}
            </>
          ),
          Changed: <Time at={proxy.updated_at} />,
        }}
      />
    </Card>
  );
}

function Contents({ environment, name }: { environment: string; name: string }) {
  const { may } = useViewer();
  const query = useQuery<CredentialProxy>(api`/environments/${environment}/proxies/${name}`);
  const mayDelete = may("governance", environment, policyPath(name));
  const mayEdit = mayDelete && may("read", environment);
  return (
    <Loaded query={query}>
      {(proxy) => (
        <>
          <Refusal {...proxy} mayEdit={mayEdit} />
          <HowToUse {...proxy} />
          <Settings {...proxy}>
            {mayEdit && (
              <DialogButton label="Edit">
                <ProxyDialog environment={environment} saved={proxy} />
              </DialogButton>
            )}
            {mayDelete && (
              <DialogButton label="Delete">
                <DeleteDialog {...proxy} />
              </DialogButton>
            )}
          </Settings>
          <Callers {...proxy} />
        </>
      )}
    </Loaded>
  );
}

export function ProxyPage({ environment, name }: { environment: string; name: string }) {
  return (
    <Page
      title={`Proxy ${name}`}
      environment={environment}
      crumbs={[["Proxies", href(`proxies/${environment}`)]]}
      command={shell`holdfast proxy get ${name} -e ${environment}`}
    >
      <RequiresProxies environment={environment} name={name}>
        <Contents environment={environment} name={name} />
      </RequiresProxies>
    </Page>
  );
}
