# shellcheck shell=bash
# A policy that is granted for a limited time, and a request for one.

store_grants() {
    holdfast policy grant reader --to user/kira --duration 7d
    holdfast --token-file kept/jude.token policy grant reader --duration 1d --propose --reason 'on call' -o json | field id > kept/grant-request
}

ask_grants() {
    same grants rest policy-grants
    passing=why_not same grant-request holdfast change get "$(< kept/grant-request)" -o json
    promise "a granted policy" lets_in kira --password-file pw
    promise "a requested policy is not granted" refused lets_in jude --password-file pw
}
