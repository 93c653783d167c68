import type { RouteScope } from "./address.ts";

/** Numeric route scopes (`enum rt_scope_t` in linux/rtnetlink.h). */
const NUMBERS: Readonly<Record<RouteScope, number>> = { universe: 0, site: 200, link: 253, host: 254, nowhere: 255 };
const NAMES = new Map(Object.entries(NUMBERS).map(([name, number]) => [number, name as RouteScope]));

export function scopeNumber(scope: RouteScope): number {
  return NUMBERS[scope];
}

/** Returns the name of a numeric route scope, or "universe" for a nonstandard value. */
export function scopeName(scope: number): RouteScope {
  return NAMES.get(scope) ?? "universe";
}
