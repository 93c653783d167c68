import { oracleVxlan } from "../oracle-vxlan.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(oracleVxlan);
