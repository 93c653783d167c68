/** Formats an object's identity for messages: "NetworkPolicy shop/web", or "Tier security" without a namespace. */
export function objectName(id: {
  readonly kind: string;
  readonly namespace?: string | undefined;
  readonly name: string;
}): string {
  return `${id.kind} ${id.namespace ? `${id.namespace}/` : ""}${id.name}`;
}
