/** The display names of a response, by principal. Only logins through an identity provider have one. */
export type Names = Record<string, string>;

/** For plain text. A user may be called `constructor`, so inherited properties do not count. */
export const nameOf = (principal: string, names?: Names): string =>
  (names && Object.hasOwn(names, principal) && names[principal]) || principal;

/** A person by `name`, or by their entry in `names`. The tooltip has the principal, which policies and the audit log use. */
export function Person({ principal, name, names }: { principal: string; name?: string; names?: Names }) {
  const shown = name || nameOf(principal, names);
  // A name from a provider must not change the direction of the text around it.
  return <bdi title={shown === principal ? undefined : principal}>{shown}</bdi>;
}

export function People({ principals, names }: { principals: string[]; names?: Names }) {
  return (
    <>
      {principals.map((principal, index) => [index > 0 && ", ", <Person key={principal} principal={principal} names={names} />])}
    </>
  );
}
