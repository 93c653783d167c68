import type { InterfaceAddress } from "./address.ts";
import type { LinkChange, PlainLink, VethPair, VxlanLink } from "./link.ts";
import type { Neighbor } from "./neighbor.ts";
import type { QdiscSpec, Redirect } from "../tc/qdisc.ts";
import type { Route } from "./route.ts";
import type { RoutingRule } from "./rule.ts";

/** An rtnetlink write. If the object already exists, `add-*` fails with EEXIST and `replace-*` overwrites it. */
export type RouteOperation =
  | { readonly kind: "add-veth"; readonly veth: VethPair }
  | { readonly kind: "add-link"; readonly plain: PlainLink }
  | { readonly kind: "add-vxlan"; readonly vxlan: VxlanLink }
  | { readonly kind: "change-link"; readonly link: number | string; readonly change: LinkChange }
  | { readonly kind: "delete-link"; readonly link: number | string }
  | { readonly kind: "add-address" | "replace-address" | "delete-address"; readonly address: InterfaceAddress }
  /** A route deletion matches on the specified fields. Omitted fields, such as the protocol, match any value. */
  | { readonly kind: "add-route" | "replace-route" | "delete-route"; readonly route: Route }
  | { readonly kind: "add-neighbor" | "replace-neighbor" | "delete-neighbor"; readonly neighbor: Neighbor }
  /** Updates a token bucket qdisc in place, preserving queued packets, or replaces a qdisc of another type. */
  | { readonly kind: "replace-qdisc"; readonly qdisc: QdiscSpec }
  /** Deletes a qdisc and its filters. Fails with ENOENT or EINVAL if the qdisc is missing or of another type. */
  | { readonly kind: "delete-qdisc"; readonly qdisc: Pick<QdiscSpec, "device" | "kind"> }
  | { readonly kind: "add-redirect"; readonly redirect: Redirect }
  /** Adding a duplicate routing rule fails with EEXIST. A deletion removes one matching rule. */
  | { readonly kind: "add-rule" | "delete-rule"; readonly rule: RoutingRule };
