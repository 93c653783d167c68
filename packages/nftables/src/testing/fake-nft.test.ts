import { FakeNft } from "./fake-nft.ts";
import { connectionCompliance } from "./connection-compliance.ts";

connectionCompliance(() => new FakeNft());
