# Audit streams and audit retention.
# shellcheck shell=bash

store_audit_streams() {
    holdfast audit stream put released --file released.log --description 'a stream of then'
    holdfast audit retention put 400d -e production
}

ask_audit_streams() {
    promise "an audit stream" is released.log stream_address
    promise "the retention of an environment" is 34560000000 production_retention
    promise "an audit stream delivers" stream_advances
}

stream_address() { holdfast audit stream list -o json | field streams/0/address; }
stream_cursor() { holdfast audit stream list -o json | field streams/0/delivered_seq; }
production_retention() { holdfast audit retention list -o json | field environments/0/keep_ms; }

stream_advances() {
    local before
    before=$(stream_cursor) || return
    for _ in $(seq 60); do
        [ "$(stream_cursor)" -gt "$before" ] && return
        sleep 1
    done
    return 1
}
