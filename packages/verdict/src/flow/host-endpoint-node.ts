/** Returns the node of a host endpoint whose ID is `node/name`. */
export function hostEndpointNode(id: string): string {
  return id.slice(0, id.indexOf("/"));
}
