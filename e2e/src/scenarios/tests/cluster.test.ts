import { cluster } from "../cluster.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(cluster);
