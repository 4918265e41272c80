import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { asError, useAction, useRevealed } from "../lib/hooks";
import { createStore } from "../lib/store";
import { useUnsaved } from "../lib/unsaved";
import { formValues, type FormValues } from "./Form";
import { Icon, type IconName } from "./Icon";
import { ProductionStrip } from "./Layout";
import { Problem } from "./Problem";
import { CopyButton } from "./Text";
import { toast } from "./Toast";
import { Warnings } from "./Warnings";

// The dialog lives outside the page, so that a reload of the page's data cannot discard what was typed.
const current = createStore<{ key: number; content: ComponentChildren } | null>(null);
let opened = 0;

export const openDialog = (content: ComponentChildren): void => current.set({ key: ++opened, content });
export const closeDialog = (): void => current.set(null);

export function DialogHost() {
  const dialog = current.use();
  useLayoutEffect(() => closeDialog, []);
  return dialog && <div key={dialog.key}>{dialog.content}</div>;
}

const scrollIntoView = (element: HTMLElement | null) => element?.scrollIntoView({ block: "nearest" });

interface DialogProps {
  title: string;
  environment?: string;
  /** What closing the dialog would lose. Escape then warns once, instead of closing. */
  loses?: string;
  children: ComponentChildren;
}

export function Dialog({ title, environment, loses, children }: DialogProps) {
  const [isWarned, setWarned] = useState(false);
  useUnsaved(Boolean(loses));
  function onCancel(event: Event) {
    // A file input sends this event too, when its picker is dismissed.
    if (event.target !== event.currentTarget || !loses || isWarned) return;
    event.preventDefault();
    setWarned(true);
  }
  const [id, element, key] = [useId(), useRef<HTMLDialogElement>(null), useRef(opened).current];
  useLayoutEffect(() => {
    const [dialog, opener] = [element.current, document.activeElement];
    dialog?.showModal();
    return () => {
      dialog?.close();
      if (opener instanceof HTMLElement) opener.focus();
    };
  }, []);
  return (
    <dialog
      ref={element}
      aria-labelledby={id}
      data-unsaved={loses}
      onCancel={onCancel}
      onInput={() => setWarned(false)}
      onClose={() => current.get()?.key === key && closeDialog()}
    >
      <ProductionStrip environment={environment} />
      <div class="dialog-body">
        <h2 id={id}>{title}</h2>
        {children}
        {isWarned && (
          <p class="notice warn" role="alert" ref={scrollIntoView}>
            Press Escape again to close this dialog and lose {loses}.
          </p>
        )}
      </div>
    </dialog>
  );
}

export interface FormDialogProps {
  title: string;
  submit: string;
  environment?: string;
  isDangerous?: boolean;
  /** For a form that is not changed by typing alone. */
  hasChanges?: boolean;
  /** Returns a confirmation, which closes the dialog, or nothing to keep it open. */
  onSubmit: (values: FormValues) => Promise<string | undefined>;
  children?: ComponentChildren;
}

export function FormDialog({ title, submit, environment, isDangerous, hasChanges, onSubmit, children }: FormDialogProps) {
  const action = useAction();
  const key = useRef(opened).current;
  const [isEdited, setEdited] = useState(false);
  async function send(form: HTMLFormElement) {
    const confirmation = await onSubmit(formValues(form));
    if (confirmation === undefined) return;
    if (current.get()?.key === key) closeDialog();
    toast(confirmation);
  }
  return (
    <Dialog title={title} environment={environment} loses={(hasChanges ?? isEdited) ? "what you entered" : undefined}>
      <form
        class="stack"
        onInput={() => setEdited(true)}
        onSubmit={(event) => {
          event.preventDefault();
          const form = event.currentTarget;
          void action.run(() => send(form));
        }}
      >
        {children}
        <Problem error={action.error} />
        <div class="actions">
          <button type="button" onClick={closeDialog}>
            Cancel
          </button>
          <button class={isDangerous ? "danger" : "primary"} aria-busy={action.isBusy}>
            {submit}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

/** A button that opens a dialog. `about` tells screen readers which row it belongs to. */
export function DialogButton({
  label,
  about,
  icon,
  kind,
  children,
}: {
  label: string;
  about?: string;
  icon?: IconName;
  kind?: "primary" | "danger";
  children: ComponentChildren;
}) {
  return (
    <button type="button" class={kind} aria-label={about && `${label} ${about}`} onClick={() => openDialog(children)}>
      {icon && <Icon name={icon} />}
      {label}
    </button>
  );
}

/** A button that acts at once. `run` returns the confirmation. */
export function ActionButton({
  label,
  about,
  kind,
  run,
}: {
  label: string;
  about?: string;
  kind?: "primary";
  run: () => Promise<string>;
}) {
  const action = useAction();
  const fail = (error: unknown) =>
    openDialog(
      <Dialog title={label}>
        <Problem error={asError(error)} />
        <CloseButton />
      </Dialog>,
    );
  return (
    <button
      type="button"
      class={kind}
      aria-label={about && `${label} ${about}`}
      aria-busy={action.isBusy}
      onClick={() => action.run(() => run().then(toast, fail))}
    >
      {label}
    </button>
  );
}

export function CloseButton({ children }: { children?: ComponentChildren }) {
  return (
    <div class="actions">
      <button type="button" onClick={closeDialog}>
        Close
      </button>
      {children}
    </div>
  );
}

/** A credential that the cluster returns only once. It is masked until the user asks. */
export function CredentialDialog({
  title,
  value,
  actions,
  children,
}: {
  title: string;
  value: string;
  actions?: ComponentChildren;
  children?: ComponentChildren;
}) {
  const [shown, setShown] = useRevealed<string>();
  return (
    <Dialog title={title} loses="the credential">
      <p>Copy it now. It cannot be shown again after you close this dialog.</p>
      <Warnings />
      {children}
      <div class="value-row">
        <code class="value">{shown ?? <Mask />}</code>
        <button type="button" onClick={() => setShown(shown ? undefined : value)}>
          {shown ? "Hide" : "Reveal"}
        </button>
        <CopyButton text={value} label="Copy it">
          Copy
        </CopyButton>
      </div>
      <CloseButton>{actions}</CloseButton>
    </Dialog>
  );
}

export function Mask() {
  return (
    <span class="mask" role="img" aria-label="hidden value">
      ••••••••••••••••
    </span>
  );
}
