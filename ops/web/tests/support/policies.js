/** Stores a Vault policy as earlier releases did: as native rules, with its text in the environment `vault`. */
export async function putTranslatedPolicy(cluster, name, text, rules) {
  const { environments } = await cluster.api("GET /environments");
  if (!environments.some((environment) => environment.name === "vault"))
    await cluster.api("POST /environments", { name: "vault" });
  const { version } = await cluster.api(`PUT /policies/${name}`, { rules });
  await cluster.put("vault", `policies/${name}`, { text }, { custom: { version: String(version) } });
}

/** Two such policies. In Vault, the narrower path of `shop-audit` takes `update` away from a token that has both. */
export async function putTranslatedPolicies(cluster) {
  for (const [name, path, capabilities] of [
    ["shop-deploy", "shop/*", ["read", "update"]],
    ["shop-audit", "shop/ledger", ["read"]],
  ]) {
    const text = `path "secret/data/${path}" { capabilities = ${JSON.stringify(capabilities)} }`;
    await putTranslatedPolicy(cluster, name, text, [{ environment: "production", path, capabilities }]);
  }
  return (await cluster.api("POST /tokens", { principal: "shop", policies: ["shop-deploy", "shop-audit"] })).token;
}
