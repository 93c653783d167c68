#!/usr/bin/env bash
# install-publishing-tools.sh DIRECTORY puts cosign and crane into DIRECTORY/bin, for Linux on amd64.
# A package manager would run the packages' install scripts, so this only checks and unpacks them.
set -euo pipefail
mkdir -p "${1:?Usage: install-publishing-tools.sh DIRECTORY}"
cd "$1"
while read -r package checksum; do
  curl --silent --show-error --fail --location --retry 3 --max-time 300 --remote-name \
    "https://conda.anaconda.org/conda-forge/linux-64/$package.conda"
  sha256sum --check <<<"$checksum  $package.conda"
  unzip -p "$package.conda" "pkg-$package.tar.zst" | tar --extract --zstd "bin/${package%%-*}"
done <<EOF
cosign-3.0.4-ha1ccbab_0 047e710de2ebe65c847d811f9f9d8cc39fec1ecca160ef2d38522bd5e825793b
crane-0.21.6-hfc2019e_0 9ea6c7b64f5599813539a0c28f8a1359efe8fc05ac32fdc30793e0d5927d6ae9
EOF
