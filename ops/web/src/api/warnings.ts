// What the cluster has warned about. Unlike a toast, a warning stays until the user dismisses it or leaves the page.
import { createStore } from "../lib/store";
import { lastEdit } from "./edits";

/** By the path of the request, so that a corrected write removes the warnings of the one before. */
export const warnings = createStore<Record<string, string[]>>({});

export function warn(subject: string, texts: string[]): void {
  if (texts.length > 0 || subject in warnings.get()) warnings.set({ ...warnings.get(), [subject]: texts });
}

export function dismissWarnings(): void {
  warnings.set({});
  lastEdit.set(null);
}
