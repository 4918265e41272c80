import { exchange, refresh } from "../../api/client";
import { mayWrite, VAULT_ENVIRONMENT } from "../../api/permissions";
import { isBroken, loadProviders, mountEntry, type Provider } from "../../api/providers";
import { useViewer } from "../../api/session";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Card, Empty } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Tags } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { GrantList } from "./Grants";
import { Scim } from "./Scim";
import { claimLines, SsoDialog } from "./SsoDialog";
import { SsoReadyDialog } from "./SsoReadyDialog";

async function remove(mount: string): Promise<string> {
  await exchange("DELETE", mountEntry(mount));
  refresh();
  return `Removed single sign-on at ${mount}.`;
}

function State(provider: Provider) {
  const { mount, isDenied, config, role } = provider;
  const broken = useQuery(role ? mount : null, () => isBroken(provider));
  if (isDenied) return <Badge>no access</Badge>;
  if (!role) return <Badge tone="warn">{config ? "no default role" : "incomplete"}</Badge>;
  return broken.data ? <Badge tone="warn">role not enabled: save it again</Badge> : null;
}

function Providers() {
  const { may } = useViewer();
  const query = useQuery("providers", loadProviders);
  return (
    <Card
      title="Single sign-on"
      actions={
        mayWrite(may, VAULT_ENVIRONMENT) && (
          <DialogButton label="Set up single sign-on" icon="plus" kind="primary">
            <SsoDialog />
          </DialogButton>
        )
      }
    >
      <Loaded query={query}>
        {(providers) => (
          <Table
            label="Identity providers"
            rows={providers}
            empty={
              <Empty icon="access" title="No identity provider yet">
                Let people log in through Okta, Entra ID, Google, Keycloak or another OpenID Connect provider.
              </Empty>
            }
            columns={{
              Provider: (provider) => (
                <>
                  <strong>{provider.mount}</strong> <State {...provider} />
                  <small class="muted">{provider.config?.oidc_discovery_url}</small>
                </>
              ),
              "Required claims": ({ role }) => role && <Tags items={claimLines(role.bound_claims)} />,
              "Second factor": ({ role }) => role && <Tags items={claimLines(role.mfa_claims)} />,
              Access: ({ role }) => role && <GrantList policies={role.token_policies ?? []} />,
              Actions: (provider) =>
                !provider.isDenied && (
                  <>
                    <DialogButton label="How to log in" about={`at ${provider.mount}`}>
                      <SsoReadyDialog mount={provider.mount} hasGroups={Boolean(provider.role?.groups_claim)} />
                    </DialogButton>
                    {may("update", VAULT_ENVIRONMENT) && (
                      <DialogButton label="Edit" about={provider.mount}>
                        <SsoDialog saved={provider} />
                      </DialogButton>
                    )}
                    {may("delete", VAULT_ENVIRONMENT) && (
                      <DialogButton label="Remove" about={provider.mount}>
                        <FormDialog
                          title={`Remove single sign-on at ${provider.mount}?`}
                          submit="Remove"
                          isDangerous
                          onSubmit={() => remove(provider.mount)}
                        >
                          <p>Everyone who logged in through it is logged out.</p>
                        </FormDialog>
                      </DialogButton>
                    )}
                  </>
                ),
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Sso() {
  return (
    <>
      <Requires capability="read" environment={VAULT_ENVIRONMENT}>
        <Providers />
      </Requires>
      <Scim />
    </>
  );
}
