import { useLayoutEffect, useState } from "preact/hooks";
import { needsApproval, propose } from "../../api/change-requests";
import { api, ApiError, get, ignoreStatus } from "../../api/client";
import { useViewer } from "../../api/session";
import type { Policy, Rule } from "../../api/types";
import { putIfVersion } from "../../api/unchanged";
import { ReasonField } from "../../components/ChangeDialog";
import { DialogButton, FormDialog } from "../../components/Dialog";
import type { FormValues } from "../../components/Form";
import { Icon } from "../../components/Icon";
import { Card, Notice, Page } from "../../components/Layout";
import { Loaded, Problem } from "../../components/Problem";
import { toast } from "../../components/Toast";
import { shell } from "../../lib/format";
import { useAction, useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";
import { useUnsaved } from "../../lib/unsaved";
import { draftKey, drafts } from "./drafts";
import { PolicyImpact, PolicyTest } from "./PolicyTest";
import { RuleEditor } from "./RuleEditor";
import { RuleLines } from "./RuleLines";
import { VaultPolicy } from "./VaultPolicy";

let rowsCreated = 0;
const row = (rule: Rule) => ({ key: rowsCreated++, rule });
const newRule = (): Rule => ({ environment: "development", path: "*", capabilities: ["read", "list"], deny: false });

const rulesToEdit = ({ version, rules }: Policy): Rule[] => (version > 0 ? rules : [newRule()]);

/** The saved policy, or version 0 if there is none. */
async function load(name: string): Promise<Policy> {
  return (await get<Policy>(api`/policies/${name}`).catch(ignoreStatus(404))) ?? { name, version: 0, rules: [] };
}

/** Offered when the cluster refuses to save, as it does for a policy that the user holds. */
function ProposeButton({ name, version, rules, onProposed }: Policy & { onProposed: () => void }) {
  async function submit(form: FormValues) {
    const put_policy = { name, rules, expect: version ? { version } : { absent: true } };
    const confirmation = await propose({ admin: { put_policy } }, form.text("reason"));
    onProposed();
    return confirmation;
  }
  return (
    <DialogButton label="Request approval" kind="primary">
      <FormDialog title={`New version of ${name}`} submit="Request approval" onSubmit={submit}>
        <RuleLines rules={rules} />
        <ReasonField />
      </FormDialog>
    </DialogButton>
  );
}

function Editor({ initial }: { initial: Policy }) {
  const { name } = initial;
  const viewer = useViewer();
  const draft = draftKey(viewer.token.principal, name);
  const [saved, setSaved] = useState(drafts.get(draft)?.saved ?? initial);
  const [rows, setRows] = useState(() => (drafts.get(draft)?.rules ?? rulesToEdit(initial)).map(row));
  const [hasConflict, setConflict] = useState(false);
  const [action, rules] = [useAction(), rows.map(({ rule }) => rule)];
  const isEdited = JSON.stringify(rules) !== JSON.stringify(saved.rules);
  useLayoutEffect(() => {
    if (isEdited) drafts.set(draft, { saved, rules });
    else drafts.delete(draft);
  });
  useUnsaved(isEdited);
  async function save() {
    const policy = await putIfVersion<Policy>(api`/policies/${name}`, { rules }, saved.version);
    if (!policy) {
      setSaved(await load(name));
      return setConflict(true);
    }
    setConflict(false);
    setSaved(policy);
    setRows(policy.rules.map(row));
    navigate(href(`access/policies/${name}`), { replace: true });
    toast(`Saved ${name} as v${policy.version}.`);
  }
  async function discard() {
    const current = await load(name);
    setConflict(false);
    setSaved(current);
    setRows(rulesToEdit(current).map(row));
  }
  function dropDraft() {
    drafts.delete(draft);
    setRows(saved.rules.map(row));
  }
  const isRefused = needsApproval(action.error) || (action.error instanceof ApiError && action.error.status === 403);
  return (
    <div class="two-columns">
      <div class="stack">
        {rows.map(({ key, rule }, index) => (
          <RuleEditor
            key={key}
            number={index + 1}
            rule={rule}
            onChange={(edited) => setRows(rows.with(index, { key, rule: edited }))}
            onRemove={() => setRows(rows.toSpliced(index, 1))}
          />
        ))}
        <Problem error={action.error} />
        {isRefused && isEdited && <ProposeButton {...saved} rules={rules} onProposed={dropDraft} />}
        {hasConflict && (
          <Notice
            tone="warn"
            title={`Someone ${saved.version ? `saved v${saved.version}` : "deleted it"} while you were editing`}
          >
            <p>Your rules are not saved yet. Saving again replaces theirs:</p>
            <RuleLines rules={saved.rules} />
          </Notice>
        )}
        <div class="spread">
          <button type="button" onClick={() => setRows([...rows, row(newRule())])}>
            <Icon name="plus" />
            Add rule
          </button>
          <div class="actions">
            <span class="muted">{isEdited ? "Unsaved changes" : `Version ${saved.version}`}</span>
            {isEdited && saved.version > 0 && (
              <button type="button" onClick={() => action.run(discard)}>
                Discard
              </button>
            )}
            <button type="button" class="primary" disabled={!isEdited} aria-busy={action.isBusy} onClick={() => action.run(save)}>
              Save policy
            </button>
          </div>
        </div>
      </div>
      <div class="stack">
        {saved.version > 0 && viewer.may("policies") && <PolicyTest name={name} first={saved.rules[0]} isEdited={isEdited} />}
        {isEdited && viewer.may("policies") && viewer.may("audit") && <PolicyImpact name={name} rules={rules} />}
      </div>
    </div>
  );
}

export function PolicyEditor({ name, isNew }: { name: string; isNew: boolean }) {
  const mayEdit = useViewer().may("policies", "*", name);
  // Loaded once: a later reload that failed would discard the draft.
  const [loading] = useState(() =>
    isNew ? Promise.resolve({ name, version: 0, rules: [] }) : get<Policy>(api`/policies/${name}`),
  );
  const query = useQuery<Policy>(name, () => loading.catch(() => get<Policy>(api`/policies/${name}`)));
  return (
    <Page
      title={name}
      summary={!query.data?.vault_text && "A deny rule overrides every allow rule. The order of the rules does not matter."}
      crumbs={[
        ["Access", "#/access"],
        ["Policies", "#/access/policies"],
      ]}
      command={shell`holdfast policy get ${name} -o yaml`}
    >
      <Loaded query={query}>
        {(policy) =>
          policy.vault_text ? (
            <VaultPolicy {...policy} />
          ) : mayEdit ? (
            <Editor initial={policy} />
          ) : (
            <Card title="Rules">
              <RuleLines rules={policy.rules} />
            </Card>
          )
        }
      </Loaded>
    </Page>
  );
}
