// An empty value is usually a mistake. A form refuses it first, and then offers a checkbox that accepts it.
import { useState } from "preact/hooks";
import { Checkbox, type FormValues } from "./Form";

export function useAllowEmpty() {
  const [isOffered, setOffered] = useState(false);
  return {
    checkbox: isOffered && <Checkbox name="allow_empty">Store empty values</Checkbox>,
    /** Throws unless the user has accepted that these secrets get an empty value or field. */
    confirm(form: FormValues, paths: string[]): void {
      if (paths.length === 0 || form.has("allow_empty")) return;
      setOffered(true);
      throw new Error(`A value of ${paths.join(", ")} is empty. Enter one, or choose "Store empty values".`);
    },
  };
}
