// People across all their logins, with their end dates and activity.
import type { Names } from "../lib/names";
import { isGenerated, listPages, type Listing } from "./identity";
import type { Viewer } from "./permissions";

export interface ListedPerson {
  /** The first of their logins. */
  name: string;
  /** Empty unless they log in through an identity provider. */
  display_name: string;
  logins: string[];
  /** Empty if they have none. */
  entity: string;
  state: string;
  ends_at?: string;
  last_active_at?: string;
}

export const mayListPeople = ({ mayUse }: Viewer): boolean => mayUse("identities", "") || mayUse("audit", "");

export const listPeople = (): Promise<Listing<ListedPerson>> => listPages("/people", "people");

/** The names behind their logins through providers, and behind their generated entities. */
export const namesOfPeople = (people: ListedPerson[]): Names =>
  Object.fromEntries(
    people.flatMap(({ name, display_name, logins, entity }) =>
      [...logins.filter((login) => display_name && login.startsWith("jwt/")), ...[entity].filter(isGenerated)].map((opaque) => [
        opaque,
        display_name || name,
      ]),
    ),
  );
