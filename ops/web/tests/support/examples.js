// Data for the screenshots that the sample cluster lacks, because it needs other systems.
import { beginRun, jwks } from "./ci.js";
import { eventually, random } from "./cluster.js";
import { callProxy, startVendor } from "./proxies.js";
import { startAws } from "./stores.js";

const PRODUCTION = "/environments/production";

async function pipelines(cluster) {
  const pipeline = { environment: "production", issuer: "github", repository_id: "4711", jwks, read_folders: ["orders/"] };
  await cluster.api("PUT /pipelines/shop", { ...pipeline, bound_claims: { ref: "refs/heads/main" }, hold_ms: 1_800_000 });
  let job;
  for (const outcome of ["succeeded", "succeeded", "failed"]) {
    job = await beginRun(cluster, "shop", "developer");
    await cluster.api(`GET ${PRODUCTION}/secrets/orders/database`, undefined, { token: job.token });
    await cluster.api(`POST /pipeline-runs/${job.run.id}/end`, { outcome }, { token: job.token });
  }
  return [["pipeline-run", `pipelines/runs/${job.run.id}`]];
}

async function proxies(cluster) {
  const proxy = { secret: "payments/api-key", allow: ["GET /v1/*", "POST /v1/charges"], variables: ["PAYMENTS_KEY"] };
  await cluster.api(`PUT ${PRODUCTION}/proxies/payments`, { ...proxy, ...(await startVendor(cluster)) });
  callProxy(cluster, cluster.root, "production", "payments", "/v1/charges");
  return [
    ["proxies", "proxies/production"],
    ["proxy", "proxies/production/payments"],
    ["secret-proxies", "secrets/production/payments/api-key"],
    ["secret-users", "secrets/production/payments/api-key?tab=readers"],
  ];
}

async function stores(cluster) {
  const [europe, america] = [await startAws(cluster, "production", "aws-eu"), await startAws(cluster, "production", "aws-us")];
  await Promise.all([europe.register(), america.register(), europe.put("rds/reporting", random())]);
  await cluster.api(`PUT ${PRODUCTION}/routes/orders`, { prefix: "orders/", to: "aws-eu", backup: "aws-us" });
  await cluster.api(`PUT ${PRODUCTION}/routes/rds`, { prefix: "rds/", from: "aws-eu" });
  const states = async () => (await cluster.api(`GET ${PRODUCTION}/route-status`)).routes.map(({ state }) => state).join();
  await eventually(async () => (await states()) === "in-sync,in-sync");
  await europe.put("orders/session-key", random());
  await cluster.api(`POST ${PRODUCTION}/routes/orders/check`, {});
  await eventually(async () => (await states()) === "drift,in-sync");
  return [
    ["store-check", "stores/production", "Check aws-eu"],
    ["store-resolve", "stores/production", "Resolve orders/session-key in aws-eu"],
    ["route", "stores/production/orders"],
    ["route-plan", "stores/production/orders", "Edit", "Preview what it would do"],
    ["route-new", "stores/production", "New route"],
    ["secret-pulled", "secrets/production/rds/reporting"],
    ["secret-drifted", "secrets/production/orders/session-key"],
  ];
}

async function audit(cluster) {
  await cluster.api("PUT /audit/streams/archive", {
    kind: "file",
    address: "audit.jsonl",
    description: "Read by the log shipper",
  });
  await cluster.api(`PUT ${PRODUCTION}/audit-retention`, { keep_ms: 400 * 86_400_000 });
  const { index } = await cluster.api(`GET ${PRODUCTION}/secrets/orders/database`);
  await cluster.api("POST /audit/checkpoints", {});
  return [["audit-proof", `audit/proofs?record=${index}`]];
}

async function protection(cluster) {
  await cluster.put("development", "backups/root-key", random());
  await cluster.api("PUT /environments/development/canaries/backups/root-key", {});
  await cluster.api("PATCH /detection/rules/canary", { actions: ["suspend"] });
  await cluster.api("GET /environments/development/secrets/backups/root-key", undefined, {
    token: cluster.tokens.get("developer"),
  });
  await eventually(async () => (await cluster.api("GET /protection/measures")).measures.length > 0);
  const { id } = await cluster.api("POST /pdca/cycles", {});
  for (const phase of ["do", "check", "act"]) await cluster.api(`POST /pdca/cycles/${id}/${phase}`, {});
  return [
    ["cycle", `posture/pdca/${id}`],
    ["proposal", "posture/review/unused", "Review the proposal for developer"],
  ];
}

async function identity(cluster) {
  await cluster.api("PUT /entities/dana", { metadata: { team: "orders" } });
  await cluster.api("POST /entity-aliases/dana", { principal: "developer" });
  await cluster.api("PUT /groups/orders-team", { policies: ["developer"], members: ["dana"] });
  await cluster.api("POST /v1/sys/auth/oidc", { type: "oidc" });
  await cluster.api("PUT /groups/security", { policies: ["reviewer"], alias: { name: "Security Engineers", mount: "oidc" } });
  await cluster.api("PUT /v1/sys/policies/acl/shop", { policy: 'path "secret/data/shop/*" {\n  capabilities = ["read"]\n}\n' });
  return [
    ["entity", "access/entities/dana"],
    ["group", "access/groups/orders-team"],
    ["policy-vault", "access/policies/shop"],
  ];
}

/** Returns the views that only this data has. */
export async function addExamples(cluster) {
  return [
    ...(await identity(cluster)),
    ...(await pipelines(cluster)),
    ...(await proxies(cluster)),
    ...(await stores(cluster)),
    ...(await audit(cluster)),
    ...(await protection(cluster)),
  ];
}
