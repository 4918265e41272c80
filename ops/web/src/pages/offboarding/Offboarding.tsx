import { useEffect, useState } from "preact/hooks";
import { api, change } from "../../api/client";
import { isGenerated } from "../../api/identity";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Field } from "../../components/Form";
import { Card, Empty, Notice, Page } from "../../components/Layout";
import { NamePicker } from "../../components/NamePicker";
import { WithNames } from "../../components/Person";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Message, Tags } from "../../components/Text";
import { count, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { inventoryPath, revokeAll, type HeldItem, type Inventory } from "./inventory";
import { Checklist } from "./Checklist";
import { OpenItems } from "./OpenItems";

const ACTIONS = [
  ["revoke", "Revoke", "Revoked"],
  ["pause", "Pause", "Paused"],
  ["transfer", "Transfer", "Transferred"],
  ["sign-off", "Sign off", "Signed off"],
] as const;

function ItemActions({ name, item: { id, kind, detail, actions } }: { name: string; item: HeldItem }) {
  return (
    <>
      {ACTIONS.filter(([action]) => actions.includes(action)).map(([action, label, done]) => (
        <DialogButton key={action} label={label} about={id}>
          <FormDialog
            title={`${label} ${id}?`}
            submit={label}
            isDangerous={action !== "transfer"}
            onSubmit={(form) =>
              change("POST", inventoryPath(name), {
                item: id,
                action,
                new_owner: form.text("owner"),
                reason: form.text("reason"),
              }).then(() => `${done} ${id}.`)
            }
          >
            <p>
              <Message text={detail} />
            </p>
            {action === "pause" && (
              <p>
                It stops working for everyone.{" "}
                {kind === "proxy"
                  ? "It refuses every call until someone saves it again."
                  : "A paused connection does not even remove expired database users."}
              </p>
            )}
            {action === "transfer" && <p>It keeps working as it was set up, so check first where it sends values.</p>}
            {action === "transfer" && <NamePicker label="New owner" name="owner" from="people" isSingle required />}
            {action === "sign-off" && <p>You confirm that they cannot use it. Holdfast does not revoke it.</p>}
            {action === "sign-off" && (
              <Field label="Reason" name="reason" hint="It is recorded in the audit log with your name." required />
            )}
          </FormDialog>
        </DialogButton>
      ))}
    </>
  );
}

function AccountSignOff({ id, principals }: { id: string; principals: string[] }) {
  const user = id.slice(id.indexOf(":") + 1);
  return (
    <DialogButton label="Sign off" about={id}>
      <FormDialog
        title={`Sign off ${id}?`}
        submit="Sign off"
        onSubmit={(form) =>
          change("POST", api`/users/${user}/sign-off`, { principals, reason: form.text("reason") }).then(
            () => `Signed off ${id}.`,
          )
        }
      >
        <p>You confirm that only {user} can log in with it. If you are not sure, reset the user instead.</p>
        <Field label="Reason" name="reason" hint="It is recorded in the audit log with your name." required />
      </FormDialog>
    </DialogButton>
  );
}

function Holdings(inventory: Inventory) {
  const { name, items, omitted, unknown_owner } = inventory;
  const who = inventory.display_name || name;
  const revocable = items.filter(({ actions }) => actions.includes("revoke")).map(({ id }) => id);
  const revoke = (
    <DialogButton label="Revoke all" kind="danger">
      <FormDialog
        title={`Revoke the credentials of ${who}?`}
        submit="Revoke all"
        isDangerous
        onSubmit={() => revokeAll(inventory).then(() => `Revoked the listed credentials of ${who}.`)}
      >
        <p>Programs that use a credential which they issued lose access too.</p>
        <Tags items={revocable} />
      </FormDialog>
    </DialogButton>
  );
  return (
    <Card title="What they hold and have set up" actions={revocable.length > 0 && revoke}>
      {items.some(({ kind, active }) => kind === "login" && active) && (
        <Notice tone="warn" title="They can still log in through a provider">
          {items.some(({ kind }) => kind === "entity") ? (
            <p>Revoke their entity below, and remove them at the provider.</p>
          ) : (
            <p>
              Remove them there, or link the login to an <a href="#/access/entities">entity</a> and revoke that.
            </p>
          )}
        </Notice>
      )}
      <Table
        label="Credentials and objects"
        rows={items}
        rowKey={({ id }) => id}
        empty={<Empty icon="access" title={`Nothing of ${who} was found`} />}
        columns={{
          Item: ({ id, detail }) => (
            <>
              <strong>
                <WithNames text={id} />
              </strong>
              <small class="muted">
                <Message text={detail} />
              </small>
            </>
          ),
          State: ({ active }) => <Badge tone={active ? "warn" : "plain"}>{active ? "active" : "inactive"}</Badge>,
          Actions: (item) =>
            item.kind === "account" ? (
              <AccountSignOff id={item.id} principals={inventory.principals} />
            ) : (
              <ItemActions name={name} item={item} />
            ),
        }}
      />
      {omitted > 0 && (
        <Notice
          tone="warn"
          title={`${count(omitted, "more item is", "more items are")} not listed. Ask an administrator with more permissions.`}
        />
      )}
      {unknown_owner.length > 0 && (
        <p class="muted footnote">
          These have no recorded owner, and may be theirs: <Tags items={unknown_owner} />
        </p>
      )}
    </Card>
  );
}

function Contents({ name, onLabel }: { name: string; onLabel: (label: string) => void }) {
  const query = useQuery<Inventory>(`${inventoryPath(name)}?with_verdict=true`);
  const label = query.data?.display_name || name;
  useEffect(() => onLabel(label), [label]);
  return (
    <Loaded query={query}>
      {(inventory) => (
        <>
          {inventory.display_name && (
            <p>
              In the audit log: <Tags items={inventory.principals.filter((principal) => !isGenerated(principal))} />
            </p>
          )}
          {inventory.verdict?.complete === false && <OpenItems {...inventory.verdict} />}
          <Holdings {...inventory} />
          <Checklist {...inventory} />
        </>
      )}
    </Loaded>
  );
}

export function Offboarding({ name }: { name: string }) {
  const [label, setLabel] = useState(name);
  return (
    <Page
      title={`Offboard ${label}`}
      summary="Revoke their credentials, pause or transfer what they set up, and then replace or sign off the values that they know."
      crumbs={[["Access", "#/access"]]}
      command={shell`holdfast offboard ${name}`}
    >
      <Requires capability="identities">
        <Contents name={name} onLabel={setLabel} />
      </Requires>
    </Page>
  );
}
