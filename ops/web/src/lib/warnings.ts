// Sentences for the warnings that the API returns as a code or a count.
import { count } from "./format";

const OF_WRITE: Record<string, string> = {
  "rotation-in-progress": "The secret is being rotated: Holdfast will set the password of this value in the database.",
  "used-by-connection": "A connection logs in with this secret, and writing it changes no password in the database.",
  "rotated-by-connection":
    "The secret is rotated through a connection, and writing it changes no password in the database. Clients cannot log in unless the database has this password.",
};

/** The `warning` of a write as a sentence; empty if there is none. */
export function writeWarning(code: string | undefined): string {
  return code ? (OF_WRITE[code] ?? "A rotation or a connection depends on this secret.") : "";
}

/** What revoking a token means for its leases; empty if it had none. */
export function endedLeases(leases: number | undefined): string {
  return leases ? `This also revokes ${count(leases, "lease and its database user", "leases and their database users")}.` : "";
}
