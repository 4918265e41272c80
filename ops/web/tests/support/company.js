// The test kit's company: three nodes behind HAProxy, oidc-provider and OpenLDAP, with the root token revoked.
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { Cluster, kill, launch, TESTKIT } from "./cluster.js";

class Company extends Cluster {
  /** Runs a shell script on that person's workstation, and returns its standard output. */
  async sh(name, script) {
    const { stdout } = await promisify(execFile)("bash", ["-euc", script], { env: this.facts.people[name].variables });
    return stdout;
  }

  /** The test kit stops its servers when it gets this signal. */
  stop = () => kill(this.process, "SIGTERM");
}

/** Starts it without single sign-on. `script` runs with the root token, and gets a file with everyone's password as `$PASSWORD_FILE`. */
export async function startCompany(script) {
  const company = new Company();
  writeFileSync(company.file("prepare.sh"), `PASSWORD_FILE=password\n${script}`);
  const command = [...TESTKIT, "company", "--no-sso", "--json", "--prepare", company.file("prepare.sh")];
  command.push("--ldap-too=ana", "--ldap-too=dan");
  company.process = launch("env", command, ["ignore", "pipe", "inherit"]);
  for await (const line of createInterface(company.process.stdout)) {
    if (line === "ready") {
      const { url, ca_file, password, administrator } = company.facts;
      Object.assign(company, { urls: [url], ca: readFileSync(ca_file), password });
      // API requests use the administrator, who has every capability.
      company.root = await company.logIn(administrator);
      return company;
    }
    company.facts = JSON.parse(line);
  }
  throw new Error("the company did not start");
}
