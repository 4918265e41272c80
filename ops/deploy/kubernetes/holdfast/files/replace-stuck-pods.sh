#!/usr/bin/env bash
# Deletes the pods in PODS until they have the current template of the StatefulSet RELEASE. templates/stuck-pods.yaml sets the variables.
#
# PODS starts with the highest number: Kubernetes recreates a pod from the old template while one with a higher number still has that.
set -euo pipefail
: "${RELEASE:?}" "${PODS:?}"
account=/var/run/secrets/kubernetes.io/serviceaccount
namespace=$(< $account/namespace)
host=$KUBERNETES_SERVICE_HOST
[[ $host != *:* ]] || host=[$host]

# PATH [CURL OPTION...]
api() {
    curl --silent --show-error --fail --noproxy '*' --max-time 60 --cacert $account/ca.crt \
        --header @<(echo "Authorization: Bearer $(< $account/token)") "https://$host:$KUBERNETES_SERVICE_PORT/$1" "${@:2}"
}

# POD. Fails while there is something to wait for.
replace() {
    local path=api/v1/namespaces/$namespace/pods/$1 revision pod
    revision=$(api "apis/apps/v1/namespaces/$namespace/statefulsets/$RELEASE" |
        jq -er 'select(.status.observedGeneration == .metadata.generation) | .status.updateRevision') || return
    pod=$(api "$path") || return
    # A pod that has become ready is left to the rolling update.
    if jq -e --arg revision "$revision" '.metadata.labels["controller-revision-hash"] == $revision
        or any(.status.conditions[]?; .type == "Ready" and .status == "True")' <<< "$pod" > /dev/null; then
        return 0
    fi
    echo "deleting $1, which has the earlier values and is not ready"
    # Kubernetes refuses this if the pod has changed since it was read, as by becoming ready.
    api "$path" --request DELETE --json "$(jq '{preconditions: (.metadata | {uid, resourceVersion})}' <<< "$pod")" > /dev/null
    return 1
}

read -ra pods <<< "$PODS"
while true; do
    waiting=()
    for pod in "${pods[@]}"; do replace "$pod" || waiting+=("$pod"); done
    [ ${#waiting[@]} -gt 0 ] || break
    if [ $SECONDS -gt 300 ]; then
        echo "error: some pods still have the earlier values. Run: kubectl -n $namespace delete pod ${waiting[*]}" >&2
        exit 1
    fi
    sleep 2
done
echo "no pod holds up the rolling update"
