import { api, get } from "../../api/client";
import type { Role } from "../../api/types";
import { Field, type FormValues } from "../../components/Form";

/** Entities and groups hold no roles, so the policies of the named roles are copied. */
export async function policiesOf(form: FormValues): Promise<{ policies: string[] }> {
  const roles = await Promise.all(form.list("roles").map((name) => get<Role>(api`/roles/${name}`)));
  return { policies: [...new Set([...form.list("policies"), ...roles.flatMap(({ policies }) => policies)])] };
}

export function PolicyFields({ held }: { held?: { policies: string[] } }) {
  return (
    <div class="fields">
      <Field
        label="Policies"
        name="policies"
        initial={held?.policies.join(", ")}
        hint="Separate names with commas. You can grant only what you hold."
      />
      <Field
        label="Add the policies of roles"
        name="roles"
        hint="They are copied: a later change of a role does not apply here."
      />
    </div>
  );
}
