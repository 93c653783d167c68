#!/bin/sh
# Creates a certificate and a token for the webhooks of Typha and the manager, and prints objects for kubectl apply -f -.
#
#   make-webhook.sh
#       For the plain manifests: prints two Secrets and the registration.
#   make-webhook.sh HOST:PORT DIRECTORY [MANAGER_HOST:PORT]
#       For a Typha and a manager outside the cluster: writes tls.crt, tls.key and token to DIRECTORY, and prints the
#       registration. By default, the manager is at port 5476 of Typha's host.
#
# Needs openssl. The certificate is self-signed and valid for ten years. To replace it, run the script again.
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

umask 077
mkdir -p "$directory"
token=$(openssl rand -hex 20)
printf %s "$token" >"$directory/token"
openssl ecparam -name prime256v1 -genkey -noout | openssl pkcs8 -topk8 -nocrypt -out "$directory/tls.key"
openssl req -new -x509 -key "$directory/tls.key" -subj /CN=typha-webhook -days 3650 \
  -addext "subjectAltName=$(name "$typha"),$(name "$manager")" -out "$directory/tls.crt"

encode() { base64 <"$directory/$1" | tr -d '\n'; }
if [ $# != 0 ]; then
  client="s|service: .*/validate/.*|url: \"https://$typha/validate/$token\"|
    s|service: .*/advise/.*|url: \"https://$manager/advise/$token\"|"
else
  client="s|tokenplaceholder|$token|"
  cat <<EOF
apiVersion: v1
kind: Secret
metadata: {name: typha-webhook-certs, namespace: kube-system}
type: kubernetes.io/tls
data: {tls.crt: "$(encode tls.crt)", tls.key: "$(encode tls.key)"}
---
apiVersion: v1
kind: Secret
metadata: {name: typha-webhook-token, namespace: kube-system}
data: {token: "$(encode token)"}
EOF
fi
sed -e "$client" -e "s|caBundle: .*|caBundle: $(encode tls.crt)|" "$(dirname "$0")/../manifests/webhook.yaml"
