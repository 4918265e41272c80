import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { ApiError, refresh } from "../api/client";
import { useViewer, ViewerContext } from "../api/session";
import type { Query } from "../lib/hooks";
import { Empty, Notice } from "./Layout";
import { Message } from "./Text";

function explain(error: Error): [title: string, advice?: string] {
  if (!(error instanceof ApiError)) return ["That did not work"];
  if (error.problem.outcome === "unknown")
    return ["The outcome is unknown", "The change may have been applied. Check before you repeat it."];
  if (error.problem.reason === "sealed") return ["Sealed", "Its values cannot be read or written until an operator unseals it."];
  if (error.status === 0) return ["No connection", "Check your network, or open the address of another node."];
  if (error.status === 401) return ["Not logged in"];
  if (error.status === 403)
    return [
      "Permission denied",
      "An administrator can grant access. In an incident, request break-glass access under Approvals.",
    ];
  if (error.status === 404) return ["Not found"];
  if (error.status === 429) return ["Too many requests", "Wait a moment and try again."];
  if (error.status >= 502) return ["The cluster is unavailable", "It may be electing a leader, or this node may be sealed."];
  return ["The request was refused"];
}

export function Problem({ error, children }: { error?: Error; children?: ComponentChildren }) {
  if (!error) return null;
  const [title, advice] = explain(error);
  const hint = error instanceof ApiError ? error.problem.hint : undefined;
  return (
    <Notice tone="bad" title={title}>
      <p>
        <Message text={error.message} />
      </p>
      {(hint ?? advice) && (
        <p>
          <Message text={hint ?? advice ?? ""} />
        </p>
      )}
      {children}
    </Notice>
  );
}

export const Loading = () => <div class="loading" role="progressbar" aria-label="Loading" />;

/** Shows a query's data, its error, or that it is loading. */
export function Loaded<T>({ query, children }: { query: Query<T>; children: (data: T) => ComponentChildren }) {
  if (query.error)
    return (
      <Problem error={query.error}>
        <button type="button" onClick={refresh}>
          Try again
        </button>
      </Problem>
    );
  if (query.data === undefined) return <Loading />;
  return <>{children(query.data)}</>;
}

/** Renders its children only if a rule may allow them, because a denied request is recorded and can raise an alert. */
export function Requires({
  capability,
  environment,
  path,
  isAllowed,
  nextStep,
  children,
}: {
  capability: string;
  environment?: string;
  /** For the message only. */
  path?: string;
  /** Replaces the check of the capability, where the rule is more involved. */
  isAllowed?: boolean;
  /** A button that asks for the missing access. */
  nextStep?: ComponentChildren;
  children: ComponentChildren;
}) {
  const viewer = useViewer();
  const scope = `${capability} ${environment}`;
  const [tried, setTried] = useState("");
  if (isAllowed ?? viewer.may(capability, environment)) return <>{children}</>;
  if (tried === scope) {
    const may: typeof viewer.may = (wanted, ...place) => wanted === capability || viewer.may(wanted, ...place);
    return <ViewerContext.Provider value={{ ...viewer, may }}>{children}</ViewerContext.Provider>;
  }
  return (
    <Empty icon="lock" title="You have no access to this">
      None of your policies allows <code>{capability}</code>
      {path && ` on ${path}`}
      {environment && ` in ${environment}`}. Ask an administrator, or in an incident{" "}
      <a href="#/approvals/break-glass">request break-glass access</a>.{nextStep}
      <button type="button" onClick={() => setTried(scope)}>
        Try anyway (a denial is recorded)
      </button>
    </Empty>
  );
}
