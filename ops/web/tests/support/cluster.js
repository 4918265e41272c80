// A real cluster of server processes, filled with the example data of `holdfastd dev --sample`.
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import https from "node:https";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

export const ROOT = resolve(import.meta.dirname, "../../../..");
export const BIN = process.env.HOLDFAST_BIN ?? join(ROOT, "target/debug");
export const random = () => randomBytes(12).toString("hex");

const children = new Set();
const scratch = mkdtempSync(join(tmpdir(), "holdfast-web-"));
process.on("exit", () => {
  children.forEach((child) => child.kill("SIGKILL"));
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

/** Starts a process that ends with this one at the latest. */
export function launch(program, args, stdio = "ignore") {
  const child = spawn(program, args, { stdio });
  children.add(child);
  child.on("exit", () => children.delete(child));
  return child;
}

export async function kill(child, signal = "SIGKILL") {
  if (!children.has(child)) return;
  child.kill(signal);
  await once(child, "exit");
}

/** Calls `attempt` until it returns something true. */
export async function eventually(attempt, timeoutMs = 60_000) {
  for (const deadline = Date.now() + timeoutMs; ; await sleep(100)) {
    let failure = new Error(`never true: ${attempt}`);
    const result = await (async () => attempt())().catch((error) => void (failure = error));
    if (result) return result;
    if (Date.now() > deadline) throw failure;
  }
}

/** The arguments of `env` that run a command of cluster-tests/testkit. */
export const TESTKIT = [`PYTHONPATH=${join(ROOT, "cluster-tests")}`, "python3", "-B", "-m", "testkit"];
const testkit = (...args) => execFileSync("env", [...TESTKIT, ...args], { encoding: "utf8" }).trim();

/** The first of `count` consecutive free ports. */
export const freePort = (count = 1) => Number(testkit("ports", count));

export class Cluster {
  directory = mkdtempSync(join(scratch, "cluster-"));
  password = random();
  nodes = new Map();
  tokens = new Map();
  /** The processes of external stores, which stop with the cluster. */
  stores = [];

  /** `settings` has extra settings for each node id. */
  static async start(size, settings = {}, { isEmpty = false } = {}) {
    const [cluster, ids] = [new Cluster(), [1, 2, 3].slice(0, size)];
    try {
      cluster.urls = testkit("create", cluster.directory, size).split(" ");
      cluster.ca = readFileSync(cluster.file("kit/ca.pem"));
      cluster.root = readFileSync(cluster.file("kit/root-token"), "utf8").trim();
      for (const id of ids) cluster.startNode(id, settings[id]);
      for (const id of ids) await cluster.ready(id);
      if (isEmpty) testkit("wait", cluster.directory, ...ids);
      else await cluster.loadSample();
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  file = (name) => join(this.directory, name);
  url = (node = 1) => this.urls[node - 1];
  ready = (node) => eventually(async () => (await this.send("GET /api/v1/tokens/self", { node })).status === 200);

  startNode(id, settings = []) {
    // Long election timeouts, because a busy test machine is no failed leader.
    const common = [
      "login.weak_passwords=true",
      `backup.to=${this.file("backups")}`,
      `journal.stream_directory=${this.directory}`,
    ];
    this.nodes.set(id, launch("env", [...TESTKIT, "node", this.directory, id, ...common, ...settings]));
  }

  /** Sends a request such as `GET /ui/`, as root unless `token` says otherwise. */
  async send(line, { body, token = this.root, node = 1, headers = {} } = {}) {
    const [method, path] = line.split(" ");
    const all = {
      ...(token && { authorization: `Bearer ${token}` }),
      ...(body && { "content-type": "application/json" }),
      ...headers,
    };
    const request = https.request(this.url(node) + path, { method, ca: this.ca, headers: all });
    request.end(typeof body === "object" ? JSON.stringify(body) : body);
    const [response] = await once(request, "response");
    const data = Buffer.concat(await response.toArray());
    return { status: response.statusCode, headers: response.headers, data, json: () => JSON.parse(data) };
  }

  /** Calls the REST API, and fails unless it succeeds. */
  async api(line, body, options = {}) {
    const response = await this.send(line.replace(/ \/(?!v1\/)/, " /api/v1/"), { body, ...options });
    if (response.status !== (options.status ?? response.status) || (!options.status && response.status >= 300))
      throw new Error(`${line}: ${response.status} ${response.data}`);
    return response.data.length > 0 ? response.json() : {};
  }

  put = (environment, path, value, metadata) => this.api(`PUT /environments/${environment}/secrets/${path}`, { value, metadata });
  read = async (environment, path) => (await this.api(`GET /environments/${environment}/secrets/${path}`)).value;
  logIn = async (user) => (await this.api("POST /login/password", { user, password: this.password })).token;

  /** Runs the command line as root. */
  cli = (...args) => this.cliAs(this.root, ...args);

  cliAs(token, ...args) {
    const env = {
      HOME: this.directory,
      HOLDFAST_ADDR: this.url(),
      HOLDFAST_CA_FILE: this.file("kit/ca.pem"),
      HOLDFAST_TOKEN: token,
    };
    return execFileSync(join(BIN, "holdfast"), args, { env, stdio: "pipe", encoding: "utf8" });
  }

  async loadSample() {
    for (const step of JSON.parse(readFileSync(join(ROOT, "node/src/dev/sample.json"), "utf8"))) {
      const body = JSON.stringify(step.body)?.replaceAll("$PASSWORD", this.password).replaceAll("$RANDOM", random());
      const response = await this.api(step.request, body, { token: this.tokens.get(step.as), status: step.status });
      if (response.token) this.tokens.set(response.details.principal, response.token);
    }
  }

  async stop() {
    await Promise.all([...this.nodes.values(), ...this.stores].map((child) => kill(child)));
  }
}
