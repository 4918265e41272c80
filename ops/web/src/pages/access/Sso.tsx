import { change } from "../../api/client";
import { mayWrite, VAULT_ENVIRONMENT } from "../../api/permissions";
import { loadProviders, ssoPath, type Provider } from "../../api/providers";
import { useViewer } from "../../api/session";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Card, Empty } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Tags } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { GrantList } from "./Grants";
import { Scim } from "./Scim";
import { SsoDialog } from "./SsoDialog";
import { SsoReadyDialog } from "./SsoReadyDialog";

async function remove(mount: string): Promise<string> {
  await change("DELETE", ssoPath(mount));
  return `Removed single sign-on at ${mount}.`;
}

function State({ settings }: Provider) {
  if (!settings) return <Badge>no access</Badge>;
  if (settings.enabled) return null;
  return <Badge tone="warn">{settings.role ? "role not enabled: save it again" : "incomplete"}</Badge>;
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
                  <small class="muted">{provider.settings?.url}</small>
                </>
              ),
              "Required claims": ({ settings }) => settings && <Tags items={settings.required_claims} />,
              "Second factor": ({ settings }) => settings && <Tags items={settings.mfa_claims} />,
              Access: ({ settings }) => settings && <GrantList policies={settings.policies} />,
              Actions: (provider) =>
                provider.settings && (
                  <>
                    <DialogButton label="How to log in" about={`at ${provider.mount}`}>
                      <SsoReadyDialog mount={provider.mount} hasGroups={provider.settings.groups_claim !== ""} />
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
