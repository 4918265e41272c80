// Login, logout and the idle timeout. The node enforces the deadline; this file extends it while the user is active.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { createStore } from "../lib/store";
import { ApiError, call, grant, request, UI_HEADER } from "./client";
import { loadViewer, type Viewer } from "./permissions";

type Session = { phase: "starting" } | { phase: "anonymous"; notice?: string } | { phase: "active"; viewer: Viewer };

interface Deadline {
  expires_in_ms: number;
  idle_timeout_ms: number;
}

/** Set while the session's token was issued for this browser. Logging out revokes such a token, but never one that was pasted. */
const OWNS_TOKEN = "holdfast.owns-token";

export const session = createStore<Session>({ phase: "starting" });
let timer: number | undefined;
let extendAfter = Infinity;
let extending: Promise<unknown> = Promise.resolve();

export const ViewerContext = createContext<Viewer | null>(null);

export function useViewer(): Viewer {
  const viewer = useContext(ViewerContext);
  if (!viewer) throw new Error("pages are rendered only in an active session");
  return viewer;
}

async function sessionRequest(method: string, token?: string): Promise<Deadline> {
  return (await request(method, "/ui/session", { token, asSelf: true })).json() as Promise<Deadline>;
}

function watchDeadline({ expires_in_ms, idle_timeout_ms }: Deadline): void {
  clearTimeout(timer);
  extendAfter = Date.now() + expires_in_ms - idle_timeout_ms * 0.9;
  timer = setTimeout(() => void checkDeadline(), expires_in_ms + 100);
}

/** Another tab may have extended the session. If the node does not answer, the page is cleared all the same. */
async function checkDeadline(): Promise<void> {
  const response = await fetch("/ui/session", { headers: UI_HEADER, signal: AbortSignal.timeout(5000) }).catch(() => null);
  const deadline = response?.ok ? ((await response.json()) as Deadline) : null;
  if (deadline?.expires_in_ms) watchDeadline(deadline);
  else end("You were logged out after a period of inactivity.");
}

function onActivity(): void {
  if (Date.now() < extendAfter) return;
  extendAfter = Date.now() + 5000;
  extending = sessionRequest("POST").then(
    (deadline) => session.get().phase === "active" && watchDeadline(deadline),
    () => {},
  );
}
for (const event of ["pointerup", "keyup", "wheel"]) addEventListener(event, onActivity, { capture: true, passive: true });

const otherTabs = new BroadcastChannel("holdfast.session");
// All tabs share the cookie, so none may go on showing the previous user.
otherTabs.addEventListener("message", () => location.reload());

function end(notice?: string): void {
  clearTimeout(timer);
  extendAfter = Infinity;
  grant.set(null);
  session.set({ phase: "anonymous", notice });
}

/** Reads again who the caller is: at the start, and when their permissions or the environments have changed. */
export async function reloadViewer(): Promise<void> {
  session.set({ phase: "active", viewer: await loadViewer() });
}

/** Continues the session of the cookie, if there is one. */
export async function resume(): Promise<void> {
  const deadline = await sessionRequest("GET");
  if (deadline.expires_in_ms === 0) return end();
  try {
    await reloadViewer();
    watchDeadline(deadline);
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 401)) throw error;
    await expire();
  }
}

export async function logIn(token: string, { isOwned }: { isOwned: boolean }): Promise<void> {
  if (!/^[!-~]+$/.test(token)) throw new Error("This is not a token: it contains spaces or special characters.");
  await call("GET", "/tokens/self", { token });
  const deadline = await sessionRequest("POST", token);
  if ((await sessionRequest("GET")).expires_in_ms === 0)
    throw new Error("The browser did not keep the session. Allow cookies for this site.");
  localStorage.setItem(OWNS_TOKEN, String(isOwned));
  await reloadViewer();
  watchDeadline(deadline);
  otherTabs.postMessage("changed");
}

export async function logOut(): Promise<void> {
  // The click on the button may have started an extension, whose response would set the cookie again.
  await extending;
  extendAfter = Infinity;
  if (localStorage.getItem(OWNS_TOKEN) === "true") await call("DELETE", "/tokens/self", { asSelf: true }).catch(() => {});
  await sessionRequest("DELETE");
  localStorage.removeItem(OWNS_TOKEN);
  end("You are logged out.");
  otherTabs.postMessage("changed");
}

/** The cluster no longer accepts the session's token. */
export async function expire(): Promise<void> {
  end("Your session has expired or was revoked. Log in again.");
  await sessionRequest("DELETE").catch(() => {});
}
