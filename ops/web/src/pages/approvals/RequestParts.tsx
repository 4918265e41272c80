// What the pages of promotions and change requests have in common.
import type { ComponentChildren } from "preact";
import type { ChangeItem } from "../../api/change-requests";
import { change } from "../../api/client";
import { reloadViewer } from "../../api/session";
import { ActionButton, DialogButton, FormDialog } from "../../components/Dialog";
import { Field } from "../../components/Form";
import { People, Person, WithNames, type Names } from "../../components/Person";
import { Tags, Time } from "../../components/Text";

interface ActionsProps {
  noun: string;
  url: string;
  environment: string;
  /** What the cluster would accept from this user. */
  allowed: string[];
  /** The user's approval would be the last one needed, and they may apply the request. */
  canFinish: boolean;
  /** The cluster applies the request with the user's approval. */
  approvalApplies?: boolean;
  /** What applying does. */
  effect: string;
}

export function RequestActions({ noun, url, environment, allowed, canFinish, approvalApplies, effect }: ActionsProps) {
  const send = (verb: string, done: string, body?: object) =>
    change("POST", `${url}/${verb}`, body).then(() => `${done} the ${noun}.`);
  async function apply() {
    const confirmation = await send("apply", "Applied");
    // A request without an environment may have changed the user's own permissions. It is applied even if this fails.
    if (!environment) await reloadViewer().catch(() => undefined);
    return confirmation;
  }
  let isApproved = false;
  async function approveAndApply() {
    // If applying fails, the next attempt must not approve a second time.
    if (!isApproved) await send("approve", "Approved");
    isApproved = true;
    return apply();
  }
  const applyButton = (label: string, onSubmit: () => Promise<string>) => (
    <DialogButton label={label} kind="primary">
      <FormDialog title={`${label} the ${noun}?`} submit={label} environment={environment} onSubmit={onSubmit}>
        <p class="sentence">
          <WithNames text={effect} />
        </p>
      </FormDialog>
    </DialogButton>
  );
  return (
    <>
      {allowed.includes("cancel") && <ActionButton label="Cancel the request" run={() => send("cancel", "Cancelled")} />}
      {allowed.includes("reject") && !allowed.includes("cancel") && (
        <DialogButton label="Reject">
          <FormDialog
            title={`Reject the ${noun}?`}
            submit="Reject"
            isDangerous
            onSubmit={(form) => send("reject", "Rejected", { reason: form.text("reason") })}
          >
            <Field label="Reason" name="reason" />
          </FormDialog>
        </DialogButton>
      )}
      {allowed.includes("approve") && approvalApplies && applyButton("Approve and apply", () => send("approve", "Approved"))}
      {allowed.includes("approve") && !approvalApplies && (
        <ActionButton label="Approve" kind={canFinish ? undefined : "primary"} run={() => send("approve", "Approved")} />
      )}
      {allowed.includes("approve") && !approvalApplies && canFinish && applyButton("Approve and apply", approveAndApply)}
      {allowed.includes("apply") && applyButton("Apply", apply)}
    </>
  );
}

/** Who asks, and why. */
export function Requester(request: { requested_by: string; display_names: Names; created_at?: string; reason?: string }) {
  return (
    <>
      Requested by <Person principal={request.requested_by} names={request.display_names} /> <Time at={request.created_at} />
      {request.reason && ": "}
      <span>{request.reason}</span>
    </>
  );
}

export function Progress(request: { approved_by: string[]; approvals_needed: number; display_names: Names }) {
  return (
    <>
      {request.approved_by.length} of {request.approvals_needed}
      <small class="muted">
        <People principals={request.approved_by} names={request.display_names} />
      </small>
    </>
  );
}

type Difference = Pick<ChangeItem, "fields_added" | "fields_changed" | "fields_removed" | "warning">;

/** `otherwise` is shown if no field is named. */
export function ChangedFields({ item, otherwise }: { item: Difference; otherwise: ComponentChildren }) {
  const lines = Object.entries({ Added: item.fields_added, Changed: item.fields_changed, Removed: item.fields_removed }).filter(
    ([, fields]) => fields.length > 0,
  );
  return (
    <div class="stack tight">
      {lines.length === 0 && <span class="muted">{otherwise}</span>}
      {lines.map(([verb, fields]) => (
        <span key={verb}>
          {verb}: <Tags items={fields} />
        </span>
      ))}
      {item.warning && <small class="notice warn">{item.warning}</small>}
    </div>
  );
}
