// The parts that an invitation and the account page share.
import { Field, type FormValues } from "../../components/Form";
import { Loading } from "../../components/Problem";
import { CopyButton } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { download } from "../../lib/values";

export function NewPasswordFields() {
  return (
    <>
      <Field label="New password" name="password" type="password" autoComplete="new-password" required />
      <Field label="Repeat the new password" name="repeated" type="password" autoComplete="new-password" required />
    </>
  );
}

export function newPasswordOf(form: FormValues): string {
  if (form.raw("password") !== form.raw("repeated")) throw new Error("The two passwords differ.");
  return form.raw("password");
}

export const codeOf = (form: FormValues): string => form.raw("code").replaceAll(/\s/g, "");

/** Black on white in both themes, because not every scanner reads an inverted code. */
function QrCode({ text }: { text: string }) {
  const { data, error } = useQuery(text, async () => (await import("../../lib/qr")).qrCode(text));
  if (!data) return error ? <p class="muted">The QR code could not be loaded. Enter the key instead.</p> : <Loading />;
  const { size, path } = data;
  return (
    <svg
      class="qr-code"
      role="img"
      aria-label="QR code for an authenticator app"
      viewBox={`0 0 ${size} ${size}`}
      shape-rendering="crispEdges"
    >
      <rect width={size} height={size} fill="#fff" />
      <path d={path} fill="#000" />
    </svg>
  );
}

export function TotpFields({ uri }: { uri: string }) {
  const key = new URL(uri).searchParams.get("secret") ?? "";
  return (
    <>
      <p>Scan this with an authenticator app, or enter the key below it.</p>
      <QrCode text={uri} />
      <div class="value-row">
        <code class="value" translate={false}>
          {key}
        </code>
        <CopyButton text={key} label="Copy the key" />
      </div>
      <Field label="One-time code" name="code" autoComplete="one-time-code" required hint="The six digits that the app shows." />
    </>
  );
}

export function RecoveryCodes({ codes }: { codes: string[] }) {
  const text = codes.join("\n");
  return (
    <>
      <p>Save these recovery codes now: they are not shown again. Each replaces the app for one login.</p>
      <code class="value" translate={false}>
        {text}
      </code>
      <div class="actions">
        <CopyButton text={text} label="Copy the recovery codes">
          Copy
        </CopyButton>
        <button type="button" onClick={() => download("holdfast-recovery-codes.txt", `${text}\n`)}>
          Download
        </button>
      </div>
    </>
  );
}
