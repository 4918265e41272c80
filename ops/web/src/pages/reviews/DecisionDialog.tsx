import { api, change } from "../../api/client";
import { FormDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { People } from "../../components/Person";
import { count } from "../../lib/format";
import { labelOf, type Entry } from "./reviews";

interface Props {
  id: number;
  decision: "keep" | "remove";
  entries: Entry[];
  onDone: (entries: Entry[]) => void;
}

/** The cluster records all of the decisions, or none. */
export function DecisionDialog({ id, decision, entries, onDone }: Props) {
  const [verb, done] = decision === "keep" ? ["Keep", "Kept"] : ["Remove", "Removed"];
  const names = entries.map(({ name }) => name);
  const who = entries.length > 1 ? count(entries.length, "entry", "entries") : entries.map(labelOf).join();
  async function submit(form: FormValues) {
    await change("POST", api`/access-reviews/${id}/decisions`, { [decision]: names, reason: form.text("reason") });
    onDone(entries);
    return `${done} ${who}.`;
  }
  return (
    <FormDialog title={`${verb} ${who}?`} submit={verb} isDangerous={decision === "remove"} onSubmit={submit}>
      {entries.length > 1 && (
        <p>
          <People principals={names} names={Object.fromEntries(entries.map((entry) => [entry.name, labelOf(entry)]))} />
        </p>
      )}
      <p>
        {decision === "keep"
          ? "You confirm that this access is still needed."
          : "This takes effect at once. A person is disabled, and their offboarding opens. A machine is deleted. Their tokens and leases are revoked."}
      </p>
      <Field label="Reason" name="reason" hint="Optional. It is recorded with your name." />
    </FormDialog>
  );
}
