# The deb and rpm packages. scripts/release/packages.ts sets the variables and runs nfpm in this directory.
name: bulrush-agent
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: The Bulrush authors
license: Apache-2.0
description: |-
  Network policy agent for standalone hosts
  Enforces Calico policy from a directory of manifests with nftables.
  Includes Typha, the manager, bulrushctl and a private copy of Node.js.
umask: 0o022
contents:
  - { src: "${PAYLOAD}", dst: /usr/lib/bulrush, type: tree, expand: true }
  - { src: ../lib/bulrush/bin/bulrush-agent, dst: /usr/bin/bulrush-agent, type: symlink }
  - { src: ../lib/bulrush/bin/bulrush-manager, dst: /usr/bin/bulrush-manager, type: symlink }
  - { src: ../lib/bulrush/bin/bulrush-typha, dst: /usr/bin/bulrush-typha, type: symlink }
  - { src: ../lib/bulrush/bin/bulrushctl, dst: /usr/bin/bulrushctl, type: symlink }
  - { src: ../lib/bulrush/bin/bulrushctl, dst: /usr/bin/kubectl-bulrush, type: symlink }
  - src: ${PAGES}/completion.bash
    expand: true
    dst: /usr/share/bash-completion/completions/bulrushctl
    file_info: { mode: 0o644 }
  - src: ${PAGES}/completion.fish
    expand: true
    dst: /usr/share/fish/vendor_completions.d/bulrushctl.fish
    file_info: { mode: 0o644 }
  - src: ${PAGES}/completion.zsh
    expand: true
    dst: /usr/share/zsh/vendor-completions/_bulrushctl
    packager: deb
    file_info: { mode: 0o644 }
  - src: ${PAGES}/completion.zsh
    expand: true
    dst: /usr/share/zsh/site-functions/_bulrushctl
    packager: rpm
    file_info: { mode: 0o644 }
  - { src: bulrush-agent.service, dst: /usr/lib/systemd/system/bulrush-agent.service, file_info: { mode: 0o644 } }
  - { src: bulrush-manager.service, dst: /usr/lib/systemd/system/bulrush-manager.service, file_info: { mode: 0o644 } }
  - { src: bulrush-typha.service, dst: /usr/lib/systemd/system/bulrush-typha.service, file_info: { mode: 0o644 } }
  - { dst: /etc/bulrush, type: dir }
  - { dst: /etc/bulrush/policy, type: dir }
  - { src: agent.env, dst: /etc/bulrush/agent.env, type: config|noreplace, file_info: { mode: 0o644 } }
  - { src: manager.env, dst: /etc/bulrush/manager.env, type: config|noreplace, file_info: { mode: 0o600 } }
  - { src: typha.cfg, dst: /etc/bulrush/typha.cfg, type: config|noreplace, file_info: { mode: 0o644 } }
  - { dst: /usr/share/doc/bulrush-agent, type: dir }
  - { src: ../../LICENSE, dst: /usr/share/doc/bulrush-agent/copyright, file_info: { mode: 0o644 } }
  - src: ${PAGES}/agent-settings.md
    expand: true
    dst: /usr/share/doc/bulrush-agent/SETTINGS.md
    file_info: { mode: 0o644 }
  - src: ${PAGES}/manager-settings.md
    expand: true
    dst: /usr/share/doc/bulrush-agent/MANAGER-SETTINGS.md
    file_info: { mode: 0o644 }
  - src: ${PAGES}/typha-settings.md
    expand: true
    dst: /usr/share/doc/bulrush-agent/TYPHA-SETTINGS.md
    file_info: { mode: 0o644 }
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
overrides:
  deb:
    depends: [nftables, libc6 (>= 2.28), libstdc++6]
  rpm:
    depends: [nftables, systemd, glibc >= 2.28, libstdc++]
deb:
  compression: zstd
rpm:
  compression: zstd
  buildhost: localhost
