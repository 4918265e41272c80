import { Notice } from "../../components/Layout";
import { WithNames } from "../../components/Person";
import { Message, Time } from "../../components/Text";
import type { Verdict } from "./inventory";

/** What keeps an offboarding open according to the server, and what ends each item. */
export function OpenItems({ open, gaps }: Verdict) {
  return (
    <Notice tone="warn" title="This offboarding is still open">
      <ul>
        {open.map(({ id, remedy, expires_at }) => (
          <li key={id}>
            <code>
              <WithNames text={id} />
            </code>
            : <Message text={remedy} />
            {expires_at && (
              <>
                . Otherwise it expires <Time at={expires_at} />
              </>
            )}
          </li>
        ))}
        {gaps.map((gap) => (
          <li key={gap}>
            The list has a gap: <Message text={gap} />
          </li>
        ))}
      </ul>
    </Notice>
  );
}
