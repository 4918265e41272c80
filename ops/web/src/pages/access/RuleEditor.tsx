import { useState } from "preact/hooks";
import type { Conditions, Rule } from "../../api/types";
import { Checkbox, Choice } from "../../components/Form";
import { splitList } from "../../lib/format";
import { describeConditions } from "./RuleLines";

export const ON_SECRETS = [
  "read",
  "use",
  "list",
  "create",
  "update",
  "metadata",
  "delete",
  "destroy",
  "promote",
  "approve",
  "audit",
  "governance",
];
const ON_SYSTEM = ["tokens", "identities", "policies", "environments", "cluster", "keys", "alerts"];
export const CAPABILITIES = [...ON_SECRETS, ...ON_SYSTEM];

export function TextInput({
  label,
  value,
  placeholder,
  onInput,
}: {
  label: string;
  value: string;
  placeholder?: string;
  onInput: (text: string) => void;
}) {
  return (
    <label class="field">
      {label}
      <input
        value={value}
        placeholder={placeholder}
        spellcheck={false}
        autocapitalize="off"
        onInput={(event) => onInput(event.currentTarget.value)}
      />
    </label>
  );
}

function ConditionsEditor({ conditions, onChange }: { conditions: Conditions; onChange: (conditions: Conditions) => void }) {
  const { mfa, addresses = [], hours = "" } = conditions;
  const [networks, setNetworks] = useState(addresses.join(", "));
  return (
    <details>
      <summary>Conditions: {describeConditions(conditions) || "none"}</summary>
      <div class="fields">
        <TextInput
          label="From networks"
          value={networks}
          placeholder="any; e.g. 10.0.0.0/8"
          onInput={(text) => {
            setNetworks(text);
            onChange({ ...conditions, addresses: splitList(text) });
          }}
        />
        <TextInput
          label="During hours (UTC)"
          value={hours}
          placeholder="any; e.g. mon-fri/08:00-18:00"
          onInput={(text) => onChange({ ...conditions, hours: text })}
        />
        <Checkbox checked={Boolean(mfa)} onChange={(checked) => onChange({ ...conditions, mfa: checked })}>
          With a second factor
        </Checkbox>
      </div>
    </details>
  );
}

export function RuleEditor({
  number,
  rule,
  onChange,
  onRemove,
}: {
  number: number;
  rule: Rule;
  onChange: (rule: Rule) => void;
  onRemove: () => void;
}) {
  const held = rule.capabilities;
  const offered = new Set([...(rule.environment === "*" ? CAPABILITIES : ON_SECRETS), ...held]);
  const toggle = (capability: string) =>
    held.includes(capability) ? held.filter((other) => other !== capability) : [...held, capability];
  return (
    <div class="card stack" role="group" aria-label={`Rule ${number}`}>
      <div class="spread">
        <div class="actions">
          <strong>Rule {number}</strong>
          <Choice
            label="Effect"
            options={["Allow", "Deny"]}
            value={rule.deny ? "Deny" : "Allow"}
            onChange={(effect) => onChange({ ...rule, deny: effect === "Deny" })}
          />
        </div>
        <button type="button" class="quiet" onClick={onRemove}>
          Remove
        </button>
      </div>
      <div class="fields">
        <TextInput
          label="Environment"
          value={rule.environment}
          placeholder="A name, or * for all and the system"
          onInput={(environment) => onChange({ ...rule, environment })}
        />
        <TextInput
          label="Path pattern"
          value={rule.path}
          placeholder="e.g. db/*"
          onInput={(path) => onChange({ ...rule, path })}
        />
      </div>
      <div class={`chips ${rule.deny ? "deny" : ""}`} role="group" aria-label="Capabilities">
        {Array.from(offered, (capability) => (
          <button
            type="button"
            key={capability}
            aria-pressed={held.includes(capability)}
            onClick={() => onChange({ ...rule, capabilities: toggle(capability) })}
          >
            {capability}
          </button>
        ))}
      </div>
      {held.includes("use") && (
        <small class="muted">
          <code>use</code> applies to proxies, whose path is <code>proxy/NAME</code>. Their callers never see the key.
        </small>
      )}
      <ConditionsEditor conditions={rule.conditions ?? {}} onChange={(conditions) => onChange({ ...rule, conditions })} />
    </div>
  );
}
