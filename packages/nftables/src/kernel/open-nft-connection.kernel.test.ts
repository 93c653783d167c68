import { spawnSync } from "node:child_process";
import { kernelTests } from "@bulrush/testkit";
import { Transaction } from "../transaction.ts";
import { connectionCompliance } from "../testing/connection-compliance.ts";
import { openNftConnection } from "./open-nft-connection.ts";

/** Detects flowtable support (CONFIG_NF_FLOW_TABLE) by creating a flowtable with the nft command. */
function hasFlowtables(): boolean {
  const input =
    "table ip probe { flowtable f { hook ingress priority 0; }; chain c { flow add @f; }; }\ndelete table ip probe";
  return spawnSync("nft", ["-f", "-"], { input }).status === 0;
}

kernelTests(import.meta.filename, () => {
  connectionCompliance(() => {
    const nft = openNftConnection();
    const names = ["t"].filter((name) => nft.readTable("ip", name) !== undefined);
    const transaction = new Transaction();
    for (const name of names) transaction.deleteTable({ family: "ip", name });
    nft.run(transaction);
    return nft;
  }, hasFlowtables());
});
