import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { cluster, scenario } from "../support/harness.js";

scenario("files are imported as people save them, or refused with the cause", async (open) => {
  const tab = await open();
  const text = "# comment\r\nexport PLAIN = a=b c \r\n\r\nQUOTED=\"Köln\\n#1\" # note\r\nLINES='one\r\ntwo'\r\nEMPTY=";
  const expected = { PLAIN: "a=b c", QUOTED: "Köln\n#1", LINES: "one\ntwo", EMPTY: "" };
  const files = {
    utf8: Buffer.from(`\uFEFF${text}`),
    utf16: Buffer.from(`\uFEFF${text}`, "utf16le"),
    json: Buffer.from(JSON.stringify(expected)),
  };
  const choose = (buffer) => tab.page.locator("input[type=file]").setInputFiles({ name: ".env", mimeType: "text/plain", buffer });
  await tab.go("secrets/development");
  for (const [folder, buffer] of Object.entries(files)) {
    await tab.click("Import");
    await choose(buffer);
    await tab.submit("Import", { Folder: folder });
    for (const [name, value] of Object.entries(expected))
      assert.equal(await cluster.read("development", `${folder}/${name}`), value);
  }
  await tab.click("Import");
  await tab.fill({ Folder: "utf8" });
  await choose(Buffer.from("A=pass #word"));
  await tab.sees("the rest is a comment");
  const refusals = [
    ["A=1\nA=2", "Line 2: A appears twice"],
    ['A="open', "unbalanced"],
    ["A=“curly”", "not plain quotes"],
    ['A="C:\\new"', "literal backslashes"],
    ["a: 1", "For YAML and CSV"],
    ['{"A": 1, "A": 2}', 'The name "A" appears twice'],
    [Buffer.from("A=Köln", "latin1"), "is not UTF-8"],
    [Array.from({ length: 129 }, (_, index) => `A${index}=1`).join("\n"), "These are 129 secrets"],
    ["NEW=1\nPLAIN=other", "already exists"],
  ];
  for (const [contents, message] of refusals) {
    await choose(Buffer.from(contents));
    await tab.click("Import");
    await tab.sees(message);
  }
  await assert.rejects(cluster.read("development", "utf8/NEW"), /404/);
});

scenario("an empty value and a reference are stored only on request", async (open) => {
  await cluster.put("development", "unset/KEY", "working");
  const tab = await open();
  await tab.go("secrets/development");
  await tab.click("Import");
  await tab.fill({ "Or paste its text": "KEY=\nURL=db://${HOST}", Folder: "unset" });
  await tab.page.getByLabel("Add a new version").check();
  await tab.click("Import");
  await tab.sees("URL may not hold the real value");
  await tab.page.getByLabel("Store references").check();
  await tab.click("Import");
  await tab.sees("A value of unset/KEY is empty");
  assert.equal(await cluster.read("development", "unset/KEY"), "working");
  await tab.page.getByLabel("Store empty values").check();
  await tab.submit("Import");
  assert.equal(await cluster.read("development", "unset/KEY"), "");
});

scenario("quick: a folder is downloaded, edited, imported and compared by a user who has only that folder", async (open) => {
  const values = { "api-key": "old", "db/login": { port: 5432, user: "app" }, "ca.pem": "one\r\ntwo\r\n", odd: "it's $A \\n #" };
  for (const [name, value] of Object.entries(values)) await cluster.put("development", `trip/${name}`, value);
  const capabilities = ["read", "list", "create", "update"];
  const rules = ["development", "staging"].map((environment) => ({ environment, path: "trip/*", capabilities }));
  rules.push({ environment: "staging", path: "trip/+/login", capabilities, deny: true });
  await cluster.api("PUT /policies/trip", { rules });
  const tab = await open(null);
  await tab.logIn({
    Token: (await cluster.api("POST /tokens", { principal: "trip", policies: ["trip"], ttl_ms: 600_000 })).token,
  });
  await tab.go("secrets/development?folder=trip/");
  await tab.click("Download .env");
  const buffer = Buffer.from((await tab.download("Download")).replace("API_KEY=old", "API_KEY=new"));
  await tab.click("Import");
  await tab.page.locator("input[type=file]").setInputFiles({ name: ".env", mimeType: "text/plain", buffer });
  await tab.page.getByLabel("Add a new version").check();
  await tab.submit("Import");
  await tab.sees("Imported 1 secret; 3 unchanged.");
  for (const [name, value] of Object.entries({ ...values, "api-key": "new" }))
    assert.deepEqual(await cluster.read("development", `trip/${name}`), value);
  await tab.go("compare");
  await tab.sees("4 secrets");
  assert.match(await tab.page.getByRole("row", { name: /^trip\/api-key/ }).innerText(), /missing\s*$/);
  assert.match(await tab.page.getByRole("row", { name: /^trip\/db\/login/ }).innerText(), /not visible\s*$/);
});

scenario("a downloaded .env file equals the export of the command line, and names what it leaves out", async (open) => {
  const texts = ["", "a b", "it's", 'say "hi"', "$HOME `id`", "it's $5", "C:\\", "a\nb", "Köln #1", "a\r\nb"];
  const secrets = {
    ...texts,
    "db/main": { port: 1, "a-b": [1, "x"], none: null },
    "node-options": "x",
    path: "x",
    "ld-preload": "x",
  };
  for (const [name, value] of Object.entries(secrets)) await cluster.put("development", `dotenv/${name}`, value);
  cluster.cli("export", "-e", "development", "--prefix", "dotenv/", "--variables", "--out", cluster.file("cli.env"));
  await cluster.put("development", "dotenv/binary", { $base64: "AP8=" });
  const tab = await open();
  await tab.go("secrets/development?folder=dotenv/");
  await tab.click("Download .env");
  assert.equal(await tab.download("Download"), readFileSync(cluster.file("cli.env"), "utf8"));
  await Promise.all([tab.sees("binary was left out"), tab.sees("NODE_OPTIONS controls how programs run")]);
  await cluster.put("development", "dotenv/db-main", "2");
  await tab.click("Download .env");
  await tab.click("Download");
  await tab.sees("would both be DB_MAIN");
});
