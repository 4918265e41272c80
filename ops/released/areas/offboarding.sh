# shellcheck shell=bash
# A deleted user who leaves an entity, a paused pipeline and a transferred schedule behind.

store_offboarding() {
    holdfast env create owned
    holdfast secret put app/key --generate 32 -e owned
    holdfast policy put leaver --allow 'owned:*:read,list,update,governance' --allow '*:*:identities,policies'
    printf 'a password that stays behind' > kept/leaver.password
    holdfast user create leaver --policy leaver --password-file kept/leaver.password
    holdfast user create successor --policy leaver --password-file kept/leaver.password
    holdfast entity put leaver
    holdfast entity link leaver leaver
    holdfast login leaver --password-file kept/leaver.password --out kept/leaver.token
    holdfast --token-file kept/leaver.token rotate schedule create app/key --every 3650d -e owned
    holdfast --token-file kept/leaver.token pipeline put left -e owned --issuer other --url https://ci.example.org \
        --jwks-file kept/logins/jwks.json --bound-claim sub=left --prefix app/
    holdfast offboard leaver --transfer-to successor --only schedule
    holdfast offboard leaver --revoke --pause
    holdfast user delete leaver
}

ask_offboarding() {
    passing='detail reads_counted_from reads_coverage' same leaver holdfast offboard leaver -o json
    same transferred-schedules holdfast rotate schedule list -e owned -o json
}
