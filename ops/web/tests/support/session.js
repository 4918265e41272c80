import { cluster } from "./harness.js";

export const UI = { "x-holdfast-ui": "1" };
export const statusWith = async (headers, node = 1) =>
  (await cluster.send("GET /api/v1/tokens/self", { token: null, headers, node })).status;
export const cookieOf = async ({ context }) => (await context.cookies()).map(({ name, value }) => `${name}=${value}`).join("; ");
