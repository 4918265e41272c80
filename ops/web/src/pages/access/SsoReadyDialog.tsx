import { publicLink, publicRoot } from "../../api/address";
import { listedMounts } from "../../api/logins";
import { CloseButton, Dialog, DialogButton } from "../../components/Dialog";
import { Loaded } from "../../components/Problem";
import { Command, CopyButton } from "../../components/Text";
import { Warnings } from "../../components/Warnings";
import { shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { NewGroupDialog } from "../identity/GroupDialog";

/** What an administrator sends to colleagues. */
export function SsoReadyDialog({ mount, hasGroups }: { mount: string; hasGroups: boolean }) {
  const link = publicLink(href("login", { sso: mount }));
  return (
    <Dialog title={`Log in with single sign-on at ${mount}`}>
      <Warnings />
      <p>In a terminal, your colleagues need one command:</p>
      <Loaded query={useQuery("listed", listedMounts)}>
        {({ SSO: listed }) => (
          <Command>
            {shell`holdfast login ${publicRoot()}` +
              (listed.length === 1 && listed[0] === mount ? "" : shell` --method oidc --mount ${mount}`)}
          </Command>
        )}
      </Loaded>
      <p>In a browser, they open this link:</p>
      <div class="value-row">
        <code class="value">{link}</code>
        <CopyButton text={link} label="Copy the login link" />
      </div>
      <CloseButton>
        {hasGroups && (
          <DialogButton label="Map a group to policies" kind="primary">
            <NewGroupDialog external mount={mount} />
          </DialogButton>
        )}
      </CloseButton>
    </Dialog>
  );
}
