import { DEFAULT_ALLOW_PROFILE } from "@bulrush/convert";
import type { Item } from "../../api/driver.ts";

/** The built-in allow-all profile. Drivers synthesize it, so its revision is constant. */
export const ALLOW_PROFILE: Item = {
  kind: "Profile",
  namespace: "",
  name: DEFAULT_ALLOW_PROFILE.metadata.name,
  revision: "1",
  value: DEFAULT_ALLOW_PROFILE,
};
