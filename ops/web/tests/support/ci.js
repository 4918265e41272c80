// The identity tokens of a CI system.
import { generateKeyPairSync, sign } from "node:crypto";
import { random } from "./cluster.js";

const { publicKey, privateKey } = generateKeyPairSync("ed25519");
export const jwks = JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "k" }] });

/** Opens a run as a job on GitHub Actions would. */
export function beginRun(cluster, pipeline, actor = "ana") {
  const now = Math.floor(Date.now() / 1000);
  const job = { repository_id: "4711", repository: "acme/shop", ref: "refs/heads/main", sha: "1f".repeat(20), actor };
  const claims = {
    iss: "https://token.actions.githubusercontent.com",
    aud: "holdfast",
    sub: "shop",
    jti: random(),
    iat: now,
    exp: now + 600,
    ...job,
  };
  const signed = [{ alg: "EdDSA", kid: "k" }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  const jwt = `${signed}.${sign(null, Buffer.from(signed), privateKey).toString("base64url")}`;
  return cluster.api(`POST /pipelines/${pipeline}/runs`, { jwt, heartbeat_ms: 600_000 }, { token: null });
}
