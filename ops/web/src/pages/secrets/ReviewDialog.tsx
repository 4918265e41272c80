// The review of all unsaved edits. Those that need no approval are one transaction, and the others one request for each environment.
import { useEffect, useRef, useState } from "preact/hooks";
import { needsApproval, type ChangeRule } from "../../api/change-requests";
import { grant, isConflict, refresh } from "../../api/client";
import { useViewer } from "../../api/session";
import { useAllowEmpty } from "../../components/AllowEmpty";
import { ReasonField } from "../../components/ChangeDialog";
import { closeDialog, FormDialog } from "../../components/Dialog";
import type { FormValues } from "../../components/Form";
import { Notice } from "../../components/Layout";
import { Loading } from "../../components/Problem";
import { Badge, EnvironmentBadge } from "../../components/Text";
import { toast } from "../../components/Toast";
import { count, isProduction } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";
import { isEmptied } from "../../lib/values";
import { mayWriteTo } from "./cells";
import { DraftReview } from "./DraftReview";
import { drafts, type Draft } from "./drafts";
import { covers } from "./protection";
import { batchesOf, markConflicts, requestApproval, transact, type Batch } from "./save";

const sizeOf = (batches: Batch[]) => batches.reduce((sum, batch) => sum + batch.drafts.length, 0);
const namesOf = (batches: Batch[]) => batches.map(({ environment }) => environment).join(" and ");

function submitLabel(direct: Batch[], proposed: Batch[]): string {
  const save = `Save ${count(sizeOf(direct), "change")}`;
  if (proposed.length === 0) return save;
  return direct.length === 0 ? "Request approval" : `${save} and request approval`;
}

export function ReviewDialog() {
  const viewer = useViewer();
  const all = [...drafts.use().values()];
  const rules = useQuery<{ rules: ChangeRule[] }>("/change-rules");
  const isGranted = grant.use() !== null;
  const [wasRefused, setRefused] = useState(false);
  const isSaving = useRef(false);
  const empty = useAllowEmpty();
  useEffect(() => {
    if (all.length === 0 && !isSaving.current) closeDialog();
  }, [all.length]);

  // A break-glass grant needs no approval. Nor does an excluded principal, unless the cluster has said otherwise.
  const applies = (rule: ChangeRule) => wasRefused || !(isGranted || rule.exceptions.includes(viewer.token.principal));
  const mustPropose = (draft: Draft) =>
    (draft.value !== undefined && !mayWriteTo(viewer, draft)) ||
    rules.data?.rules.some((rule) => covers(rule, draft) && applies(rule));
  const batches = batchesOf(all);
  const proposed = batches.filter((batch) => batch.drafts.some(mustPropose));
  const direct = batches.filter((batch) => !proposed.includes(batch));

  async function save(reason: string): Promise<string> {
    await transact(direct);
    const saved = direct.length > 0 ? `Saved ${count(sizeOf(direct), "change")}. ` : "";
    if (proposed.length === 0) return saved.trim();
    // The dialog stays open if a request fails, and must not hide that the rest was saved or requested.
    if (saved) toast(saved);
    const ids: number[] = [];
    for (const batch of proposed) {
      ids.push(await requestApproval(batch, reason));
      if (ids.length < proposed.length) toast(`${saved}Requested approval for ${namesOf(proposed.slice(0, ids.length))}.`);
    }
    navigate(href(ids.length === 1 ? `approvals/changes/${ids[0]}` : "approvals/changes"));
    return `${saved}Requested approval for ${namesOf(proposed)}, where nothing has changed yet.`;
  }
  async function submit(form: FormValues) {
    if (all.some(({ conflict }) => conflict)) throw new Error("Someone else has changed a secret. Choose which change to keep.");
    const emptied = all.filter(({ value, before }) => value !== undefined && isEmptied(value, before)).map(({ path }) => path);
    empty.confirm(form, emptied);
    isSaving.current = true;
    try {
      return await save(form.text("reason"));
    } catch (error) {
      isSaving.current = false;
      if (needsApproval(error) && !wasRefused) setRefused(true);
      else if (!(isConflict(error) && (await markConflicts([...drafts.get().values()])))) throw error;
      refresh();
      return undefined;
    }
  }

  return (
    <FormDialog
      title={`Review ${count(all.length, "change")}`}
      submit={submitLabel(direct, proposed)}
      environment={batches.map(({ environment }) => environment).find(isProduction)}
      onSubmit={submit}
    >
      {!rules.data && !rules.error && <Loading />}
      {batches.map((batch) => (
        // The focus starts here, because on the first button another Enter would undo a change.
        <section key={batch.environment} class="review" tabIndex={-1} autofocus aria-label={`Changes in ${batch.environment}`}>
          <h3>
            <EnvironmentBadge name={batch.environment} /> {proposed.includes(batch) && <Badge tone="info">needs approval</Badge>}
          </h3>
          <ul>
            {batch.drafts.map((draft) => (
              <DraftReview key={draft.path} draft={draft} />
            ))}
          </ul>
        </section>
      ))}
      {empty.checkbox}
      {sizeOf(direct) > 1 && <p class="muted">The changes in {namesOf(direct)} are saved together, or not at all.</p>}
      {proposed.length > 0 && (
        <>
          <Notice tone="info" title={`The changes in ${namesOf(proposed)} need approval`}>
            <p>Nothing changes there until the request is approved and applied.</p>
          </Notice>
          <ReasonField />
        </>
      )}
    </FormDialog>
  );
}
