import { call } from "../../api/client";
import { useViewer } from "../../api/session";
import type { Judgement } from "../../api/types";
import { Card } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Badge } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { AccessTable } from "../access/AccessTable";
import { Reason } from "../access/PolicyTest";
import type { Place } from "./SecretDialogs";

function OwnAccess({ environment, path }: Place) {
  const body = { capability: "read", environment, path };
  const query = useQuery(path, () => call<{ judgements: [Judgement] }>("POST", "/policy-tests", { body, isPreview: true }));
  return (
    <Loaded query={query}>
      {({ judgements: [own] }) => (
        <>
          <p>
            You are <Badge>{own.allowed ? "allowed" : "denied"}</Badge>: <Reason judgement={own} />
          </p>
          <p class="muted footnote">
            To see everyone else, you need <code>audit</code> on the system.
          </p>
        </>
      )}
    </Loaded>
  );
}

export function WhoMayRead({ environment, path }: Place) {
  const mayAudit = useViewer().may("audit");
  return (
    <Card
      title={mayAudit ? "Who may read or use it, and why" : "Who may read it, and why"}
      actions={mayAudit && <a href={href("access/inventory", { environment, path })}>At a past date</a>}
    >
      {mayAudit ? <AccessTable filters={{ environment, path }} /> : <OwnAccess environment={environment} path={path} />}
    </Card>
  );
}
