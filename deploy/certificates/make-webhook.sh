#!/bin/sh
# Creates a certificate and a token for Typha's validating webhook, and prints objects for kubectl apply -f -.
#
#   make-webhook.sh                       For the plain manifests: prints two Secrets and the registration.
#   make-webhook.sh HOST:PORT DIRECTORY   For a Typha outside the cluster: writes tls.crt, tls.key and token to
#                                         DIRECTORY, and prints the registration.
#
# Needs openssl. The certificate is self-signed and valid for ten years. To replace it, run the script again.
set -eu
case $# in
0) host=calico-typha.kube-system.svc directory=$(mktemp -d) && trap 'rm -rf "$directory"' EXIT ;;
2) host=$(echo "${1%:*}" | tr -d '[]') directory=$2 ;;
*) echo "Usage: make-webhook.sh [HOST:PORT DIRECTORY]" >&2 && exit 2 ;;
esac
case $host in
*:*) name=IP:$host ;;
*[!0-9.]*) name=DNS:$host ;;
*) name=IP:$host ;;
esac

umask 077
mkdir -p "$directory"
token=$(openssl rand -hex 20)
printf %s "$token" >"$directory/token"
openssl ecparam -name prime256v1 -genkey -noout | openssl pkcs8 -topk8 -nocrypt -out "$directory/tls.key"
openssl req -new -x509 -key "$directory/tls.key" -subj /CN=typha-webhook -days 3650 -addext "subjectAltName=$name" \
  -out "$directory/tls.crt"

encode() { base64 <"$directory/$1" | tr -d '\n'; }
if [ $# = 2 ]; then
  client="s|service: .*|url: \"https://$1/validate/$token\"|"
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
