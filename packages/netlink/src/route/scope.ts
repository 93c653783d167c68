import type { RouteScope } from "./address.ts";

/** Numeric route scopes (`enum rt_scope_t` in linux/rtnetlink.h). */
const NUMBERS: Readonly<Record<RouteScope, number>> = { universe: 0, site: 200, link: 253, host: 254, nowhere: 255 };

export function scopeNumber(scope: RouteScope): number {
  return NUMBERS[scope];
}

/** Returns the name of a numeric route scope, or "universe" for a nonstandard value. */
export function scopeName(scope: number): RouteScope {
  switch (scope) {
    case 200:
      return "site";
    case 253:
      return "link";
    case 254:
      return "host";
    case 255:
      return "nowhere";
    default:
      return "universe";
  }
}
