import { useLayoutEffect, useRef } from "preact/hooks";
import type { Viewer } from "../../api/permissions";
import { discardWork } from "../../api/session";
import { LoginForm } from "./LoginForm";

/** A modal dialog, because only that can take input while the dialog with the unsaved work stays open. */
export function LoginAgain({
  viewer,
  principal,
  notice = "You are logged out.",
}: {
  viewer: Viewer;
  principal: string;
  notice?: string;
}) {
  const name = (viewer.token.principal === principal && viewer.token.display_name) || principal;
  const element = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    element.current?.showModal();
    // Escape would close both dialogs if no click came between their openings.
    const ignoreEscape = (event: KeyboardEvent) => event.key === "Escape" && event.preventDefault();
    addEventListener("keydown", ignoreEscape);
    return () => removeEventListener("keydown", ignoreEscape);
  }, []);
  return (
    <dialog ref={element} class="login-again" aria-label="Log in again" onClose={() => element.current?.showModal()}>
      <LoginForm notice={`${notice} Your unsaved work comes back when you log in as ${name}.`} mustStay />
      <button type="button" class="quiet" onClick={discardWork}>
        Discard my unsaved work
      </button>
    </dialog>
  );
}
