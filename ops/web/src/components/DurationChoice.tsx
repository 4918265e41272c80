import { useState } from "preact/hooks";
import { Choice } from "./Form";

/** As `FormValues.duration` reads them. */
const DURATIONS: Record<string, string> = {
  "1 hour": "1h",
  "2 hours": "2h",
  "4 hours": "4h",
  "1 day": "1d",
  "7 days": "7d",
  "30 days": "30d",
};
const PERMANENTLY = "Permanently";

/** The duration if it is one of the choices, and otherwise the shortest. */
export const offeredDuration = (ttl: string | null): string =>
  Object.values(DURATIONS).find((offered) => offered === ttl) ?? "1h";

interface Props {
  initial?: string;
  offersPermanent?: boolean;
  onChange?: (ttl: string) => void;
}

/** How long access lasts, as the form's field `ttl`. By default it starts at the shortest. */
export function DurationChoice({ initial, offersPermanent, onChange }: Props) {
  const [chosen, setChosen] = useState(Object.keys(DURATIONS).find((label) => DURATIONS[label] === initial) ?? "1 hour");
  function choose(label: string) {
    setChosen(label);
    onChange?.(DURATIONS[label] ?? "");
  }
  return (
    <fieldset>
      <legend>Duration</legend>
      <Choice
        label="Durations"
        options={[...Object.keys(DURATIONS), ...(offersPermanent ? [PERMANENTLY] : [])]}
        value={chosen}
        onChange={choose}
      />
      <input type="hidden" name="ttl" value={DURATIONS[chosen] ?? ""} />
    </fieldset>
  );
}
