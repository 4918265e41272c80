# shellcheck shell=bash
# The fingerprint of an exposed password, which is also part of a URL, an emergency rotation, and a pending revocation.

store_credentials() {
    holdfast env create embedded
    put_exposed_url stored
    holdfast secret put rotated --generate 32 -e embedded
    holdfast secret copy rotated copy -e embedded
    holdfast rotate schedule create rotated --every 3650d --generate password -e embedded
    holdfast rotate now rotated --emergency --reason 'it was in a log' -e embedded
    eventually is_exposed copy

    # Nothing listens at the connection's address.
    holdfast connection put crm --kind webhook --address https://127.0.0.1:1/rotate --force -e embedded
    holdfast secret copy copy connected -e embedded
    holdfast rotate schedule create connected --every 3650d --connection crm -e embedded
    holdfast secret put connected --generate 32 -e embedded
}

ask_credentials() {
    promise "a URL with an exposed password is exposed" is_exposed stored
    promise "a copy stays exposed after an emergency rotation" is_exposed copy
    promise "a replaced password is exposed until it is revoked" is_exposed connected
    once "a new URL matches the stored fingerprint" put_exposed_url new
}

put_exposed_url() {
    local password
    password=$(holdfast secret get open -e exposed -o raw) &&
        printf 'postgres://app:%s@db/%s' "$password" "$1" | holdfast secret put "$1" - -e embedded && is_exposed "$1"
}
is_exposed() { holdfast exposure list -e embedded -o json | grep "\"path\": \"$1\""; }
