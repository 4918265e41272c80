// Every page and some dialogs, for the accessibility test and the screenshots: name, route, and buttons to click there.
export async function views(cluster) {
  const [promotion] = (await cluster.api("GET /promotions")).promotions;
  const request = (await cluster.api("GET /break-glass/requests")).requests.at(-1);
  const secret = "secrets/production/orders/database";
  return [
    ["overview", ""],
    ["secrets-all", "secrets", "Reveal and compare orders/database"],
    ["secrets-environment", "secrets/production"],
    ["secrets-new", "secrets/development", "New secret"],
    ["secrets-import", "secrets/production", "Import"],
    ["secrets-fields", "secrets/production", "Reveal orders/database in production", "Edit orders/database in production"],
    ["secrets-paste", "secrets", "Paste .env"],
    ["secrets-download", "secrets/production", "Download .env"],
    ["compare", "compare?folder=orders/"],
    ["secret", secret],
    ["secret-revealed", secret, "Reveal"],
    ["secret-versions", `${secret}?tab=versions`],
    ["secret-diff", `${secret}?tab=versions`, "Compare versions", "Reveal the changes"],
    ["secret-readers", `${secret}?tab=readers`],
    ["secret-rotation", "secrets/production/payments/receipt-key?tab=rotation"],
    ["secret-copies", `${secret}?tab=copies`],
    ["secret-access", `${secret}?tab=access`],
    ["rotation", "rotation/production"],
    ["leases", "leases/development"],
    ["proxies-new", "proxies/production", "New proxy"],
    ["stores", "stores/production"],
    ["stores-new", "stores/production", "New store"],
    ["pipelines", "pipelines"],
    ["pipelines-new", "pipelines", "New pipeline"],
    ["approvals", "approvals"],
    ["changes", "approvals/changes"],
    ["change-rules", "approvals/rules"],
    ["break-glass-list", "approvals/break-glass"],
    ["break-glass", `approvals/break-glass/${request.id}`],
    ["promotions", "approvals/promotions"],
    ["promotion", `approvals/promotions/${promotion.id}`],
    ["users", "access/users"],
    ["users-invite", "access/users", "Invite user"],
    ["offboarding", "access/offboard/developer"],
    ["access-give", "access/give?environment=production&path=orders/database&to=user/developer&ttl=2h"],
    ["sso", "access/sso"],
    ["inventory", "access/inventory"],
    ["machines", "access/machines"],
    ["groups", "access/groups"],
    ["groups-map", "access/groups", "Map a group"],
    ["tokens", "access/tokens"],
    ["roles", "access/roles"],
    ["policies", "access/policies"],
    ["policy", "access/policies/developer"],
    ["audit", "audit?environment=production"],
    ["audit-proofs", "audit/proofs"],
    ["audit-reports", "audit/reports"],
    ["audit-streams", "audit/streams"],
    ["audit-streams-new", "audit/streams", "New stream"],
    ["alerts", "alerts"],
    ["measures", "protection"],
    ["rules", "protection/rules"],
    ["rule", "protection/rules", "Edit volume"],
    ["canaries", "protection/canaries"],
    ["posture", "posture"],
    ["exposures", "posture/exposures"],
    ["access-review", "posture/review"],
    ["unused-permissions", "posture/review/unused"],
    ["expiry", "posture/expiry"],
    ["cycles", "posture/pdca"],
    ["cycles-plan", "posture/pdca", "Plan a cycle"],
    ["cluster", "cluster"],
    ["snapshots", "snapshots"],
    ["api", "api"],
    ["not-found", "secrets/development/no/such/secret"],
  ];
}

export async function show(tab, [, route, ...buttons]) {
  if ((await tab.page.locator("dialog[open]").count()) > 0) await tab.page.keyboard.press("Escape");
  await tab.go(route);
  for (const button of buttons) {
    await tab.click(button);
    await tab.page.locator("body:not(:has([aria-busy=true]))").waitFor();
  }
  await tab.settled();
}
