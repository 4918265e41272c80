import { Table } from "../../components/Table";
import { Badge, Message } from "../../components/Text";
import { number } from "../../lib/format";

/** One of the tests for a report. */
export interface ControlCheck {
  name: string;
  examined: number;
  failed: number;
  failures: string[];
  not_covered: string;
  /** A remark that does not change the verdict. */
  caveat?: string;
}

const ASSERTIONS: Record<string, string> = {
  "break-glass-reviews": "Emergency access was reviewed in time",
  "break-glass-exposures": "Values read in an emergency are replaced",
  "alert-delivery": "Alerts have a sink, and none is waiting",
  "alert-response": "Alerts are acknowledged",
  drill: "The last restore drill passed",
  lockout: "A lockout lasts at least 30 minutes",
  leavers: "Former users left nothing active",
  rotation: "No rotation is overdue",
  "second-factors": "People log in with a second factor",
  "root-logins": "No login or token has the policy root",
  "change-approvals": "Changes of protected secrets were approved",
};

function Verdict({ check, isComplete }: { check: ControlCheck; isComplete: boolean }) {
  if (check.failed > 0) return <Badge tone="warn">exception</Badge>;
  return check.not_covered || !isComplete ? <Badge tone="plain">not covered</Badge> : <Badge tone="good">pass</Badge>;
}

export function ReportChecks({ checks, isComplete }: { checks: ControlCheck[]; isComplete: boolean }) {
  return (
    <Table
      label="Tests of the cluster's state"
      rows={checks}
      empty={null}
      columns={{
        Assertion: ({ name }) => ASSERTIONS[name] ?? name,
        Verdict: (check) => <Verdict check={check} isComplete={isComplete} />,
        Failed: ({ failed, examined }) => `${number(failed)}\u00a0of\u00a0${number(examined)}`,
        "First finding": ({ failures, not_covered, caveat }) => (
          <>
            <Message text={failures[0] ?? not_covered} />
            {caveat && (
              <small class="muted">
                <Message text={caveat} />
              </small>
            )}
          </>
        ),
      }}
    />
  );
}
