import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import { random } from "./cluster.js";

export const PROVIDER_NAME = "<b class=injected>Sam</b>";

/** A minimal OpenID Connect provider that logs everybody in as a member of `developers`, unless `claims` says otherwise by then. */
export async function startProvider(claims = {}) {
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
  let nonce;
  const server = http.createServer((request, response) => {
    const { pathname, searchParams: query } = new URL(request.url, issuer);
    if (pathname === "/authorize") {
      nonce = query.get("nonce");
      return response
        .writeHead(302, {
          location: `${query.get("redirect_uri")}?${new URLSearchParams({ state: query.get("state"), code: random() })}`,
        })
        .end();
    }
    const now = Math.floor(Date.now() / 1000);
    const signed = `${encode({ alg: "RS256", kid: "one" })}.${encode({ iss: issuer, aud: "holdfast", sub: "staff", name: PROVIDER_NAME, groups: ["developers"], ...claims, nonce, iat: now, exp: now + 300 })}`;
    const answers = {
      "/.well-known/openid-configuration": {
        issuer,
        authorization_endpoint: `${issuer}/authorize`,
        token_endpoint: `${issuer}/token`,
        jwks_uri: `${issuer}/keys`,
      },
      "/keys": { keys: [{ ...publicKey.export({ format: "jwk" }), kid: "one", alg: "RS256" }] },
      "/token": {
        access_token: random(),
        token_type: "Bearer",
        id_token: `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`,
      },
    };
    response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(answers[pathname] ?? {}));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const issuer = `http://127.0.0.1:${server.address().port}`;
  return issuer;
}
