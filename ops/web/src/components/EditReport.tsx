import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { lastEdit, question, type Effects } from "../api/edits";
import { sentence } from "../lib/format";
import { WithNames } from "./Person";
import { Message } from "./Text";

function Changes({ report }: { report: Effects }) {
  const access = report.access.flatMap(({ identities, gained, lost }) => [
    ...gained.map((permission) => `${identities}: gains ${permission}`),
    ...lost.map((permission) => `${identities}: loses ${permission}`),
  ]);
  const lines = [...report.changes.map(({ text }) => text), ...access, ...report.remaining.map((who) => `remaining ${who}`)];
  return (
    <ul>
      {lines.map((line) => (
        <li key={line}>
          <WithNames text={line} />
        </li>
      ))}
    </ul>
  );
}

export function LastEdit() {
  const report = lastEdit.use();
  const [isOpen, setOpen] = useState(false);
  if (!report || (report.action === "create" ? 0 : report.changes.length) + report.access.length === 0) return null;
  return (
    <details class="notice" open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Effect of your last edit</summary>
      {isOpen && <Changes report={report} />}
    </details>
  );
}

/** It opens above the form, which keeps what was entered. */
export function EditConfirmation() {
  const pending = question.use();
  const [id, element] = [useId(), useRef<HTMLDialogElement>(null)];
  useLayoutEffect(() => {
    element.current?.showModal();
    return () => pending?.answer(false);
  }, [pending]);
  if (!pending) return null;
  return (
    <dialog ref={element} role="alertdialog" aria-labelledby={id} onClose={() => pending.answer(false)}>
      <div class="dialog-body">
        <h2 id={id}>Apply this change?</h2>
        <div class="notice warn">
          {pending.report.risks.map((risk) => (
            <p key={risk}>
              <Message text={sentence(risk)} />
            </p>
          ))}
        </div>
        <Changes report={pending.report} />
        <div class="actions">
          <button type="button" onClick={() => pending.answer(false)}>
            Go back
          </button>
          <button type="button" class="danger" onClick={() => pending.answer(true)}>
            Apply anyway
          </button>
        </div>
      </div>
    </dialog>
  );
}
