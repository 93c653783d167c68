#!/bin/sh
# Creates a certificate and a token for each of Typha's and the manager's webhooks, and prints objects for kubectl apply -f -.
#
#   make-webhook.sh
#       For the plain manifests: prints four Secrets and the registration.
#   make-webhook.sh HOST:PORT DIRECTORY [MANAGER_HOST:PORT]
#       For a Typha and a manager outside the cluster: writes Typha's tls.crt, tls.key and token to DIRECTORY and the
#       manager's to DIRECTORY/manager, and prints the registration. By default, the manager is at port 5476 of
#       Typha's host.
#
# Needs openssl. The certificates are self-signed and valid for ten years. To replace them, run the script again.
set -eu
case $# in
0)
  typha=calico-typha.kube-system.svc:5475 manager=bulrush-manager.kube-system.svc:5476 directory=$(mktemp -d)
  trap 'rm -rf "$directory"' EXIT
  ;;
2 | 3) typha=$1 directory=$2 manager=${3:-${1%:*}:5476} ;;
*) echo "Usage: make-webhook.sh [HOST:PORT DIRECTORY [MANAGER_HOST:PORT]]" >&2 && exit 2 ;;
esac

# Prints the subject alternative name for HOST:PORT.
name() {
  host=$(echo "${1%:*}" | tr -d '[]')
  case $host in
  *:*) echo "IP:$host" ;;
  *[!0-9.]*) echo "DNS:$host" ;;
  *) echo "IP:$host" ;;
  esac
}

# Writes tls.crt, tls.key and token. Arguments: directory, common name, HOST:PORT.
issue() {
  mkdir -p "$1"
  printf %s "$(openssl rand -hex 20)" >"$1/token"
  openssl ecparam -name prime256v1 -genkey -noout | openssl pkcs8 -topk8 -nocrypt -out "$1/tls.key"
  openssl req -new -x509 -key "$1/tls.key" -subj "/CN=$2" -days 3650 \
    -addext "subjectAltName=$(name "$3")" -out "$1/tls.crt"
}

encode() { base64 <"$1" | tr -d '\n'; }

# Prints the Secrets of a webhook. Arguments: directory, prefix of their names.
secrets() {
  cat <<EOF
---
apiVersion: v1
kind: Secret
metadata: {name: $2-certs, namespace: kube-system}
type: kubernetes.io/tls
data: {tls.crt: "$(encode "$1/tls.crt")", tls.key: "$(encode "$1/tls.key")"}
---
apiVersion: v1
kind: Secret
metadata: {name: $2-token, namespace: kube-system}
data: {token: "$(encode "$1/token")"}
EOF
}

umask 077
issue "$directory" typha-webhook "$typha"
issue "$directory/manager" bulrush-manager-webhook "$manager"
validate=/validate/$(cat "$directory/token")
advise=/advise/$(cat "$directory/manager/token")

if [ $# != 0 ]; then
  client="s|service: .*/validate/.*|url: \"https://$typha$validate\"|
    s|service: .*/advise/.*|url: \"https://$manager$advise\"|"
else
  client="s|/validate/[a-z]*placeholder|$validate|
    s|/taint/[a-z]*placeholder|/taint/${validate##*/}|
    s|/advise/[a-z]*placeholder|$advise|"
  secrets "$directory" typha-webhook
  secrets "$directory/manager" bulrush-manager-webhook
fi
# Each caBundle follows the line that names its Service.
registration=$(sed -e "/name: calico-typha, port/{n;s|caBundle: .*|caBundle: $(encode "$directory/tls.crt")|;}" \
  -e "/name: bulrush-manager, port/{n;s|caBundle: .*|caBundle: $(encode "$directory/manager/tls.crt")|;}" \
  "$(dirname "$0")/../manifests/webhook.yaml")
if [ $# != 0 ]; then
  # Without the chart's DaemonSet, nothing would remove a startup taint, so leave out its webhook and its binding.
  registration=$(printf '%s\n' "$registration" | awk '
    function flush() { if (object !~ /startup-taint|bulrush-free-nodes/) printf "%s", object; object = "" }
    $0 == "---" { flush() }
    { object = object $0 "\n" }
    END { flush() }')
fi
printf '%s\n' "$registration" | sed -e "$client"
