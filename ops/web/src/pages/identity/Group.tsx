import { api } from "../../api/client";
import { labelOf, list, update, type Group } from "../../api/identity";
import { DialogButton, FormDialog } from "../../components/Dialog";
import type { FormValues } from "../../components/Form";
import { Card, Empty, Facts, Page } from "../../components/Layout";
import { NamePicker } from "../../components/NamePicker";
import { nameOf, Person } from "../../components/Person";
import { Loaded, Requires } from "../../components/Problem";
import { Table, type Columns } from "../../components/Table";
import { Tags, Time } from "../../components/Text";
import { shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { GrantList } from "../access/Grants";
import { EditGroupDialog } from "./GroupDialog";
import { ProviderGroup } from "./Groups";
import { DeleteAndLeave, GroupLinks, loginsOf, metadataFact, pageOf } from "./parts";

interface Member {
  name: string;
  label: string;
  field: "members" | "subgroups";
}

function AddButton({ group, field }: { group: string; field: Member["field"] }) {
  const label = field === "members" ? "Add a member" : "Add a subgroup";
  async function submit(form: FormValues) {
    await update("groups", group, (current) => ({ [field]: [...new Set([...current[field], form.text("name")])] }));
    return `Added ${form.text("name")} to ${group}.`;
  }
  return (
    <DialogButton label={label} icon="plus" kind={field === "members" ? "primary" : undefined}>
      <FormDialog title={`${label} to ${group}`} submit="Add" onSubmit={submit}>
        {field === "members" ? (
          <NamePicker
            label="Entity"
            name="name"
            from="entities"
            isSingle
            required
            hint="To add a user or a machine, first link it to an entity."
          />
        ) : (
          <NamePicker
            label="Group"
            name="name"
            from="groups"
            except={[group]}
            isSingle
            required
            hint="Its members also get the access of this group."
          />
        )}
      </FormDialog>
    </DialogButton>
  );
}

function RemoveButton({ group, name, label, field }: Member & { group: string }) {
  async function submit() {
    await update("groups", group, (current) => ({ [field]: current[field].filter((other) => other !== name) }));
    return `Removed ${label} from ${group}.`;
  }
  return (
    <DialogButton label="Remove" about={label}>
      <FormDialog title={`Remove ${label} from ${group}?`} submit="Remove" isDangerous onSubmit={submit}>
        <p>It loses the access of this group at once.</p>
      </FormDialog>
    </DialogButton>
  );
}

function Members({ name: group, members, subgroups, external, display_names }: Group) {
  const entities = useQuery(members.length > 0 ? "entities" : null, () => list("entities")).data?.items ?? [];
  const logins = new Map(entities.map((entity) => [entity.name, loginsOf(entity)]));
  const names = new Map(entities.map((entity) => [entity.name, labelOf(entity)]));
  const rows = [
    ...subgroups.map((name): Member => ({ name, label: name, field: "subgroups" })),
    ...members
      .map((name): Member => ({ name, label: names.get(name) ?? nameOf(name, display_names), field: "members" }))
      .sort((a, b) => a.label.localeCompare(b.label)),
  ];
  const columns: Columns<Member> = {
    Name: ({ name, label, field }) => (
      <a href={pageOf(field === "members" ? "entities" : "groups", name)}>
        <Person principal={name} name={label} />
      </a>
    ),
    Kind: ({ field }) => (field === "members" ? "entity" : "subgroup"),
    Logins: ({ name, field }) => field === "members" && logins.has(name) && <Tags items={logins.get(name) ?? []} />,
    ...(!external && { Actions: (member: Member) => <RemoveButton group={group} {...member} /> }),
  };
  const actions = !external && (
    <>
      <AddButton group={group} field="subgroups" />
      <AddButton group={group} field="members" />
    </>
  );
  return (
    <Card title="Members" actions={actions}>
      <Table label="List of members" rows={rows} columns={columns} empty={<Empty icon="access" title="No members yet" />} />
      {external && (
        <p class="muted footnote">
          The provider decides who is a member. Users join when they log in, and leave at their first login without the group.
        </p>
      )}
    </Card>
  );
}

function Contents({ name }: { name: string }) {
  return (
    <Loaded query={useQuery<Group>(api`/groups/${name}`)}>
      {(group) => (
        <>
          <Card
            title="Group"
            actions={
              <>
                <DialogButton label="Edit">
                  <EditGroupDialog group={group} />
                </DialogButton>
                <DeleteAndLeave collection="groups" name={group.name} effect="Its members lose its access at once." />
              </>
            }
          >
            <Facts
              items={{
                "Group at the provider": group.external && <ProviderGroup {...group} />,
                Access: <GrantList {...group} />,
                "Subgroup of": group.parents.length > 0 && <GroupLinks names={group.parents} />,
                Metadata: metadataFact(group.metadata),
                Changed: <Time at={group.updated_at} />,
                Id: <code>{group.id}</code>,
              }}
            />
          </Card>
          <Members {...group} />
        </>
      )}
    </Loaded>
  );
}

export function GroupPage({ name }: { name: string }) {
  return (
    <Page
      title={name}
      crumbs={[
        ["Access", "#/access"],
        ["Groups", "#/access/groups"],
      ]}
      command={shell`holdfast group get ${name}`}
    >
      <Requires capability="identities">
        <Contents name={name} />
      </Requires>
    </Page>
  );
}
