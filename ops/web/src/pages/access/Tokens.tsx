import { useState } from "preact/hooks";
import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import type { Token } from "../../api/types";
import { CredentialDialog, DialogButton, FormDialog, openDialog } from "../../components/Dialog";
import { Checkbox, Field, Filter, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { endedLeases } from "../../lib/format";
import { GrantFields, GrantList, grantsOf } from "./Grants";

async function create(form: FormValues) {
  const body = { principal: form.text("principal"), ...grantsOf(form), ttl_ms: form.duration("ttl"), orphan: form.has("orphan") };
  const { token } = await change<{ token: string }>("POST", "/tokens", body);
  openDialog(<CredentialDialog title={`Token of ${body.principal}`} value={token} />);
  return "Created the token.";
}

function RevokeButton({ accessor, principal, display_name }: Token) {
  const name = display_name || principal;
  const revoke = async () =>
    `Revoked the token. ${endedLeases((await change<{ leases_ended: number }>("DELETE", api`/tokens/${accessor}`)).leases_ended)}`;
  return (
    <DialogButton label="Revoke" about={`token of ${name}`}>
      <FormDialog title={`Revoke this token of ${name}?`} submit="Revoke" isDangerous onSubmit={revoke}>
        <p>Tokens that were created with it are revoked too.</p>
      </FormDialog>
    </DialogButton>
  );
}

export function Tokens() {
  const query = useQuery<{ tokens: Token[] }>("/tokens");
  const [search, setSearch] = useState("");
  const own = useViewer().token.accessor;
  const actions = (
    <>
      <Filter label="Search principals" value={search} onInput={setSearch} />
      <DialogButton label="New token" icon="plus" kind="primary">
        <FormDialog title="New token" submit="Create" onSubmit={create}>
          <div class="fields">
            <Field label="Principal" name="principal" required hint="The name in the audit log." />
            <Field label="Lifetime" name="ttl" initial="8h" hint="Empty means until it is revoked." />
          </div>
          <GrantFields />
          <p class="muted">
            It is revoked together with your own token. After a password, LDAP or SSO login, that is when you log out.
          </p>
          <Checkbox name="orphan">Make it an orphan, which outlasts your token (needs the root policy)</Checkbox>
        </FormDialog>
      </DialogButton>
    </>
  );
  return (
    <Card title="Tokens" actions={actions}>
      <Loaded query={query}>
        {({ tokens }) => (
          <Table
            label="List of tokens"
            rows={tokens
              .filter(({ principal, display_name, accessor }) =>
                `${principal} ${display_name} ${accessor}`.includes(search.trim()),
              )
              .sort((a, b) => (a.display_name || a.principal).localeCompare(b.display_name || b.principal))}
            empty={<Empty icon="key" title="No token matches" />}
            columns={{
              Principal: ({ principal, display_name, accessor }) => (
                <>
                  <strong>
                    <Person principal={principal} name={display_name} />
                  </strong>
                  <small class="muted">
                    <code>{accessor}</code>
                  </small>
                </>
              ),
              Login: ({ login }) => (login === "founding" ? "initial setup" : login),
              Access: (token) => <GrantList {...token} />,
              Expires: ({ expires_at }) => <Time at={expires_at} />,
              "Last used": ({ last_used_at }) => <Time at={last_used_at} />,
              Actions: (token) =>
                token.accessor === own ? <Badge tone="info">this session</Badge> : <RevokeButton {...token} />,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
