import { api, call, change, refresh } from "../../api/client";
import { create, isGenerated } from "../../api/identity";
import { useViewer } from "../../api/session";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Card } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Problem } from "../../components/Problem";
import { Table } from "../../components/Table";
import { useQuery } from "../../lib/hooks";

interface Login {
  principal: string;
  display_name: string;
  /** Empty if it has none. */
  entity: string;
}
interface Duplicate {
  first: Login;
  second: Login;
  reason: string;
}

const textOf = ({ principal, display_name }: Login) => display_name || principal;
const person = ({ principal, display_name }: Login) => <Person principal={principal} name={display_name} />;

/** The login that keeps its entity, and the one that joins it. A generated entity joins one that an administrator has named. */
function inOrder({ first, second }: Duplicate): [kept: Login, joining: Login] {
  const rank = ({ entity }: Login) => (!entity ? 0 : isGenerated(entity) ? 1 : 2);
  return rank(second) > rank(first) ? [second, first] : [first, second];
}

async function link(kept: Login, joining: Login): Promise<string> {
  const entity = kept.entity || kept.principal;
  const add = ({ principal }: Login) => call("POST", api`/entity-aliases/${entity}`, { body: { principal } });
  try {
    if (!kept.entity) await create("entities", entity, {}).then(() => add(kept));
    await (joining.entity ? call("POST", api`/entity-merges/${entity}`, { body: { sources: [joining.entity] } }) : add(joining));
  } finally {
    refresh();
  }
  return "Linked the logins.";
}

function Actions(duplicate: Duplicate) {
  const [kept, joining] = inOrder(duplicate);
  const about = `${textOf(kept)} and ${textOf(joining)}`;
  const markDistinct = () =>
    change("POST", "/entity-duplicates/distinct", { first: kept.principal, second: joining.principal }).then(
      () => "Recorded that they are different people.",
    );
  return (
    <>
      <DialogButton label="Same person" about={about}>
        <FormDialog title="Link these logins?" submit="Link" isDangerous onSubmit={() => link(kept, joining)}>
          <p>
            {person(joining)} and {person(kept)} become one entity. Both logins get the access of this entity and its groups, and
            offboarding covers both.
          </p>
          {joining.entity && <p>The entity of {person(joining)} is deleted, with its own policies. This cannot be undone.</p>}
        </FormDialog>
      </DialogButton>
      <DialogButton label="Different people" about={about}>
        <FormDialog title="Are these different people?" submit="Confirm" isDangerous onSubmit={markDistinct}>
          <p>
            {person(kept)} and {person(joining)} can then approve each other's requests.
          </p>
        </FormDialog>
      </DialogButton>
    </>
  );
}

/** Shown only while there is something to decide. */
export function Duplicates() {
  const mayList = useViewer().mayUse("identities", "entity/");
  const { data, error } = useQuery<{ duplicates: Duplicate[] }>(mayList ? "/entity-duplicates" : null);
  if (!error && !data?.duplicates.length) return null;
  return (
    <Card title="Likely duplicates">
      <Problem error={error} />
      <Table
        label="Logins that may belong to one person"
        rows={data?.duplicates ?? []}
        rowKey={({ first, second }) => `${first.principal} ${second.principal}`}
        empty={null}
        columns={{
          Login: ({ first }) => person(first),
          "Other login": ({ second }) => person(second),
          Reason: ({ reason }) => reason,
          Actions: (duplicate) => <Actions {...duplicate} />,
        }}
      />
      <p class="muted footnote">Until you decide, they cannot approve each other's requests.</p>
    </Card>
  );
}
