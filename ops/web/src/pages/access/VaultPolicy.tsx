import { useViewer } from "../../api/session";
import type { Policy } from "../../api/types";
import { Card } from "../../components/Layout";
import { Command, CopyButton } from "../../components/Text";
import { shell } from "../../lib/format";
import { PolicyTest } from "./PolicyTest";

/** It has no editor, because saving rules would replace the text with its summary. */
export function VaultPolicy({ name, version, rules, vault_text = "" }: Policy) {
  const { may } = useViewer();
  return (
    <div class="two-columns">
      <Card title={`Vault policy, version ${version}`} actions={<CopyButton text={vault_text} label="Copy the policy" />}>
        <div class="stack">
          <p>
            <code class="value policy-text">{vault_text}</code>
          </p>
          <p class="muted">This policy was written through the Vault API, and its text decides. Change it there:</p>
          <Command>{shell`vault policy write ${name} FILE`}</Command>
        </div>
      </Card>
      {may("policies") && <PolicyTest name={name} first={rules[0]} isEdited={false} />}
    </div>
  );
}
