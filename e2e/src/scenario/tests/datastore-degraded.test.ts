import { datastoreDegraded } from "../datastore-degraded.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(datastoreDegraded);
