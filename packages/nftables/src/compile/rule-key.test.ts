import assert from "node:assert/strict";
import { test } from "node:test";
import { formatRule } from "../format/format-rule.ts";
import { RULE_CATALOG } from "../testing/rule-catalog.ts";
import { ruleKey } from "./rule-key.ts";
import { shareStatement } from "./shared-statement.ts";

for (const { families, statements, text, key } of RULE_CATALOG)
  for (const family of families) {
    test(`ruleKey() of '${text}' in ${family} matches the expressions that nft generates`, () => {
      assert.equal(ruleKey({ statements }, family), key);
    });

    test(`ruleKey() of '${text}' in ${family} is unchanged when its statements are shared and cached`, () => {
      const shared = statements.map((statement) => shareStatement(structuredClone(statement)));
      for (const rule of [{ statements: shared }, { statements: [...shared] }])
        assert.equal(ruleKey(rule, family), key);
    });

    test(`formatRule() returns '${text}' in ${family}`, () => {
      assert.equal(formatRule({ statements }, family), text);
    });
  }
