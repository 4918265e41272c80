import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import net from "node:net";
import { findProgram } from "../support/browser.js";
import { eventually, freePort, kill, launch, random } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";
import { PROVIDER_NAME, startProvider } from "../support/oidc.js";

scenario(
  "login with the password of an LDAP directory",
  async (open) => {
    const [port, directory, password] = [freePort(), cluster.file("ldap"), random()];
    mkdirSync(directory);
    const settings = [
      "include /etc/ldap/schema/core.schema",
      "modulepath /usr/lib/ldap",
      "moduleload back_mdb",
      "database mdb",
      "suffix o=example",
      `directory ${directory}`,
    ];
    writeFileSync(`${directory}/slapd.conf`, `${settings.join("\n")}\n`);
    const input = `dn: o=example\nobjectClass: organization\n\ndn: cn=staff,o=example\nobjectClass: person\nsn: staff\nuserPassword: ${password}\n`;
    execFileSync(findProgram("slapadd"), ["-f", `${directory}/slapd.conf`], { input });
    const slapd = launch(findProgram("slapd"), ["-d", "0", "-f", `${directory}/slapd.conf`, "-h", `ldap://127.0.0.1:${port}`]);
    try {
      await eventually(() => once(net.connect(port, "127.0.0.1").end(), "connect"));
      await cluster.api("POST /v1/sys/auth/ldap", { type: "ldap" });
      await cluster.api("POST /v1/auth/ldap/config", {
        url: `ldap://127.0.0.1:${port}`,
        userdn: "o=example",
        token_policies: "developer",
      });
      const tab = await open(null);
      await tab.logIn({ "User name": "staff", Password: password }, "LDAP");
      await tab.go("secrets/development");
      await tab.sees("Signs session cookies");
    } finally {
      await kill(slapd);
    }
  },
  { needs: "slapd" },
);

scenario("identity: a provider's group is mapped to a role's policies, which a single sign-on then holds", async (open) => {
  await cluster.api("POST /v1/sys/auth/company", { type: "oidc" });
  const provider = { oidc_discovery_url: await startProvider(), oidc_client_id: "holdfast", oidc_client_secret: random() };
  await cluster.api("POST /v1/auth/company/config", { ...provider, default_role: "people" });
  await cluster.api("POST /v1/auth/company/role/people", {
    user_claim: "sub",
    groups_claim: "groups",
    allowed_redirect_uris: `${cluster.url()}/ui/`,
  });
  const [admin, user] = [await open(), await open(null)];
  async function signOn() {
    await user.go("secrets/staging");
    await user.click("SSO");
    await user.fill({ "Mount path": "company" });
    await user.click("Continue to your provider");
  }
  await signOn();
  await user.sees(/no access|No environments/);
  await user.click("Log out");
  await user.sees("You are logged out");

  await admin.go("access/groups");
  await admin.click("Map a group");
  await admin.submit("Create", {
    "Group at the provider": "developers",
    "Mount path or issuer": "company",
    "Add the policies of roles": "developers",
  });
  await admin.sees("No members yet");
  await signOn();
  await user.sees("Signs session cookies");
  await admin.page.reload();
  await admin.sees("staff at company");
  await admin.isAccessibleText();
  await admin.page.getByRole("group", { name: "List of members" }).getByRole("link").click();
  await admin.sees("What providers stated");
  await admin.sees(PROVIDER_NAME);
  await admin.isAccessibleText();
});

scenario("a login method that is not set up says so", async (open) => {
  const tab = await open(null);
  await tab.go("");
  await tab.click("LDAP");
  await tab.fill({ "User name": "ana", Password: cluster.password, "Mount path": "nowhere" });
  await tab.click("Log in");
  await tab.sees("that LDAP is set up at the mount path nowhere");
  await tab.click("SSO");
  await tab.fill({ "Mount path": "nowhere" });
  await tab.click("Continue to your provider");
  await tab.sees("that OIDC is set up at the mount path nowhere");
});
