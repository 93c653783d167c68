import { datastoreDegraded } from "../datastore-degraded/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(datastoreDegraded);
