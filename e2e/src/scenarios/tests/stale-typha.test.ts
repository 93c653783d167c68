import { staleTypha } from "../stale-typha.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(staleTypha);
