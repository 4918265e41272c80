// Requests for administration that the user may not do alone.
import { useState } from "preact/hooks";
import { propose, type ChangeRequest } from "../../api/change-requests";
import { change } from "../../api/client";
import { isPerson } from "../../api/permissions";
import { useViewer } from "../../api/session";
import { ReasonField } from "../../components/ChangeDialog";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { DurationChoice } from "../../components/DurationChoice";
import { Checkbox, type FormValues } from "../../components/Form";
import { NamePicker } from "../../components/NamePicker";

interface Props {
  /** The caller's name, if they log in with a password. */
  user?: string;
  managesOthers: boolean;
}

function GrantDialog({ managesOthers }: Props) {
  const [isDelegation, setDelegation] = useState(false);
  function submit(form: FormValues) {
    const grant = { grantee: form.text("grantee"), policies: form.list("policies") };
    const admin = isDelegation ? { delegate: grant } : { grant: { ...grant, ttl_ms: form.duration("ttl") } };
    return propose({ admin }, form.text("reason"));
  }
  return (
    <FormDialog title="Request policies" submit="Request approval" onSubmit={submit}>
      <NamePicker label="Policies" name="policies" from="policies" required />
      {managesOthers && (
        <NamePicker label="For" name="grantee" from="grantees" isSingle hint="A person, a group or a machine. Empty means you." />
      )}
      {managesOthers && (
        <Checkbox checked={isDelegation} onChange={setDelegation}>
          Let me create it and issue its credentials, for one day
        </Checkbox>
      )}
      {!isDelegation && <DurationChoice offersPermanent />}
      <ReasonField />
    </FormDialog>
  );
}

function ConfirmDialog({ user, managesOthers }: Props) {
  const submit = (form: FormValues) => propose({ admin: { confirm: { name: form.text("name") || user } } }, form.text("reason"));
  return (
    <FormDialog title="Request confirmation of a user" submit="Request approval" onSubmit={submit}>
      <p>
        A user and the person who invited or reset them cannot approve for each other until someone else confirms that they are
        two people.
      </p>
      {managesOthers && <NamePicker label="User" name="name" from="users" isSingle required />}
      <ReasonField />
    </FormDialog>
  );
}

/** Lets the requester of an applied temporary grant end it early. */
export function EndGrantButton({ admin, requested_by, expires_at }: ChangeRequest) {
  const { token } = useViewer();
  const grant = admin?.grant;
  if (!grant?.ttl_ms || requested_by !== token.principal) return null;
  // The grant began before the request's own deadline, so it has certainly expired by this time.
  if (expires_at && Date.parse(expires_at) + grant.ttl_ms < Date.now()) return null;
  const { grantee, policies } = grant;
  const submit = () => change("POST", "/policy-grants/end", { grantee, policies }).then(() => "Ended the grant.");
  return (
    <DialogButton label="End the grant">
      <FormDialog title="End the grant now?" submit="End the grant" isDangerous onSubmit={submit}>
        <p>
          This removes {policies.join(", ")} from {grantee}, who may have to log in again.
        </p>
      </FormDialog>
    </DialogButton>
  );
}

export function AdminRequestButtons() {
  const { token, may } = useViewer();
  const props = { user: token.login === "password" ? token.principal : undefined, managesOthers: may("identities") };
  return (
    <>
      {(props.user || props.managesOthers) && (
        <DialogButton label="Request confirmation">
          <ConfirmDialog {...props} />
        </DialogButton>
      )}
      {(isPerson(token) || props.managesOthers) && (
        <DialogButton label="Request policies">
          <GrantDialog {...props} />
        </DialogButton>
      )}
    </>
  );
}
