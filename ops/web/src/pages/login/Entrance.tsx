// Everything before a session: the start, a node that cannot serve, and the login.
import { useEffect } from "preact/hooks";
import { finishSso, withLink, withoutVaultPrefix } from "../../api/logins";
import { resume, session } from "../../api/session";
import { nodeStatus } from "../../api/status";
import { NODE_PROBLEMS } from "../../components/Banners";
import { Brand } from "../../components/Shell";
import { Command } from "../../components/Text";
import { asError } from "../../lib/hooks";
import { navigate, route } from "../../lib/router";
import { LoginForm } from "./LoginForm";

/** One-time credentials leave the address bar and the history before they are used. */
async function start(): Promise<void> {
  const [link, sso] = [route.get().query.get("link"), new URLSearchParams(location.search)];
  let failure: string | undefined;
  try {
    if (link || sso.has("state")) navigate("#/", { replace: true });
    if (link) return await withLink(link);
    if (sso.has("state")) return navigate(await finishSso(sso), { replace: true });
  } catch (error) {
    const cause = withoutVaultPrefix(asError(error).message);
    failure = `${link ? "This login link cannot be used" : "Single sign-on failed"}: ${cause}`;
  }
  await resume().catch((error: unknown) => (failure ??= asError(error).message));
  if (failure && session.get().phase !== "active") session.set({ phase: "anonymous", notice: failure });
}

export function Entrance() {
  const [current, status, link] = [session.use(), nodeStatus.use(), route.use().query.get("link")];
  const isStarting = current.phase === "starting";
  useEffect(() => void (link && session.set({ phase: "starting" })), [link]);
  useEffect(() => {
    document.title = "Log in · Holdfast";
    if (status === "ready" && isStarting) void start();
  }, [status, isStarting]);
  const problem = status && status !== "ready" && NODE_PROBLEMS[status];
  return (
    <main class="entrance">
      <Brand />
      {problem && (
        <div class="card stack" role="alert">
          <h1>{problem[0]}</h1>
          <p>{problem[1]}</p>
          <Command>{problem[2]}</Command>
        </div>
      )}
      {current.phase === "anonymous" && (
        <div hidden={Boolean(problem)}>
          <LoginForm notice={current.notice} />
        </div>
      )}
    </main>
  );
}

/** Browsers offer neither secure cookies nor cryptography over plain HTTP, except on localhost. */
export function NeedsHttps() {
  return (
    <main class="entrance">
      <Brand />
      <div class="card stack">
        <h1>The web UI needs HTTPS</h1>
        <p>
          This page came over plain HTTP, which would expose passwords and secrets. Open it with https://, or enable TLS on the
          reverse proxy.
        </p>
      </div>
    </main>
  );
}
