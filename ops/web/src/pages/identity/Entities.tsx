import { useState } from "preact/hooks";
import { create, list, type Entity } from "../../api/identity";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Field, Filter, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Tags } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { navigate } from "../../lib/router";
import { GrantList } from "../access/Grants";
import { Duplicates } from "./Duplicates";
import { GroupLinks, labelOf, loginsOf, matches, pageOf, Truncation } from "./parts";
import { policiesOf, PolicyFields } from "./PolicyFields";

async function submit(form: FormValues) {
  await create("entities", form.text("name"), await policiesOf(form));
  navigate(pageOf("entities", form.text("name")));
  return `Created ${form.text("name")}.`;
}

const searchable = (entity: Entity) => [
  entity.name,
  entity.display_name,
  ...entity.profiles.flatMap(({ name, username, email }) => [name, username, email]),
  ...loginsOf(entity),
  ...entity.groups,
];

export function Entities() {
  const [query, [filter, setFilter]] = [useQuery("entities", () => list("entities")), useState("")];
  const actions = (
    <>
      <Filter label="Search entities" value={filter} onInput={setFilter} />
      <DialogButton label="New entity" icon="plus" kind="primary">
        <FormDialog title="New entity" submit="Create" onSubmit={submit}>
          <Field label="Name" name="name" required />
          <PolicyFields />
        </FormDialog>
      </DialogButton>
    </>
  );
  return (
    <>
      <Duplicates />{" "}
      <Card title="Entities" actions={actions}>
        <Loaded query={query}>
          {(listing) => (
            <>
              <Table
                label="List of entities"
                rows={listing.items.filter((entity) => matches(filter, searchable(entity)))}
                rowKey={({ id }) => id}
                empty={
                  <Empty icon="access" title={filter ? "No entity matches" : "No entities yet"}>
                    An entity is one person or program across all its logins. A first login by single sign-on or LDAP creates one.
                  </Empty>
                }
                columns={{
                  Name: (entity) => (
                    <>
                      <a href={pageOf("entities", entity.name)}>
                        <Person principal={entity.name} name={labelOf(entity)} />
                      </a>{" "}
                      {entity.disabled && <Badge>disabled</Badge>}
                    </>
                  ),
                  Logins: (entity) => <Tags items={loginsOf(entity)} />,
                  Groups: ({ groups }) => <GroupLinks names={groups} />,
                  "Access, with groups": (entity) => <GrantList policies={entity.effective_policies} />,
                }}
              />
              <Truncation {...listing} />
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}
