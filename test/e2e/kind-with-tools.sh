#!/usr/bin/env bash
# Replaces the kind cluster `concord` with a new one that has Argo CD, Flux, Velero and cert-manager, and prints the
# variables for the end-to-end tests. The object store is a container beside the cluster, so its buckets stay.
set -euo pipefail
exec 3>&1 1>&2

ARGO_CD=v3.2.12
FLUX=v2.9.5
VELERO=v1.18.0
VELERO_AWS=v1.13.2
CERT_MANAGER=v1.21.1
VERSITYGW=v1.8.0

here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

kind delete cluster --name concord
kind create cluster --config "$here/kind.yaml"
kind load docker-image --name concord "${CONCORD_IMAGE:?Set CONCORD_IMAGE to the image to test}"
[ -z "${CONCORD_E2E_PREVIOUS:-}" ] || kind load docker-image --name concord "$CONCORD_E2E_PREVIOUS"

if ! docker container inspect concord-s3 >/dev/null 2>&1; then
  docker run --detach --name concord-s3 --network kind --volume /data --entrypoint sh "versity/versitygw:$VERSITYGW" -c \
    'mkdir -p /data/backups /data/velero && exec versitygw --access e2e --secret e2e-secret posix /data'
fi
address() { docker container inspect --format "{{.NetworkSettings.Networks.kind.$1}}" concord-s3; }
s3=http://$(address IPAddress):7070

kubectl create namespace argocd
kubectl apply --server-side --namespace argocd \
  -f "https://raw.githubusercontent.com/argoproj/argo-cd/$ARGO_CD/manifests/install.yaml"
kubectl apply --server-side -f "https://github.com/fluxcd/flux2/releases/download/$FLUX/install.yaml"
kubectl apply --server-side \
  -f "https://github.com/cert-manager/cert-manager/releases/download/$CERT_MANAGER/cert-manager.yaml"

curl --fail --silent --show-error --location \
  "https://github.com/vmware-tanzu/velero/releases/download/$VELERO/velero-$VELERO-linux-amd64.tar.gz" |
  tar -xz -C "$work" --strip-components=1
printf '[default]\naws_access_key_id=e2e\naws_secret_access_key=e2e-secret\n' >"$work/credentials"
"$work/velero" install --provider aws --plugins "velero/velero-plugin-for-aws:$VELERO_AWS" --bucket velero \
  --secret-file "$work/credentials" --use-volume-snapshots=false \
  --backup-location-config "region=us-east-1,s3ForcePathStyle=true,s3Url=$s3"

for namespace in argocd flux-system velero cert-manager; do
  kubectl wait --namespace "$namespace" --for=condition=Available deployment --all --timeout=300s
done

cat >&3 <<VARIABLES
CONCORD_E2E_S3=$s3 e2e e2e-secret backups
CONCORD_E2E_GIT_HOST=$(address Gateway)
CONCORD_E2E_REBUILD=$here/kind-with-tools.sh
CONCORD_E2E_ARGOCD=1
CONCORD_E2E_FLUX=1
CONCORD_E2E_VELERO=1
CONCORD_E2E_CERT_MANAGER=1
VARIABLES
