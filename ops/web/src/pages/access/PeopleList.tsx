// One row for each person, whether they log in with a password, through a provider, or both. Auditors get it read-only.
import { useMemo, useState } from "preact/hooks";
import { create, list } from "../../api/identity";
import { listPeople, mayListPeople } from "../../api/people";
import { useViewer } from "../../api/session";
import type { User } from "../../api/types";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Field, Filter, type FormValues } from "../../components/Form";
import { Card } from "../../components/Layout";
import { Loaded, Problem } from "../../components/Problem";
import { useQuery, type Query } from "../../lib/hooks";
import { navigate } from "../../lib/router";
import { Duplicates } from "../identity/Duplicates";
import { matches, pageOf, Truncation } from "../identity/parts";
import { policiesOf, PolicyFields } from "../identity/PolicyFields";
import { isProgram, rowsOf, searchable } from "./people-rows";
import { PeopleTable } from "./PeopleTable";
import { InviteDialog, LockoutDialog } from "./UserDialogs";

async function createEntity(form: FormValues) {
  await create("entities", form.text("name"), await policiesOf(form));
  navigate(pageOf("entities", form.text("name")));
  return `Created ${form.text("name")}.`;
}

function AdminButtons() {
  return (
    <>
      <DialogButton label="Lockout">
        <LockoutDialog />
      </DialogButton>
      <DialogButton label="New entity">
        <FormDialog title="New entity" submit="Create" onSubmit={createEntity}>
          <p>An entity is one person or program across all its logins.</p>
          <Field label="Name" name="name" required />
          <PolicyFields />
        </FormDialog>
      </DialogButton>
      <DialogButton label="Invite user" icon="plus" kind="primary">
        <InviteDialog />
      </DialogButton>
    </>
  );
}

const isSettled = (isRequested: boolean, { data, error }: Query<unknown>) => !isRequested || Boolean(data || error);

export function PeopleList() {
  const viewer = useViewer();
  const isAdmin = viewer.may("identities");
  const hasEntities = viewer.mayUse("identities", "entity/");
  const hasPeople = !isAdmin || mayListPeople(viewer);
  const users = useQuery<{ users: User[] }>(isAdmin ? "/users" : null);
  const entities = useQuery(hasEntities ? "entities" : null, () => list("entities"));
  const people = useQuery(hasPeople ? "people" : null, listPeople);
  const [search, setSearch] = useState("");
  const [withPrograms, setWithPrograms] = useState(false);
  // The other lists are shown if one fails.
  const isLoaded = isSettled(isAdmin, users) && isSettled(hasEntities, entities) && isSettled(hasPeople, people);
  const rows = useMemo(
    () => rowsOf(users.data?.users ?? [], entities.data?.items ?? [], people.data?.items ?? []),
    [users.data, entities.data, people.data],
  );
  const truncated = [entities.data, people.data].find((listing) => listing?.isComplete === false);
  const actions = (
    <>
      {rows.some(isProgram) && (
        <Checkbox checked={withPrograms} onChange={setWithPrograms}>
          Show programs
        </Checkbox>
      )}
      <Filter label="Search people" value={search} onInput={setSearch} />
      {isAdmin && <AdminButtons />}
    </>
  );
  return (
    <>
      {isAdmin && <Duplicates />}
      <Card title="People" actions={actions}>
        <Problem error={users.error ?? entities.error ?? people.error} />
        <Loaded query={{ data: isLoaded || undefined }}>
          {() => (
            <PeopleTable rows={rows.filter((row) => (withPrograms || !isProgram(row)) && matches(search, searchable(row)))} />
          )}
        </Loaded>
        {truncated && <Truncation {...truncated} />}
      </Card>
    </>
  );
}
