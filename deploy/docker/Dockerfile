# Build from the root of the repository:
#   docker build -f deploy/docker/Dockerfile --target typha -t REGISTRY/bulrush-typha:0.1.0 .
#   docker build -f deploy/docker/Dockerfile --target agent -t REGISTRY/bulrush-agent:0.1.0 .
ARG NODE_IMAGE=node:24-bookworm-slim
ARG GO_IMAGE=golang:1.26-bookworm

# The standard CNI plugins and the gate. They are copied to the host, so they are linked statically.
FROM ${GO_IMAGE} AS cni
ENV CGO_ENABLED=0 GOBIN=/out/cni GOPATH=/tmp/go GOCACHE=/tmp/go-build
RUN module=github.com/containernetworking/plugins version=v1.9.1 \
    && go install -trimpath -ldflags="-s -w -X $module/pkg/utils/buildversion.BuildVersion=$version" \
      $module/plugins/main/ptp@$version $module/plugins/main/loopback@$version \
      $module/plugins/ipam/host-local@$version $module/plugins/meta/portmap@$version \
    && rm -rf /tmp/go-build
COPY packages/agent/gate /src
# The module cache holds only the modules that these builds needed, so their licenses are copied from there.
RUN go build -C /src -trimpath -ldflags="-s -w" -o /out/cni/bulrush-gate . \
    && install -D -m644 "$(go env GOROOT)/LICENSE" /out/licenses/go/LICENSE \
    && cd /tmp/go/pkg/mod \
    && find . -type f \( -name 'LICENSE*' -o -name 'NOTICE*' -o -name 'COPYING*' \) \
      -exec install -D -m644 {} /out/licenses/{} \; \
    && rm -rf /tmp/go /tmp/go-build

# Extracts only the package manifests, so that a source change does not reinstall dependencies.
FROM ${NODE_IMAGE} AS manifests
COPY . /src
RUN mkdir /out && cd /src && cp --parents pnpm-*.yaml package.json */package.json packages/*/package.json /out

FROM ${NODE_IMAGE} AS build
WORKDIR /src
COPY --from=manifests /out .
RUN HOME=/tmp/home npx --yes pnpm@12.21.0 install --frozen-lockfile && rm -rf /tmp/home
COPY . .
RUN node scripts/bundle.ts /out \
    && node --conditions=bulrush-source packages/console/build/main.ts /out/console

# Both images share these layers, so a node that runs both downloads them once.
FROM ${NODE_IMAGE} AS runtime
RUN rm -rf /usr/local/lib/node_modules /usr/local/bin/npm /usr/local/bin/npx /usr/local/bin/corepack /opt/yarn*
WORKDIR /opt/bulrush
ENV NODE_ENV=production PATH=/opt/bulrush/bin:$PATH
COPY --from=build /out .

# Typha needs no root, capability or writable file system.
FROM runtime AS typha
ENV TYPHA_CONSOLEDIR=/opt/bulrush/console
USER 10001:10001
EXPOSE 5473 5475
ENTRYPOINT ["bulrush-typha"]

# The agent runs as root because it writes to host paths. The chart grants its capabilities.
FROM runtime AS agent
COPY --from=cni /out .
USER 0:0
ENTRYPOINT ["bulrush-agent"]
