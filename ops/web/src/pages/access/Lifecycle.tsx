// A person's end date, and signing them out everywhere.
import { useState } from "preact/hooks";
import { api, change } from "../../api/client";
import type { ListedPerson } from "../../api/people";
import { useViewer } from "../../api/session";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Field, type FormValues } from "../../components/Form";
import { dateTime, localTime } from "../../lib/format";

interface Props {
  person: ListedPerson;
  label: string;
}

/** Access lasts through the chosen day, as with `holdfast user end-date`. */
export function endDateOf(form: FormValues): string | undefined {
  const day = form.text("end_date");
  return day ? new Date(`${day}T23:59:59.999`).toISOString() : undefined;
}

/** An end at midnight belongs to the day before. */
const lastDayOf = (endsAt: string): string => localTime(new Date(Date.parse(endsAt) - 1).toISOString()).slice(0, 10);

export function EndDateField({ endsAt, required }: { endsAt?: string; required?: boolean }) {
  return (
    <Field
      label="Last day of access"
      name="end_date"
      type="date"
      initial={endsAt && lastDayOf(endsAt)}
      required={required}
      hint={`Access lasts through that day, in your time zone.${required ? "" : " Empty means no end date."}`}
    />
  );
}

function EndDateDialog({ person: { name, ends_at: endsAt }, label }: Props) {
  const [isRemoved, setRemoved] = useState(false);
  async function submit(form: FormValues) {
    const ends_at = endDateOf(form);
    await (ends_at ? change("PUT", api`/end-dates/${name}`, { ends_at }) : change("DELETE", api`/end-dates/${name}`));
    return ends_at ? `The access of ${label} ends on ${dateTime(ends_at)}.` : `Removed the end date of ${label}.`;
  }
  return (
    <FormDialog title={`End date of ${label}`} submit="Save" onSubmit={submit}>
      <p>At the end date they are disabled, their tokens and leases are revoked, and their offboarding opens.</p>
      {endsAt && (
        <Checkbox checked={isRemoved} onChange={setRemoved}>
          Remove the end date
        </Checkbox>
      )}
      {!isRemoved && <EndDateField endsAt={endsAt} required />}
    </FormDialog>
  );
}

export function EndDate({ person, label }: Props) {
  const { may, token } = useViewer();
  const { name, logins, state, ends_at } = person;
  // Nobody can postpone or remove their own end date.
  const isLocked = Boolean(ends_at) && logins.includes(token.principal);
  return (
    <div class="actions start">
      {ends_at ? (
        <time dateTime={ends_at} title={dateTime(ends_at)}>
          {lastDayOf(ends_at)}
        </time>
      ) : (
        <span class="muted">none</span>
      )}
      {may("identities", "*", name) && state !== "disabled" && !isLocked && (
        <DialogButton label={ends_at ? "Change" : "Set"} about={`the end date of ${label}`}>
          <EndDateDialog person={person} label={label} />
        </DialogButton>
      )}
    </div>
  );
}

export function SignOutButton({ person: { name, logins, state }, label }: Props) {
  const { may, token } = useViewer();
  if (!may("identities", "*", name) || state !== "active") return null;
  const submit = () => change("POST", api`/sign-outs/${name}`).then(() => `Signed ${label} out everywhere.`);
  return (
    <DialogButton label="Sign out" about={`${label} everywhere`}>
      <FormDialog title={`Sign ${label} out everywhere?`} submit="Sign out everywhere" isDangerous onSubmit={submit}>
        <p>The tokens of all their logins are revoked, with their child tokens and leases. They can log in again at once.</p>
        <p>If a device was stolen, also reset their password or end their session at the identity provider.</p>
        {logins.includes(token.principal) && <p>This includes your current session.</p>}
      </FormDialog>
    </DialogButton>
  );
}
