// Forms keep their input in the DOM and read it on submit, so a refused request loses nothing.
import type { ComponentChildren } from "preact";
import { useId, useState } from "preact/hooks";
import { parseDuration, splitList } from "../lib/format";

export function formValues(form: HTMLFormElement) {
  const data = new FormData(form);
  const raw = (name: string) => String(data.get(name) ?? "");
  return {
    raw,
    text: (name: string) => raw(name).trim(),
    list: (name: string) => splitList(raw(name)),
    duration: (name: string) => parseDuration(raw(name)),
    all: (name: string) => data.getAll(name).map(String),
    has: (name: string) => data.has(name),
    file(name: string) {
      const file = data.get(name);
      return file instanceof File && file.name ? file : undefined;
    },
  };
}

export type FormValues = ReturnType<typeof formValues>;

interface FieldProps {
  label: string;
  name: string;
  hint?: string;
  initial?: string;
  required?: boolean;
  placeholder?: string;
  type?: "text" | "password" | "file" | "date" | "datetime-local";
  autoComplete?: string;
  /** Makes it a text area. */
  rows?: number;
  /** Makes it a list of choices. */
  options?: string[];
  /** How the empty choice reads. */
  emptyChoice?: string;
  onChoice?: (choice: string) => void;
  onText?: (text: string) => void;
}

export function Field({
  label,
  name,
  hint,
  initial,
  required,
  placeholder,
  type = "text",
  autoComplete = "off",
  rows,
  options,
  emptyChoice = "any",
  onChoice,
  onText,
}: FieldProps) {
  const id = useId();
  const [choice, setChoice] = useState(initial ?? options?.[0]);
  const common = { id, name, required, "aria-describedby": hint ? `${id}-hint` : undefined };
  // Spell checkers send what is typed to a server.
  const text = { ...common, placeholder, autoComplete, spellcheck: false, autocapitalize: "off" as const, defaultValue: initial };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {options ? (
        <select
          {...common}
          value={choice}
          onInput={({ currentTarget: { value } }) => {
            setChoice(value);
            onChoice?.(value);
          }}
        >
          {options.map((option) => (
            <option key={option} value={option}>
              {option || emptyChoice}
            </option>
          ))}
        </select>
      ) : rows ? (
        <textarea {...text} rows={rows} />
      ) : (
        <input
          {...text}
          type={type as "text"}
          step={type === "datetime-local" ? 1 : undefined}
          onInput={(event) => onText?.(event.currentTarget.value)}
        />
      )}
      {hint && (
        <small id={`${id}-hint`} class="muted">
          {hint}
        </small>
      )}
    </div>
  );
}

export function Checkbox({
  name,
  checked,
  onChange,
  children,
}: {
  name?: string;
  checked?: boolean;
  onChange?: (checked: boolean) => void;
  children: ComponentChildren;
}) {
  return (
    <label class="checkbox">
      <input type="checkbox" name={name} checked={checked} onChange={(event) => onChange?.(event.currentTarget.checked)} />
      {children}
    </label>
  );
}

/** Any number of choices, which `FormValues.all` returns. */
export function Checkboxes({
  label,
  name,
  options,
  initial,
}: {
  label: string;
  name: string;
  options: string[];
  initial: string[];
}) {
  return (
    <fieldset>
      <legend>{label}</legend>
      {options.map((option) => (
        <label class="checkbox" key={option}>
          <input type="checkbox" name={name} value={option} defaultChecked={initial.includes(option)} />
          {option}
        </label>
      ))}
    </fieldset>
  );
}

export function Choice<T extends string>({
  label,
  options,
  value,
  onChange,
}: {
  label: string;
  options: readonly T[];
  value: T;
  onChange: (value: T) => void;
}) {
  return (
    <div class="choice" role="group" aria-label={label}>
      {options.map((option) => (
        <button type="button" key={option} aria-pressed={option === value} onClick={() => onChange(option)}>
          {option}
        </button>
      ))}
    </div>
  );
}

export function Filter({ label, value, onInput }: { label: string; value: string; onInput: (text: string) => void }) {
  return (
    <input
      class="filter"
      type="search"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      value={value}
      onInput={(event) => onInput(event.currentTarget.value)}
    />
  );
}
