# External stores and routes. Nothing listens where the stores lead: on port 1 of this machine.
# shellcheck shell=bash

store_stores() {
    holdfast env create synced
    printf '{"token": "not asked for"}' | holdfast secret put stores/bao - --json -e synced
    printf 'to be pushed' | holdfast secret put app/key - -e synced
    holdfast store put bao -e synced --kind vault --endpoint http://127.0.0.1:1 --mount kv --credential stores/bao
    holdfast store put spare -e synced --kind vault --endpoint http://127.0.0.1:1 --namespace spare --credential stores/bao
    holdfast route put apps -e synced --prefix app/ --to bao --remote-prefix shop/ --on-delete remove
    holdfast route put pulled -e synced --prefix pulled/ --from bao --backup spare --stale-max 24h
    holdfast route pause pulled -e synced
}

ask_stores() {
    passing='breaker opened_at last_error paused' same stores holdfast store list -e synced -o json
    passing=index same routes holdfast route list -e synced -o json
    promise "a pull route owns its folder" refused holdfast secret copy app/key pulled/key -e synced
}
