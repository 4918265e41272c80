import { createStore } from "../lib/store";

const message = createStore("");
let timer: number | undefined;

/** Confirms an action. Screen readers announce it. */
export function toast(text: string): void {
  message.set(text);
  clearTimeout(timer);
  timer = setTimeout(() => message.set(""), 3000 + text.length * 60);
}

export function Toast() {
  const text = message.use();
  return <div role="status">{text && <p class="toast">{text}</p>}</div>;
}
