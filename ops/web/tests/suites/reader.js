import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { transformWithOxc } from "vite";
import { scenario } from "../support/harness.js";

const source = (path) => readFileSync(new URL(path, import.meta.url), "utf8");

// A vector without `secrets` must be refused, and one without `note` must get none.
scenario("quick: the import reads the test vectors as the CLI does", async (open) => {
  const vectors = JSON.parse(source("../../../cli/src/transfer/vectors.json"));
  const modules = [
    source("../../dist/reader.js").replace('import"./app.js";', ""),
    (await transformWithOxc(source("../../src/lib/json.ts"), "json.ts")).code,
  ];
  const { page } = await open(null);
  const results = await page.evaluate(
    async ([texts, scripts]) => {
      const [{ read }, json] = await Promise.all(
        scripts.map((code) => import(`data:text/javascript,${encodeURIComponent(code)}`)),
      );
      const settled = await Promise.allSettled(texts.map((text) => read(new Blob([text]), json)));
      return settled.map(({ value }) => ({ secrets: value && Object.fromEntries(value.secrets), notes: value?.notes.join() }));
    },
    [vectors.map(({ text }) => text), modules],
  );
  for (const [index, { text, secrets, note }] of vectors.entries()) {
    assert.deepEqual(results[index].secrets, secrets, text);
    assert(note ? results[index].notes.includes(note) : !results[index].notes, text);
  }
});
