# shellcheck shell=bash
# A break-glass profile, a grant that was used and ended, and a request that waits for its second approval.

store_break_glass() {
    local user id
    holdfast env create emergencies
    printf 'behind the glass' | holdfast secret put db/root - -e emergencies
    holdfast policy put emergency --allow 'emergencies:db/*:read'
    for user in erin finn gita; do
        holdfast user create "$user" --role developers --ttl 30d --password-file pw
        holdfast login "$user" --password-file pw --out "kept/$user.token"
    done
    holdfast break-glass profile put database --requester erin --policy emergency --approver finn,gita --review-within 30d
    id=$(request_access 'orders are failing')
    for user in finn gita; do as "$user" break-glass approve "$id"; done
    as erin break-glass activate "$id" --out kept/grant.token
    as grant secret get db/root -e emergencies -o raw
    as erin break-glass end "$id"
    echo "$id" > kept/ended-grant
    request_access 'they are failing again' > kept/pending-request
    as finn break-glass approve "$(< kept/pending-request)"
}

ask_break_glass() {
    same break-glass-profiles holdfast break-glass profile list -o json
    same pending-request holdfast break-glass show "$(< kept/pending-request)" -o json
    promise "a report lists what its grant read" is db/root exposed_path
    promise "an ended grant is refused" refused as grant secret get db/root -e emergencies
    once "a waiting request can be approved" as gita break-glass approve "$(< kept/pending-request)"
}

# as NAME ARGUMENT…: the command line with kept/NAME.token.
as() { holdfast --token-file "kept/$1.token" "${@:2}"; }
request_access() { as erin break-glass request database --reason "$1" -o json | field id; }
exposed_path() { holdfast break-glass report "$(< kept/ended-grant)" -o json | field exposures/0/path; }
