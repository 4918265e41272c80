import { api, change } from "../../api/client";
import { CloseButton, Dialog, DialogButton, FormDialog } from "../../components/Dialog";
import { Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Time } from "../../components/Text";
import { useQuery } from "../../lib/hooks";

interface SecretId {
  accessor: string;
  created_at: string;
  created_by: string;
  expires_at?: string;
}

export function SecretIds({ machine }: { machine: string }) {
  const url = api`/machines/${machine}/secret-ids`;
  const query = useQuery<{ secret_ids: SecretId[] }>(url);
  const revoke = (accessor: string) => change("DELETE", url + api`/${accessor}`).then(() => "Revoked the secret id.");
  return (
    <Dialog title={`Secret ids of ${machine}`}>
      <Loaded query={query}>
        {({ secret_ids }) => (
          <Table
            label="List of secret ids"
            rows={secret_ids.toSorted((a, b) => Date.parse(a.created_at) - Date.parse(b.created_at))}
            empty={<Empty icon="key" title="This machine has no secret id" />}
            columns={{
              Accessor: ({ accessor }) => <code>{accessor}</code>,
              Created: ({ created_at, created_by }) => (
                <>
                  <Time at={created_at} />
                  <small class="muted">
                    by <Person principal={created_by} />
                  </small>
                </>
              ),
              Expires: ({ expires_at }) => <Time at={expires_at} />,
              Actions: ({ accessor }) => (
                <DialogButton label="Revoke" about={accessor}>
                  <FormDialog
                    title={`Revoke this secret id of ${machine}?`}
                    submit="Revoke"
                    isDangerous
                    onSubmit={() => revoke(accessor)}
                  >
                    <p>
                      <code>{accessor}</code> can no longer log in. The machine's other secret ids stay valid. Its current logins
                      are listed under Tokens.
                    </p>
                  </FormDialog>
                </DialogButton>
              ),
            }}
          />
        )}
      </Loaded>
      <CloseButton />
    </Dialog>
  );
}
