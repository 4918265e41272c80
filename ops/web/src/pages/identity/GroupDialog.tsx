import { useState } from "preact/hooks";
import { create, formSaver, type Group, type GroupAlias } from "../../api/identity";
import { FormDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { navigate } from "../../lib/router";
import { pageOf } from "./parts";
import { policiesOf, PolicyFields } from "./PolicyFields";

const [MOUNT, ISSUER] = ["OIDC or LDAP mount", "JWT issuer"];

function aliasOf(form: FormValues): GroupAlias | undefined {
  const [name, provider, isIssuer] = [form.text("alias"), form.text("provider"), form.raw("kind") === ISSUER];
  return name ? { name, issuer: isIssuer ? provider : "", mount: isIssuer ? "" : provider } : undefined;
}

function AliasFields({ alias, mount = "oidc", required }: { alias?: GroupAlias; mount?: string; required: boolean }) {
  return (
    <>
      <Field
        label="Group at the provider"
        name="alias"
        initial={alias?.name}
        required={required}
        hint="As the provider sends it. For OIDC and JWT, the role or issuer needs a groups_claim."
      />
      <div class="fields">
        <Field label="Kind of provider" name="kind" options={[MOUNT, ISSUER]} initial={alias?.issuer ? ISSUER : MOUNT} />
        <Field label="Mount path or issuer" name="provider" initial={alias ? alias.issuer || alias.mount : mount} required />
      </div>
    </>
  );
}

export function NewGroupDialog({ external, mount }: { external: boolean; mount?: string }) {
  async function submit(form: FormValues) {
    const name = form.text("name") || form.text("alias");
    await create("groups", name, { ...(await policiesOf(form)), external, alias: aliasOf(form) });
    navigate(pageOf("groups", name));
    return `Created ${name}.`;
  }
  return (
    <FormDialog title={external ? "Map a provider's group" : "New group"} submit="Create" onSubmit={submit}>
      {external && <AliasFields mount={mount} required />}
      <Field
        label="Name"
        name="name"
        required={!external}
        hint={external ? "Empty means the name at the provider." : undefined}
      />
      <PolicyFields />
    </FormDialog>
  );
}

export function EditGroupDialog({ group }: { group: Group }) {
  const [save] = useState(() => formSaver("groups", group));
  const submit = async (form: FormValues) =>
    save({ ...(await policiesOf(form)), alias: aliasOf(form) }).then(() => `Saved ${group.name}.`);
  return (
    <FormDialog title={`Edit the group ${group.name}`} submit="Save" onSubmit={submit}>
      {group.external && <AliasFields alias={group.alias} required={false} />}
      <PolicyFields held={group} />
      <p class="muted">
        A change applies at once to all members.
        {group.external && " Changing the provider or its group removes the current members."}
      </p>
    </FormDialog>
  );
}
