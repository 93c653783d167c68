import { kernelTests } from "@bulrush/testkit";
import { noPolicySuite } from "../../testing/no-policy-suite.ts";

kernelTests(import.meta.filename, () => noPolicySuite("ptp"));
