import { useState } from "preact/hooks";
import { needsApproval, propose, type ChangeRule } from "../api/change-requests";
import { grant } from "../api/client";
import { useViewer } from "../api/session";
import { useQuery } from "../lib/hooks";
import { FormDialog, type FormDialogProps } from "./Dialog";
import { Field, type FormValues } from "./Form";
import { Notice } from "./Layout";

/** Requests approval of a change, and returns the confirmation. */
export type Propose = (change: object) => Promise<string>;

interface Props extends Omit<FormDialogProps, "onSubmit"> {
  /** The secrets that it changes, as far as they are known before the form is submitted. */
  places?: { environment: string; path: string }[];
  /** The user may propose the change, but not make it. */
  mustPropose?: boolean;
  /** Gets `propose` if the change needs approval. */
  onSubmit: (values: FormValues, propose?: Propose) => Promise<string | undefined>;
}

export const ReasonField = () => <Field label="Reason" name="reason" hint="Shown to the approvers. Do not include a secret." />;

/** A form for a change that may need approval. If only the cluster's refusal shows that, the form keeps its input. */
export function ChangeDialog({ places = [], mustPropose, onSubmit, submit, children, ...dialog }: Props) {
  const { principal } = useViewer().token;
  const [wasRefused, setRefused] = useState(false);
  // A break-glass grant needs no approval.
  const rules = useQuery<{ rules: ChangeRule[] }>(grant.use() || places.length === 0 ? null : "/change-rules").data?.rules;
  const applies = (rule: ChangeRule) =>
    !rule.exceptions.includes(principal) &&
    places.some(({ environment, path }) => environment === rule.environment && path.startsWith(rule.folder));
  const isProposal = mustPropose || wasRefused || rules?.some(applies);
  async function send(form: FormValues) {
    if (isProposal) return onSubmit(form, (change) => propose(change, form.text("reason")));
    try {
      return await onSubmit(form);
    } catch (error) {
      if (!needsApproval(error)) throw error;
      setRefused(true);
      return undefined;
    }
  }
  return (
    <FormDialog {...dialog} submit={isProposal ? "Request approval" : submit} onSubmit={send}>
      {children}
      {isProposal && (
        <>
          <Notice tone="info" title="This change needs approval">
            <p>Nothing changes until the request is approved and applied.</p>
          </Notice>
          <ReasonField />
        </>
      )}
    </FormDialog>
  );
}
