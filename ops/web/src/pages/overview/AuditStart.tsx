import { Icon, type IconName } from "../../components/Icon";
import { Card } from "../../components/Layout";

const TASKS: { title: string; text: string; href: string; icon: IconName }[] = [
  {
    title: "People and their access",
    text: "Who can reach what, today or at a past date",
    href: "#/access/inventory",
    icon: "access",
  },
  {
    title: "Active people and leavers",
    text: "Each person's state, end date and last activity",
    href: "#/access/people",
    icon: "clock",
  },
  {
    title: "Access reviews",
    text: "Who was kept or removed, and unused permissions",
    href: "#/posture/review",
    icon: "approvals",
  },
  {
    title: "Emergency access",
    text: "Break-glass incidents and their reviews",
    href: "#/approvals/break-glass",
    icon: "warning",
  },
  { title: "Audit reports", text: "Checks for a period, and how to write its report", href: "#/audit/reports", icon: "audit" },
];

export function AuditStart() {
  return (
    <Card title="People, reviews and reports">
      <ul class="rows">
        {TASKS.map(({ title, text, href, icon }) => (
          <li key={href} class="task">
            <Icon name={icon} />
            <span>
              <a href={href}>{title}</a>
              <small class="muted">{text}</small>
            </span>
          </li>
        ))}
      </ul>
    </Card>
  );
}
