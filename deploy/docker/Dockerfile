# `npm run images` and `npm run release` build these images. To build one by hand, from the root of the repository:
#   docker build -f deploy/docker/Dockerfile --target typha -t REGISTRY/bulrush-typha:TAG .
#   docker build -f deploy/docker/Dockerfile --target agent -t REGISTRY/bulrush-agent:TAG .
#   docker build -f deploy/docker/Dockerfile --target bgp -t REGISTRY/bulrush-bgp:TAG .
# Commands run only in stages for $BUILDPLATFORM, so building for another architecture needs no emulation.
ARG NODE_IMAGE=docker.io/library/node:24.22.3-bookworm-slim@sha256:dc26ae92c9fb15cf6b1d63e20f0944b2efe0f115b20e00be48fb23fceb061c54
ARG GO_IMAGE=docker.io/library/golang:1.26.11-bookworm@sha256:ea47ee45f1284d60f9cc09cb2c3bb4f508c256b640bd8bb30342ff13d1adcb52
# Downloads BIRD. It must have apt, and the Debian release of NODE_IMAGE.
ARG APT_IMAGE=${NODE_IMAGE}

# Never built. Dependabot ignores ARG, so it updates these lines, and a test fails until the arguments follow.
FROM docker.io/library/node:24.22.3-bookworm-slim@sha256:dc26ae92c9fb15cf6b1d63e20f0944b2efe0f115b20e00be48fb23fceb061c54 AS dependabot-node
FROM docker.io/library/golang:1.26.11-bookworm@sha256:ea47ee45f1284d60f9cc09cb2c3bb4f508c256b640bd8bb30342ff13d1adcb52 AS dependabot-go

# The standard CNI plugins and the gate. They are copied to the host, so they are linked statically.
FROM --platform=$BUILDPLATFORM ${GO_IMAGE} AS cni
ARG TARGETARCH
ENV CGO_ENABLED=0 GOARCH=$TARGETARCH GOPATH=/tmp/go GOCACHE=/tmp/go-build
# Go installs cross-compiled programs into a subdirectory of GOPATH/bin.
RUN module=github.com/containernetworking/plugins version=v1.9.1 \
    && go install -trimpath -ldflags="-s -w -X $module/pkg/utils/buildversion.BuildVersion=$version" \
      $module/plugins/main/ptp@$version $module/plugins/main/loopback@$version \
      $module/plugins/ipam/host-local@$version $module/plugins/meta/portmap@$version \
    && mkdir -p /out/cni && find /tmp/go/bin -type f -exec mv -t /out/cni {} + \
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
FROM --platform=$BUILDPLATFORM ${NODE_IMAGE} AS manifests
COPY . /src
RUN mkdir /out && cd /src && cp --parents pnpm-*.yaml package.json */package.json packages/*/package.json packages/*/*/package.json /out

FROM --platform=$BUILDPLATFORM ${NODE_IMAGE} AS build
WORKDIR /src
COPY --from=manifests /out .
RUN HOME=/tmp/home npx --yes pnpm@12.21.0 install --frozen-lockfile && rm -rf /tmp/home
COPY . .
ARG TARGETARCH
# Defaults to the version in package.json.
ARG VERSION
# The URL of the docs directory, for the links in messages. Only a release has one.
ARG DOCS_URL
RUN node scripts/bundle.ts --platform="linux/$TARGETARCH" --version="$VERSION" --docs-url="$DOCS_URL" /out

# Without --platform, buildah 1.28 keeps the platform of the previous stage.
FROM --platform=$TARGETPLATFORM ${NODE_IMAGE} AS base

# The base image without its package managers and headers.
FROM --platform=$BUILDPLATFORM ${NODE_IMAGE} AS rootfs
COPY --from=base / /out
RUN cd /out/usr/local && rm -rf include lib/node_modules bin/npm bin/npx bin/corepack bin/yarn* /out/opt/yarn*

# The images share these layers, so a node downloads them once.
FROM scratch AS runtime
COPY --from=rootfs /out /
WORKDIR /opt/bulrush
ENV NODE_ENV=production PATH=/opt/bulrush/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
COPY --from=build /out .

# Also runs the manager. Neither needs root, a capability or a writable root file system.
FROM runtime AS typha
ENV MANAGER_CONSOLEDIR=/opt/bulrush/console
USER 10001:10001
EXPOSE 5473 5474 5475 5476
ENTRYPOINT ["bulrush-typha"]

# The agent runs as root because it writes to host paths. The chart grants its capabilities.
FROM runtime AS agent
COPY --from=cni /out .
USER 0:0
ENTRYPOINT ["bulrush-agent"]

# Debian's BIRD and the libraries that the base image lacks, with their copyright files. They are only unpacked, because
# installing runs programs of the target architecture. Scanners find the packages in status.d.
FROM --platform=$BUILDPLATFORM ${APT_IMAGE} AS bird
ARG TARGETARCH
COPY --from=base /var/lib/dpkg /tmp/dpkg
RUN set -e; mkdir -p /tmp/debs/partial /out/usr/lib /out/var/lib/dpkg/status.d; touch /tmp/dpkg/status; \
    apt="apt-get -o APT::Architecture=$TARGETARCH -o APT::Architectures=$TARGETARCH \
      -o Dir::State::status=/tmp/dpkg/status -o Dir::Cache::archives=/tmp/debs"; \
    $apt update --error-on=any; \
    $apt install --yes --download-only --no-install-recommends bird2; \
    ln -s usr/lib /out/lib; \
    for deb in /tmp/debs/bird2_*.deb /tmp/debs/lib*.deb; do \
      dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink -C /out; \
      dpkg-deb --field "$deb" >"/out/var/lib/dpkg/status.d/$(dpkg-deb --field "$deb" Package)"; \
    done; \
    rm -rf /out/lib /out/lib64 /out/sbin /out/etc /tmp/debs /var/lib/apt/lists

# Runs both containers of the BGP pod. A container's added capabilities take effect only for root.
FROM runtime AS bgp
COPY --from=bird /out /
USER 0:0
ENTRYPOINT ["bulrush-bgp"]
