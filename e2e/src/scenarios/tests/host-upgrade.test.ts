import { hostUpgrade } from "../host-upgrade.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(hostUpgrade);
