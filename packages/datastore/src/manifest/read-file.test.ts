import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { readStream } from "./read-file.ts";

const read = (comment: string, role: string) => {
  const head = "apiVersion: projectcalico.org/v3\nkind: GlobalNetworkPolicy\nmetadata: {name: a}";
  const text = `# ${comment}\n${head}\nspec:\n  selector: role != '${role}'\n`;
  return readStream(Readable.from([Buffer.from(text, "latin1")]), 1000);
};

test("a Windows-1252 byte is harmless in a comment, and fails the file in a selector", async () => {
  assert.equal((await read("invité", "guest")).resources.length, 1);
  const { resources, problems } = await read("guest", "invité");
  assert.deepEqual(resources, []);
  assert.match(problems[0]?.message ?? "", /^Not UTF-8 text/);
  assert.equal(problems[0]?.source?.line, 2);
});
