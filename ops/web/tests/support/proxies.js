// A vendor's API on loopback, from cluster-tests/testkit, and calls to it through a proxy.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { launch, ROOT } from "./cluster.js";

const SERVE = `
import sys
from testkit.upstream import Upstream
with Upstream() as vendor:
    print(vendor.direct_url, vendor.ca_file, flush=True)
    sys.stdin.read()
`;

/** Returns the fields of a proxy that point to it. It stops with the cluster. */
export async function startVendor(cluster) {
  const path = `PYTHONPATH=${join(ROOT, "cluster-tests")}`;
  const child = launch("env", [path, `TMPDIR=${cluster.directory}`, "python3", "-B", "-c", SERVE], ["pipe", "pipe", "inherit"]);
  cluster.stores.push(child);
  const [line] = await once(createInterface(child.stdout), "line", { signal: AbortSignal.timeout(60_000) });
  const [url, caFile] = line.split(" ");
  return { url, upstream_ca: readFileSync(caFile, "utf8") };
}

/** Sends a GET request with `holdfast run --proxy` and curl, and returns the response's body. */
export function callProxy(cluster, token, environment, name, path) {
  const curl = `curl -sS --noproxy '*' "$HOLDFAST_PROXY_URL_${name.toUpperCase()}${path}"`;
  return cluster.cliAs(token, "run", "-e", environment, "--proxy", name, "--", "/bin/sh", "-c", curl);
}
