import {
  AppsV1Api,
  AuthenticationV1Api,
  AuthorizationV1Api,
  CoordinationV1Api,
  CoreV1Api,
  CustomObjectsApi,
  DiscoveryV1Api,
} from "@kubernetes/client-node";
import type { KubeFetch } from "../transport.ts";
import { type ApiClass, type CallOptions, makeApiClient } from "./make-api-client.ts";

/** Naming the classes lets the bundler leave out client-node's other APIs. */
const CLASSES = {
  AppsV1Api,
  AuthenticationV1Api,
  AuthorizationV1Api,
  CoordinationV1Api,
  CoreV1Api,
  CustomObjectsApi,
  DiscoveryV1Api,
};

/** The typed clients that Typha and the manager use, by class name. */
export type ServerApis = { [Name in keyof typeof CLASSES]: InstanceType<(typeof CLASSES)[Name]> };

export function makeServerApi<Name extends keyof ServerApis>(
  fetch: KubeFetch,
  name: Name,
  options: CallOptions,
): ServerApis[Name] {
  const classes: { [Each in keyof ServerApis]: ApiClass<ServerApis[Each]> } = CLASSES;
  return makeApiClient(fetch, classes[name], options);
}
