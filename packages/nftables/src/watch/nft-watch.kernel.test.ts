import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { openNftConnection } from "../kernel/open-nft-connection.ts";
import { Transaction } from "../transaction.ts";
import type { NftChange } from "./nft-watch.ts";
import { openNftWatch } from "./open-nft-watch.ts";

const OWN_TABLE = { family: "ip", name: "ours" } as const;

kernelTests(import.meta.filename, () => {
  const nft = (rules: string): void => void execFileSync("nft", ["-f", "-"], { input: rules });

  test("openNftWatch() reports changed tables and the committing process, except while paused", async () => {
    const changes: NftChange[] = [];
    const watch = openNftWatch({
      onChange: (change) => {
        changes.push(change);
      },
      onLost: () => assert.fail("notifications were lost"),
      onError: (error) => assert.fail(error),
    });
    nft(
      "table ip a { set s { type ipv4_addr; elements = { 10.0.0.1 } }; chain c { ip saddr @s drop; }; }; table ip6 b {}",
    );
    await waitFor(() => changes.length >= 1);
    assert.deepEqual([...(changes[0]?.tables ?? [])].sort(), ["ip a", "ip6 b"]);
    assert.match(changes[0]?.by ?? "", /^nft \(\d+\)$/);

    const connection = openNftConnection();
    watch.pause();
    connection.run(new Transaction().addTable(OWN_TABLE).addChain(OWN_TABLE, "c"));
    watch.resume();
    connection.run(new Transaction().addChain(OWN_TABLE, "d"));
    nft("delete table ip a");
    await waitFor(() => changes.length >= 3);
    assert.deepEqual(
      changes.slice(1).map(({ tables }) => [...tables]),
      [["ip ours"], ["ip a"]],
    );
    connection.close();
    await watch.close();
  });
});
