import { datastoreSame } from "../datastore-same/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(datastoreSame);
