// The next step for a user who may not read a secret.
import { useState } from "preact/hooks";
import { publicLink } from "../../api/address";
import { propose } from "../../api/change-requests";
import { ApiError } from "../../api/client";
import { isPerson } from "../../api/permissions";
import { useViewer } from "../../api/session";
import { ReasonField } from "../../components/ChangeDialog";
import { CloseButton, Dialog, DialogButton, FormDialog, openDialog } from "../../components/Dialog";
import { DurationChoice } from "../../components/DurationChoice";
import { Field, type FormValues } from "../../components/Form";
import { Command, CopyButton } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { RuleLines } from "../access/RuleLines";
import { findReadPolicies, grantCommand, listsPolicies, newPolicyName, type ReadPolicy } from "./read-policies";
import type { Place } from "./SecretDialogs";

const titleOf = ({ environment, path }: Place) => `Request access to ${path} in ${environment}`;

const Emergency = () => (
  <p class="muted">
    In an incident, <a href="#/approvals/break-glass">request break-glass access</a>.
  </p>
);

/** A request must name a policy that exists. Without one, an administrator has to create it. */
function AskAdministrator({ environment, path }: Place) {
  const { token } = useViewer();
  const [ttl, setTtl] = useState("1h");
  const [policy] = useState(() => newPolicyName(path));
  // A name from a provider ends in its mount, as in "ana@example.org (oidc)".
  const person = token.login === "password" ? `user/${token.principal}` : token.display_name.replace(/ \([^()]*\)$/, "");
  // Two people can have the same display name, and the administrator's page looks it up.
  const link = publicLink(
    href("access/give", { environment, path, to: token.login === "password" ? person : token.principal, ttl }),
  );
  return (
    <Dialog title={titleOf({ environment, path })}>
      {isPerson(token) ? (
        <>
          <p>
            No policy that you can see allows reading this secret. Send an administrator a link, with which they give you only
            this secret. Once they have, {token.login === "password" ? "log in again" : "reload this page"}.
          </p>
          <DurationChoice onChange={setTtl} />
          <div>
            <CopyButton text={link} label="Copy the link for an administrator">
              Copy the link
            </CopyButton>
          </div>
          <p class="muted">Or send an administrator this command, which does the same:</p>
          <Command>{grantCommand({ environment, path, to: person, ttl }, policy)}</Command>
          <p class="muted">
            If you know a policy that allows it, <a href="#/approvals/changes">request that policy</a>.
          </p>
        </>
      ) : (
        <p>A token cannot get more access. Log in with single sign-on or a password to request it.</p>
      )}
      <Emergency />
      <CloseButton />
    </Dialog>
  );
}

function RequestForm({ policies, ...place }: Place & { policies: ReadPolicy[] }) {
  const viewer = useViewer();
  const [name, setName] = useState(policies[0]?.name ?? "");
  async function submit(form: FormValues) {
    const reason = [`To read ${place.environment}:${place.path}`, form.text("reason")].filter(Boolean).join(". ");
    try {
      return await propose({ admin: { grant: { policies: [name], ttl_ms: form.duration("ttl") } } }, reason);
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 404)) throw error;
      // This cluster lacks the starter policy.
      openDialog(<AskAdministrator {...place} />);
      return undefined;
    }
  }
  return (
    <FormDialog title={titleOf(place)} submit="Request access" onSubmit={submit}>
      <DurationChoice />
      {policies.length > 1 && (
        <Field label="Policy" name="policy" options={policies.map((policy) => policy.name)} onChoice={setName} />
      )}
      <div class="stack tight">
        <p>
          Once an administrator approves, you get the policy <strong>{name}</strong> for that time.
          {!listsPolicies(viewer) && " Unless it was changed, it has this rule:"}
        </p>
        <RuleLines rules={policies.find((policy) => policy.name === name)?.rules ?? []} />
      </div>
      <ReasonField />
      <Emergency />
    </FormDialog>
  );
}

export function AccessDialog(place: Place) {
  const viewer = useViewer();
  const query = useQuery("policies", () => findReadPolicies(viewer, place).catch(() => []));
  if (!query.data) return null;
  if (query.data.length === 0 || !isPerson(viewer.token)) return <AskAdministrator {...place} />;
  return <RequestForm {...place} policies={query.data} />;
}

export const AccessButton = (place: Place) => (
  <DialogButton label="Request access" icon="lock" kind="primary">
    <AccessDialog {...place} />
  </DialogButton>
);
