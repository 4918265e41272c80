// The REST client. The session cookie authenticates it; the page never sees that cookie.
import { parseExact } from "../lib/json";
import { learnNames, type Names } from "../lib/names";
import { createStore } from "../lib/store";
import type { Value } from "../lib/values";
import { nodeUrl } from "./address";
import { confirm, confirmedEdit, isEdit, type EditReport } from "./edits";
import type { Version } from "./types";
import { warn } from "./warnings";

/** A node honours the cookie only with this header, which protects against cross-site request forgery. */
export const UI_HEADER = { "x-holdfast-ui": "1" };
const GRANT_HEADER = { "x-holdfast-ui": "grant" };
/** Covers a leader election. */
const RETRY_DELAYS_MS = [250, 750, 1500, 3000];

/** Counts changes. Queries load again when it moves. */
export const changes = createStore(0);
export const refresh = (): void => changes.set(changes.get() + 1);
/** Counts responses that refused the session's token. */
export const rejections = createStore(0);
/** Set while the page waits for a new login. Its requests then fail without reaching the audit log. */
export const suspended = createStore(false);

export interface Grant {
  id: number;
  ends_at_ms: number;
}
/** The break-glass grant that the session holds. */
export const heldGrant = createStore<Grant | null>(null);
/** The break-glass grant that this tab uses instead of the user's own token. Both tokens are in cookies. */
export const grant = createStore<Grant | null>(null);

type Fields = Readonly<Record<string, string | number | boolean>>;

interface ProblemBody {
  status?: number;
  reason?: string;
  code?: string;
  fields?: Fields;
  detail?: string;
  hint?: string;
  outcome?: string;
  final_for?: string;
  /** The Vault API's form. */
  errors?: string[];
}

export class ApiError extends Error {
  /** 0 if the node did not answer. */
  readonly status: number;
  /** The stable error code. It is the `reason` if the node has no more specific one, and empty if there is neither. */
  readonly code: string;
  /** The details that belong to the code. */
  readonly fields: Fields;
  readonly problem: ProblemBody;

  constructor(status: number, problem: ProblemBody) {
    super(problem.detail ?? problem.errors?.[0] ?? `The server answered with status ${status}.`);
    this.status = status;
    this.code = problem.code ?? problem.reason ?? "";
    this.fields = problem.fields ?? {};
    this.problem = problem;
  }
}

/** Whether a write was refused because of what someone else wrote. */
export const isConflict = (error: unknown): boolean =>
  error instanceof ApiError &&
  error.problem.outcome !== "unknown" &&
  (error.status === 412 || error.problem.reason === "conflict");

/** For `catch`: turns an error with this status into no result. */
export const ignoreStatus =
  (status: number) =>
  (error: unknown): undefined => {
    if (!(error instanceof ApiError) || error.status !== status) throw error;
  };

/** An API path, with each interpolated name encoded. */
export function api(parts: TemplateStringsArray, ...names: (string | number)[]): string {
  // A browser would resolve `.` and `..`, even when encoded, and so call another endpoint.
  const encode = (name: string | number) => encodeURIComponent(name).replace(/^\.\.?$/, "$&%2F");
  return String.raw({ raw: parts }, ...names.map(encode));
}

interface Options {
  body?: unknown;
  token?: string;
  signal?: AbortSignal;
  /** Use the session even while a break-glass grant is in use. */
  asSelf?: boolean;
  /** Send no credentials and do not retry: for logins, where a wrong password is no expired session. */
  isLogin?: boolean;
  /** Write only if the item is at this version. 0 means that it must not exist. */
  ifVersion?: number;
  /** The request changes nothing, so its caller shows any warnings. */
  isPreview?: boolean;
  /** The member that must handle the request. It is not retried: the caller shows that the node does not answer. */
  node?: number;
  /** The kinds of risks that the user has accepted, separated by commas. */
  acceptedRisks?: string;
}

/** Sends a request to this node. It is retried with one idempotency key while the cluster is unavailable. */
export async function request(method: string, url: string, options: Options = {}): Promise<Response> {
  if (suspended.get() && !options.token && !options.isLogin && url.startsWith("/api/"))
    throw new ApiError(401, { detail: "Log in again." });
  const granted = !options.asSelf && !options.isLogin && !options.token && grant.get();
  const headers = new Headers(options.isLogin ? {} : granted ? GRANT_HEADER : UI_HEADER);
  if (options.token) headers.set("authorization", `Bearer ${options.token}`);
  if (options.node) headers.set("holdfast-node", String(options.node));
  if (options.acceptedRisks) headers.set("holdfast-accept-risks", options.acceptedRisks);
  if (options.ifVersion === 0) headers.set("if-none-match", "*");
  if (options.ifVersion) headers.set("if-match", `"${options.ifVersion}"`);
  if (method !== "GET") headers.set("idempotency-key", crypto.randomUUID());
  if (options.body !== undefined) headers.set("content-type", "application/json");
  const init = { method, headers, body: JSON.stringify(options.body), signal: options.signal };
  let mayBeApplied = false;
  for (let attempt = 0; ; attempt++) {
    const response = await fetch(nodeUrl(url), init).catch(() => null);
    options.signal?.throwIfAborted();
    if (response?.ok) return response;
    const status = response?.status ?? 0;
    const problem: ProblemBody = response ? await response.json().catch(() => ({})) : { detail: "This node does not answer." };
    // The Vault API has the code in a header.
    problem.code ??= response?.headers.get("holdfast-code") ?? undefined;
    const isTransient = [0, 502, 503, 504].includes(status) && problem.reason !== "sealed";
    mayBeApplied ||= method !== "GET" && (problem.outcome === "unknown" || (isTransient && !problem.reason));
    const delay = RETRY_DELAYS_MS[attempt];
    if (!isTransient || options.isLogin || options.node || delay === undefined) {
      if (status === 401 && granted) [grant, heldGrant].forEach((store) => store.set(null));
      else if (status === 401 && !options.token && !options.isLogin) rejections.set(rejections.get() + 1);
      // Unless the refusal is final, an earlier attempt may still arrive and be applied.
      mayBeApplied &&= problem.final_for !== headers.get("idempotency-key");
      throw new ApiError(status, mayBeApplied && !options.isLogin ? { ...problem, outcome: "unknown" } : problem);
    }
    await new Promise((resolve) => setTimeout(resolve, delay));
  }
}

/** Returns the JSON of a response of the REST API or the Vault API, and shows the warnings of every write. */
export async function exchange<T>(method: string, url: string, options?: Options): Promise<T> {
  const response = await request(method, url, options);
  const result = (response.status === 204 ? {} : await response.json()) as T & {
    warnings?: string[];
    edit?: EditReport;
    display_names?: Names;
  };
  learnNames(result.display_names);
  if (method !== "GET" && !options?.isPreview && result.edit?.applied !== false)
    warn(url.replace(/[?&](require_)?confirmation=.*/, ""), result.warnings ?? []);
  return result;
}

/** Makes a request. If the cluster finds a risk in it, the user is asked first. */
export async function call<T>(method: string, path: string, options?: Options): Promise<T> {
  const url = `/api/v1${path}`;
  if (isEdit(method, path))
    return confirmedEdit<T>((query) => exchange(method, url + (path.includes("?") ? "&" : "?") + query, options));
  try {
    return await exchange<T>(method, url, options);
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== "unaccepted-risk") throw error;
    await confirm({ changes: [], access: [], remaining: [], risks: [String(error.fields.detail)] });
    return exchange<T>(method, url, { ...options, acceptedRisks: String(error.fields.kinds) });
  }
}

export const get = <T>(path: string): Promise<T> => call<T>("GET", path);
export const getAsSelf = <T>(path: string): Promise<T> => call<T>("GET", path, { asSelf: true });

/** Makes a change, and then reloads what the page shows. */
export async function change<T>(method: string, path: string, body?: unknown, options?: Options): Promise<T> {
  const result = await call<T>(method, path, { ...options, body: body ?? (method === "DELETE" ? undefined : {}) });
  refresh();
  return result;
}

/** The store that a pulled value comes from. */
export interface Source {
  store: string;
  confirmed_at?: string;
  stale: boolean;
}

interface Read {
  value: Value;
  version: Version;
  source?: Source;
}

/** Reads a secret's value, which the audit log records. Call this only when the user asks for the value. */
export async function readSecret(environment: string, path: string, version: number): Promise<Read> {
  const response = await request("GET", api`/api/v1/environments/${environment}/secrets/${path}?version=${version}`);
  return parseExact(await response.text()) as Read;
}

export const readValue = async (environment: string, path: string, version: number): Promise<Value> =>
  (await readSecret(environment, path, version)).value;

/** Reads a stream of JSON lines, in batches as they arrive. With a body, the request is a POST. */
export async function stream<T>(path: string, onBatch: (items: T[]) => void, signal?: AbortSignal, body?: object): Promise<void> {
  const response = await request(body ? "POST" : "GET", `/api/v1${path}`, { signal, body });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader?.read(); chunk && !chunk.done; chunk = await reader?.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    const items = lines.filter(Boolean).map((line) => JSON.parse(line) as T & { problem?: ProblemBody });
    onBatch(items.filter((item) => !item.problem));
    const problem = items.at(-1)?.problem;
    if (problem) throw new ApiError(problem.status ?? 500, problem);
  }
}

export async function collect<T>(path: string, body?: object): Promise<T[]> {
  const all: T[] = [];
  await stream<T>(path, (items) => all.push(...items), undefined, body);
  return all;
}
