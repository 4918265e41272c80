# shellcheck shell=bash
# Two values that a leaver knows. One of them is signed off.

store_exposures() {
    local name
    holdfast env create exposed
    holdfast policy put contractor --allow 'exposed:*:read'
    holdfast user create contractor --policy contractor --password-file pw
    holdfast login contractor --password-file pw --out contractor.token
    for name in open accepted; do
        holdfast secret put "$name" --generate 32 -e exposed
        holdfast --token-file contractor.token secret get "$name" -e exposed
    done
    holdfast offboard contractor --revoke
    eventually holdfast exposure sign-off accepted -e exposed --reason 'the vendor has closed the account'
}

ask_exposures() { passing=coverage same exposures holdfast exposure list -e exposed -o json; }
