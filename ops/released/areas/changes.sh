# shellcheck shell=bash
# A protected folder with a rejected change request, and one that has the first of two approvals.

store_changes() {
    local user
    holdfast env create reviewed
    printf before | holdfast secret put pay/key - -e reviewed
    holdfast policy put payments-team --allow 'reviewed:*:read,list,create,update,approve'
    for user in kira ivan jude; do
        holdfast user create "$user" --policy payments-team --password-file pw
        holdfast login "$user" --password-file pw --out "kept/$user.token"
    done
    holdfast change require reviewed:pay/ --approvals 2 --exclude pipeline/shop
    propose_value rejected
    holdfast --token-file kept/ivan.token change reject "$(< kept/rejected-change)" --reason 'wrong account'
    propose_value pending
    holdfast --token-file kept/ivan.token change approve "$(< kept/pending-change)"
}

ask_changes() {
    same change-rules holdfast change rule list -o json
    same rejected-change holdfast change get "$(< kept/rejected-change)" -o json
    promise "a protected folder refuses a direct change" refused holdfast secret put pay/key --generate 32 -e reviewed
    once "a change request needs one more approval, and has its value" applies_change
}

propose_value() {
    printf %s "$1" | holdfast --token-file kept/kira.token secret put pay/key - -e reviewed --propose --reason OPS-7 -o json | field id > "kept/$1-change"
}

applies_change() {
    local id
    id=$(< kept/pending-change)
    refused holdfast --token-file kept/kira.token change apply "$id" && holdfast --token-file kept/jude.token change approve "$id" &&
        holdfast --token-file kept/kira.token change apply "$id" && is pending holdfast secret get pay/key -e reviewed -o raw
}
