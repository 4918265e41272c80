# shellcheck shell=bash
# A machine that is admitted as an approver, a request that its last approval applies, and two logins that were unlinked.

store_admissions() {
    holdfast env create admitted
    holdfast policy put release-team --allow 'admitted:*:read,list,create,update,approve'
    holdfast policy put entity-editor --allow '*:*:identities'
    holdfast user create nora --policy release-team,entity-editor --password-file pw
    holdfast login nora --password-file pw --out kept/nora.token
    vault POST sys/auth/admins '{"type": "userpass"}'
    vault POST auth/admins/users/nora "$(json password="$(< pw)" policies=release-team)"
    holdfast login admins.nora --password-file pw --out kept/nora-admin.token
    holdfast entity put nora
    holdfast entity link nora nora
    holdfast entity link nora admins.nora
    # An unlink by the root token would confirm that they are two people.
    as nora entity unlink nora admins.nora
    holdfast machine create release-bot --policy release-team
    holdfast machine secret-id create release-bot --out kept/release-bot.secret-id
    holdfast user confirm machine/release-bot
    holdfast machine get release-bot -o json | field role_id > kept/release-bot.role-id
    printf before | holdfast secret put app/key - -e admitted
    holdfast change require admitted:app/ --auto-apply
    printf released | as nora secret put app/key - -e admitted --propose --reason OPS-10 -o json | field id > kept/auto-applied-request
}

ask_admissions() {
    promise "unlinked logins are still one person" refused as nora-admin change approve "$(< kept/auto-applied-request)"
    once "an admitted machine approves, which applies the request" applies_by_approval
}

applies_by_approval() {
    holdfast login --machine "$(< kept/release-bot.role-id)" --secret-id-file kept/release-bot.secret-id --out release-bot.token &&
        holdfast --token-file release-bot.token change approve "$(< kept/auto-applied-request)" &&
        eventually is released holdfast secret get app/key -e admitted -o raw
}
