import { datastoreSame } from "../datastore-same.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(datastoreSame);
