import { kernelTests } from "@bulrush/testkit";
import { cniSuite } from "../../testing/cni-suite.ts";

kernelTests(import.meta.filename, () => cniSuite("ptp"));
