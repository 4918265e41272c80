import { api, change, getAsSelf, grant } from "../../api/client";
import { useViewer } from "../../api/session";
import type { BreakGlassProfile, BreakGlassRequest } from "../../api/types";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Field, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { NamePicker } from "../../components/NamePicker";
import { People, Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Tags, Time } from "../../components/Text";
import { count, duration } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";

function RequestDialog({ name, policies, approvals, ttl_ms_max }: BreakGlassProfile) {
  async function submit(form: FormValues) {
    const body = { profile: name, reason: form.text("reason"), ttl_ms: form.duration("ttl"), drill: form.has("drill") };
    const { id } = await change<BreakGlassRequest>("POST", "/break-glass/requests", body, { asSelf: true });
    navigate(href(`approvals/break-glass/${id}`));
    return "The request waits for approval.";
  }
  return (
    <FormDialog title={`Request emergency access: ${name}`} submit="Request" isDangerous onSubmit={submit}>
      <p>
        After {count(approvals, "approval")} you get the policies <Tags items={policies} />. Everything you do is reviewed, and
        the secrets that you read must be rotated.
      </p>
      <Field label="Reason" name="reason" required hint="The approvers and the incident report show it." />
      <Field label="Duration" name="ttl" initial={duration(ttl_ms_max)} hint={`At most ${duration(ttl_ms_max)}.`} />
      <Checkbox name="drill">This is a drill, which grants nothing</Checkbox>
    </FormDialog>
  );
}

function ProfileDialog() {
  async function submit(form: FormValues) {
    const name = form.text("name");
    const { profiles } = await getAsSelf<{ profiles: BreakGlassProfile[] }>("/break-glass/profiles");
    if (profiles.some((profile) => profile.name === name))
      throw new Error(`The profile ${name} exists. Change it on the command line.`);
    const approvers = form.list("approvers").map((approver) => ({ name: approver }));
    const body = {
      description: form.text("description"),
      requesters: form.list("requesters"),
      policies: form.list("policies"),
      approvers,
      ttl_ms_max: form.duration("ttl"),
      require_mfa: form.has("mfa"),
    };
    await change("PUT", api`/break-glass/profiles/${name}`, body);
    return `Created the profile ${name}.`;
  }
  return (
    <FormDialog title="New break-glass profile" submit="Create" onSubmit={submit}>
      <div class="fields">
        <Field label="Name" name="name" required />
        <Field label="Longest duration" name="ttl" initial="1h" />
      </div>
      <Field label="Description" name="description" />
      <NamePicker label="Policies" name="policies" from="policies" required hint="What the emergency access allows." />
      <NamePicker
        label="Requesters"
        name="requesters"
        from="requesters"
        required
        hint="User names, email addresses, group:NAME or role:NAME."
      />
      <NamePicker
        label="Approvers"
        name="approvers"
        from="approvers"
        required
        hint="User names, email addresses or group:NAME. Two people must approve each request."
      />
      <Checkbox name="mfa">Require a login with a second factor</Checkbox>
    </FormDialog>
  );
}

function Profiles() {
  const query = useQuery<{ profiles: BreakGlassProfile[] }>("/break-glass/profiles", getAsSelf);
  const { may, token } = useViewer();
  const names = [token.principal, ...token.roles.map((role) => `role:${role}`)];
  // A grant's token does not show the roles of the login that would make the request, and no token shows its groups.
  const mayRequest = ({ requesters }: BreakGlassProfile) =>
    grant.get() || requesters.some((name) => names.includes(name) || name.startsWith("group:"));
  const add = (
    <DialogButton label="New profile" icon="plus">
      <ProfileDialog />
    </DialogButton>
  );
  return (
    <Card title="Profiles" actions={may("governance") && query.data && add}>
      <Loaded query={query}>
        {({ profiles }) => (
          <Table
            label="Break-glass profiles"
            rows={profiles}
            empty={
              <Empty icon="approvals" title="No profile names you">
                A profile says who may request emergency access, what it allows, and who approves it.
              </Empty>
            }
            columns={{
              Profile: ({ name, description, warnings, providers_needed }) => (
                <>
                  <strong>{name}</strong>
                  <small class="muted">{description}</small>
                  {providers_needed.length > 0 && (
                    <small class="notice warn">
                      It does not work while the identity provider at {providers_needed.join(" or ")} is down.
                    </small>
                  )}
                  {warnings.map((text) => (
                    <small key={text} class="notice warn">
                      {text}
                    </small>
                  ))}
                </>
              ),
              Grants: ({ policies, ttl_ms_max }) => (
                <>
                  <Tags items={policies} />
                  <small class="muted">for up to {duration(ttl_ms_max)}</small>
                </>
              ),
              Requesters: ({ requesters, display_names }) => <People principals={requesters} names={display_names} />,
              Approvers: ({ approvals, approvers, display_names }) => (
                <>
                  {approvals} of <People principals={approvers.map(({ name }) => name)} names={display_names} />
                </>
              ),
              Actions: (profile) =>
                mayRequest(profile) && (
                  <DialogButton label="Request access" about={profile.name} kind="danger">
                    <RequestDialog {...profile} />
                  </DialogButton>
                ),
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function BreakGlassList() {
  const query = useQuery<{ requests: BreakGlassRequest[] }>("/break-glass/requests", getAsSelf);
  return (
    <>
      <Profiles />
      <Card title="Recent requests">
        <Loaded query={query}>
          {({ requests }) => (
            <Table
              label="Break-glass requests"
              rows={requests}
              empty={<Empty icon="check" title="Nobody has requested emergency access" />}
              columns={{
                Request: ({ id, profile, reason, kind }) => (
                  <>
                    <a href={href(`approvals/break-glass/${id}`)}>
                      #{id}, {profile}
                      {kind === "drill" && " (drill)"}
                    </a>
                    <small class="muted">{reason}</small>
                  </>
                ),
                State: ({ state, review_overdue }) => (
                  <>
                    <Badge tone={state === "active" ? "bad" : undefined}>{state}</Badge>{" "}
                    {review_overdue && <Badge tone="bad">review overdue</Badge>}
                  </>
                ),
                By: ({ requester, display_names }) => <Person principal={requester} names={display_names} />,
                Requested: ({ requested_at }) => <Time at={requested_at} />,
              }}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}
