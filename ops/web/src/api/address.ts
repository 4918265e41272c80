// Where the node is. A reverse proxy may put a path prefix before `/ui/`.
import { createStore } from "../lib/store";

const ROOT = new URL("..", location.href).href.replace(/\/$/, "");

/** The URL of one of the node's paths, such as `/readyz`. */
export const nodeUrl = (path: string): string => ROOT + path;

/** The setting `http.public_url`, or empty. */
export const publicUrl = createStore("");

/** The address for other people, who may not reach the one that this browser uses. */
export const publicRoot = (): string => publicUrl.get().replace(/\/$/, "") || ROOT;

export const publicLink = (page = ""): string => `${publicRoot()}/ui/${page}`;
