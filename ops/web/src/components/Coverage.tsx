import { sentence } from "../lib/format";
import { Notice } from "./Layout";
import { Message } from "./Text";

/** How much of the audit log an answer is based on. */
export interface Coverage {
  complete: boolean;
  gaps: { kind?: string; text: string }[];
  notes: string[];
}

export function CoverageNotice({ coverage }: { coverage?: Coverage }) {
  if (!coverage) return null;
  return (
    <>
      {!coverage.complete && (
        <Notice tone="warn" title="This answer is incomplete">
          {coverage.gaps.map(({ text }) => (
            <p key={text}>
              <Message text={sentence(text)} />
            </p>
          ))}
        </Notice>
      )}
      {coverage.notes.map((note) => (
        <p key={note} class="muted">
          <Message text={sentence(note)} />
        </p>
      ))}
    </>
  );
}
