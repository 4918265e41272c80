import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import { join } from "node:path";
import { BIN, eventually, random } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";
import { watch } from "../support/leaks.js";

const MARKUP = "<img class=injected src=x onerror=alert(1)>";

const downloadOf = async (tab, button) => (await Promise.all([tab.page.waitForEvent("download"), tab.click(button)]))[0].path();
const keyFile = (text) => ({ name: "keys.txt", mimeType: "text/plain", buffer: Buffer.from(text) });

/** Flips one bit in the base64 data at the end of a line. A negative `offset` counts from its end. */
const flipped = (line, offset) =>
  line.replace(/\S+$/, (encoded) => {
    const bytes = Buffer.from(encoded, "base64");
    bytes[(bytes.length + offset) % bytes.length] ^= 1;
    return bytes.toString("base64");
  });

scenario("quick: a record's proof is verified in the browser, and a changed one is not", async (open) => {
  const { index } = await cluster.put("development", "proven/key", "x");
  const tab = await open();
  await tab.go("audit?subject=proven/key");
  await tab.click(`Show record ${index}`);
  await tab.click("Verify its proof");
  await tab.sees(`Record ${index} is verified`);
  await tab.sees("Root hash");
  const [proof, keys] = [await downloadOf(tab, "Download the proof"), await downloadOf(tab, "Download the public keys")];
  execFileSync(join(BIN, "holdfast"), ["audit", "verify", "--proof", proof, "--keys", keys]);

  const lines = readFileSync(proof, "utf8").split("\n");
  const size = lines.indexOf("") + 2;
  let answer;
  await tab.page.route("**/api/v1/audit/proofs", (route) => route.fulfill({ json: { proofs: [{ text: answer }] } }));
  const other = (await cluster.api("POST /audit/proofs", { records: [index - 1] })).proofs[0].text;
  const changed = (at, line) => lines.with(at, line).join("\n");
  for (const [text, reason] of [
    [changed(1, flipped(lines[1], -1)), "do not lead to the checkpoint's root hash"],
    [changed(1, flipped(lines[1], 1)), "signature of node 1 is not valid"],
    [changed(2, `index ${index - 2}`), "does not belong at this position"],
    [changed(3, flipped(lines[3], 0)), "do not lead to the checkpoint's root hash"],
    [changed(size + 3, flipped(lines[size + 3], -20)), "signature of node 1 is not valid"],
    [changed(size + 3, ""), "checkpoint is malformed"],
    [other, "differ in: seq"],
  ]) {
    answer = text;
    await tab.click("Verify");
    await tab.sees(reason);
  }

  // Valid signatures are not enough: the keys must be those that the user trusts.
  answer = lines.join("\n");
  const trusted = readFileSync(keys, "utf8");
  for (const [text, verdict] of [
    [trusted.replace(/^key .*\n/m, ""), "not signed by a majority"],
    [`\uFEFF${trusted.replaceAll("\n", "\r\n")}`, "is verified"],
    [trusted.replace("quorum 1", "quorum 2"), "not signed by a majority"],
    [answer, "not a key file"],
  ]) {
    await tab.page.getByLabel("Your own key file").setInputFiles(keyFile(text));
    await tab.click("Verify");
    await tab.sees(verdict);
  }
});

scenario("the browser verifies each of the sample's records, against trees of several sizes", async (open) => {
  const tab = await open();
  await tab.go("audit/proofs");
  const { seq: newest } = await cluster.api("GET /audit/head");
  for (const seq of [...Array.from({ length: 80 }, (_, index) => index + 1), newest]) {
    if (seq % 10 === 0) await cluster.api("POST /audit/checkpoints", {});
    await tab.fill({ "Record number": String(seq) });
    await tab.click("Verify");
    await tab.sees(new RegExp(`^Record ${seq} `));
    assert.match(await tab.page.locator(".notice").innerText(), /is verified/);
  }
  await tab.click("Sign a checkpoint now");
  await tab.sees(/^Signed [\d,]+ records/);
  await tab.isAccessibleText();
});

scenario("a period is summarized and exported, and a spreadsheet would run nothing in it", async (open) => {
  const formula = '=HYPERLINK("http://localhost")';
  await cluster.send("POST /api/v1/login/password", {
    token: null,
    headers: { "user-agent": "-2+3" },
    body: { user: formula, password: "x" },
  });
  for (let writes = 0; writes < 1001; writes += 77)
    await Promise.all(Array.from({ length: 77 }, () => cluster.api("GET /environments/development/history/orders/database")));
  const tab = await open();
  await tab.go("audit/reports");
  await tab.sees(/A lockout lasts \d+m/);
  await tab.row(/second factor exception/);
  await tab.row(/policy root exception/);
  await tab.row(/protected secrets were approved/);
  await tab.sees("holdfast audit report --framework soc2");
  await tab.isAccessibleText();
  const exported = async (format) => readFileSync(await downloadOf(tab, `Export as ${format}`), "utf8");
  const seqs = (await exported("JSON lines"))
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line).seq);
  assert(seqs.length > 1001 && seqs.every((seq, index) => seq === index + 1));
  const table = await exported("CSV");
  // A comma inside quotes does not start a cell.
  const cells = table.match(/"(?:[^"]|"")*"|[^,\r\n]+/g);
  assert(cells.includes(`"'-2+3"`), "the planted formula is exported, with an apostrophe");
  assert.deepEqual(
    cells.filter((cell) => /^"?[=+@-]/.test(cell)),
    [],
  );
  await tab.page.getByRole("link", { name: /secret.read denied/ }).click();
  await tab.sees("payments/api-key");
});

scenario("a stream is created, shows its failure and lag, catches up, and is deleted", async (open) => {
  const [credential, received] = [random(), []];
  let isDown = true;
  const receiver = http.createServer(async (request, response) => {
    const body = String(Buffer.concat(await request.toArray()));
    if (!isDown && request.headers.authorization === `Bearer ${credential}`) received.push(body);
    response.writeHead(isDown ? 503 : 204).end();
  });
  await once(receiver.listen(0, "127.0.0.1").unref(), "listening");
  const tab = await open();
  await tab.go("audit/streams");
  await tab.click("New stream");
  await tab.page.getByLabel("Kind").selectOption("http");
  await tab.isAccessibleText();
  const address = `http://127.0.0.1:${receiver.address().port}/in`;
  await tab.submit("Create", {
    Name: "siem",
    Address: address,
    "Bearer token or Authorization header": credential,
    Description: MARKUP,
  });
  const find = watch(tab);
  await cluster.put("development", "streamed/key", "x");
  await Promise.all([tab.sees("failing"), tab.sees(MARKUP)]);
  await tab.isAccessibleText();
  isDown = false;
  await tab.sees("delivering");
  await eventually(() => received.join().includes("streamed/key"));
  assert.deepEqual(await find(credential), []);
  await tab.click("Delete siem");
  await tab.submitRisky("Delete");
  await tab.sees("No streams yet");
  receiver.close().closeAllConnections();

  await tab.click("Edit the retention of staging");
  await tab.submit("Save", { "Keep for at least": "400d" });
  await tab.sees("400d");
});

scenario("a snapshot gets a name, and loses it", async (open) => {
  await cluster.api("POST /snapshots", {});
  const tab = await open();
  await tab.go("snapshots");
  await tab.page
    .getByRole("button", { name: /^Name / })
    .first()
    .click();
  await tab.submit("Save", { Name: "before-upgrade" });
  await tab.click("Remove name before-upgrade");
  await tab.gone("before-upgrade");
  assert.deepEqual((await cluster.api("GET /snapshots/names")).names, []);
});
