#!/usr/bin/env -S node --conditions=bulrush-source
import { readCommandLine } from "@bulrush/runtime";
import { runTypha } from "../src/daemon/run-daemon.ts";

const HELP = `Usage: bulrush-typha [--config-file PATH]

Watch a datastore and fan its resources out to the agents on many hosts, so that the agents do not
each watch the datastore. Agents connect to port 5473 (TYPHA_SERVERPORT).

Settings come from TYPHA_<NAME> variables, then from a file of "Name = value" lines. Common settings:
  DATASTORE_TYPE=file BULRUSH_DATASTORE_DIR=/etc/bulrush/manifests
                              Watch and serve a directory of YAML or JSON manifests
  TYPHA_SERVERKEYFILE, TYPHA_SERVERCERTFILE, TYPHA_CAFILE, and TYPHA_CLIENTCN or TYPHA_CLIENTURISAN
                              Enable mutual TLS. Set all of these, or none for plain TCP
  TYPHA_HEALTHENABLED=true    Serve /liveness and /readiness on localhost:9098
  TYPHA_PROMETHEUSMETRICSENABLED=true
                              Serve /metrics on port 9093
  TYPHA_LOGFILEPATH=none      Log to standard output only

SIGHUP rereads the file, applies the connection limit settings, and logs the changes that need a restart.

Check status:
  curl localhost:9098/readiness
  curl localhost:9097/api/v1/status     also .../clients and .../caches

Options:
  -c, --config-file PATH  Settings file. Default: /etc/calico/typha.cfg, which may be missing.
  -h, --help              Show this help.
  -v, --version           Show the version. The argument "version" does the same.

Exit codes:
  0  stopped by SIGTERM or SIGINT, after draining all clients
  1  internal error; see standard error
  2  invalid command line, or no settings and no datastore
With invalid settings, Typha keeps running, reports the errors and rereads the settings every second.
`;

process.exit(await runTypha(process.env, readCommandLine("bulrush-typha", HELP).configFile));
