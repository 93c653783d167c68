import assert from "node:assert/strict";
import { it } from "node:test";
import { isValidInterfaceName } from "./interface-names.ts";

it("isValidInterfaceName() accepts only names that the kernel accepts", () => {
  for (const name of ["eth0", "cali89012345678", "*", "a.b", "...", 'cali"', "califé"])
    assert.ok(isValidInterfaceName(name), JSON.stringify(name));
  const invalid = ["", "cali890123456789", "caliéééééé", ".", "..", "a/b", "a:b", "a b", "a\n"];
  // nftables reads "cali1\0" as a duplicate of "cali1" and rejects the ruleset. A lone surrogate has no UTF-8 form.
  for (const name of [...invalid, "cali1\0", "cali1\0x", "\0", "cali\ud800"])
    assert.ok(!isValidInterfaceName(name), JSON.stringify(name));
});
