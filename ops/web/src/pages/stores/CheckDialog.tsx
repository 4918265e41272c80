import { useEffect, useState } from "preact/hooks";
import { api, change } from "../../api/client";
import { CloseButton, Dialog } from "../../components/Dialog";
import { Notice } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { CopyButton, Tags } from "../../components/Text";
import { asError, type Query } from "../../lib/hooks";

interface Access {
  route: string;
  remote_prefix: string;
  missing: string[];
  reasons: string[];
  unverified: string[];
  policy: string;
}
interface Check {
  ok: boolean;
  error: string;
  resumed: boolean;
  access: Access[];
}

function Permissions({ route, remote_prefix, missing, reasons, unverified, policy }: Access) {
  const scope = route ? `route ${route}` : remote_prefix || "all names";
  return (
    <div class="stack tight">
      {missing.length > 0 && (
        <p>
          Missing: <Tags items={missing} />
        </p>
      )}
      {reasons.length > 0 && <small>The store says: {reasons.join(" ")}</small>}
      <details open={missing.length > 0}>
        <summary>Least-privilege policy for {scope}</summary>
        <div class="value-row">
          <code class="value">{policy.trim()}</code>
          <CopyButton text={policy} label={`Copy the policy for ${scope}`} />
        </div>
      </details>
      {unverified.length > 0 && <small class="muted">Cannot be tested without changing something: {unverified.join(", ")}</small>}
    </div>
  );
}

/** Runs the check once. A query would repeat it after every change, and the check is one. */
export function CheckDialog({ environment, name }: { environment: string; name: string }) {
  const [result, setResult] = useState<Query<Check>>({});
  useEffect(() => {
    change<Check>("POST", api`/environments/${environment}/stores/${name}/check`).then(
      (data) => setResult({ data }),
      (error: unknown) => setResult({ error: asError(error) }),
    );
  }, []);
  return (
    <Dialog title={`Check of ${name}`}>
      <Loaded query={result}>
        {({ ok, error, resumed, access }) => (
          <>
            <Notice
              tone={ok ? "good" : "bad"}
              title={
                ok
                  ? "The login works, and no permission is missing"
                  : error
                    ? "The store could not be checked"
                    : "Permissions are missing"
              }
            >
              {error && <p>{error}</p>}
              {resumed && <p>Its routes run again.</p>}
            </Notice>
            {access.map((part) => (
              <Permissions key={part.route} {...part} />
            ))}
          </>
        )}
      </Loaded>
      <CloseButton />
    </Dialog>
  );
}
