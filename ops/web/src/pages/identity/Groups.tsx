import { useState } from "preact/hooks";
import { list, type Group } from "../../api/identity";
import { DialogButton } from "../../components/Dialog";
import { Filter } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { count } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { GrantList } from "../access/Grants";
import { NewGroupDialog } from "./GroupDialog";
import { matches, pageOf, Truncation } from "./parts";

const nameLink = ({ name }: Group) => <a href={pageOf("groups", name)}>{name}</a>;
const access = (group: Group) => <GrantList {...group} />;
const size = ({ member_count, subgroups }: Group) =>
  count(member_count, "member") + (subgroups.length > 0 ? `, ${count(subgroups.length, "subgroup")}` : "");

export function ProviderGroup({ alias }: Group) {
  if (!alias) return <span class="muted">not mapped</span>;
  return (
    <>
      <strong>{alias.name}</strong>
      <small class="muted">at {alias.issuer ? `the issuer ${alias.issuer}` : alias.mount}</small>
    </>
  );
}

export function Groups() {
  const [query, [filter, setFilter]] = [useQuery("groups", () => list("groups")), useState("")];
  const found = query.data?.items.filter(({ name, alias }) => matches(filter, [name, alias?.name ?? ""])) ?? [];
  const add = (
    <DialogButton label="New group" icon="plus" kind="primary">
      <NewGroupDialog external={false} />
    </DialogButton>
  );
  const map = (
    <DialogButton label="Map a group" icon="plus">
      <NewGroupDialog external />
    </DialogButton>
  );
  return (
    <Loaded query={query}>
      {(listing) => (
        <>
          <Card
            title="Groups"
            actions={
              <>
                <Filter label="Search groups" value={filter} onInput={setFilter} />
                {add}
              </>
            }
          >
            <Table
              label="List of groups"
              rows={found.filter(({ external }) => !external)}
              rowKey={({ id }) => id}
              empty={
                <Empty icon="access" title={filter ? "No group matches" : "No groups yet"}>
                  A group gives policies to its members, who are <a href="#/access/entities">entities</a>.
                </Empty>
              }
              columns={{ Name: nameLink, Access: access, Members: size }}
            />
          </Card>
          <Card title="Groups from single sign-on" actions={map}>
            <Table
              label="List of external groups"
              rows={found.filter(({ external }) => external)}
              rowKey={({ id }) => id}
              empty={
                <Empty icon="key" title={filter ? "No mapped group matches" : "No groups are mapped yet"}>
                  Map a group of your identity provider to policies. Each login then updates who is a member.
                </Empty>
              }
              columns={{
                Name: nameLink,
                "Group at the provider": (group) => <ProviderGroup {...group} />,
                Access: access,
                Members: size,
              }}
            />
          </Card>
          <Truncation {...listing} />
        </>
      )}
    </Loaded>
  );
}
