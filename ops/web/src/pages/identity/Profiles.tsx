import type { Entity } from "../../api/identity";
import { Card } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Table } from "../../components/Table";
import { Badge, Tags, Time } from "../../components/Text";

export function Profiles({ profiles }: Entity) {
  if (profiles.length === 0) return null;
  return (
    <Card title="What providers stated at the last login">
      <Table
        label="Profiles at identity providers"
        rows={profiles}
        rowKey={({ principal }) => principal}
        empty={null}
        columns={{
          Name: ({ principal, name, username, provider }) => (
            <>
              <Person principal={principal} name={name || username} />
              <small class="muted">at {provider}</small>
            </>
          ),
          "Email address": ({ email, email_verified }) => (
            <>
              {email} {email && email_verified === false && <Badge tone="warn">not verified</Badge>}
            </>
          ),
          Groups: ({ groups }) => <Tags items={groups} />,
          "Second factor": ({ mfa, factors }) => (
            <>
              {mfa ? <Badge tone="good">proved</Badge> : <span class="muted">not proved</span>}
              <small class="muted">{factors.join(", ")}</small>
            </>
          ),
          Changed: ({ updated_at }) => <Time at={updated_at} />,
        }}
      />
    </Card>
  );
}
