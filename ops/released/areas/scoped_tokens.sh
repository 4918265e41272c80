# shellcheck shell=bash
# A read-only and a names-only token. proxies.sh has a use-only token.

store_scoped_tokens() {
    local folder
    holdfast env create scoped
    for folder in shop other; do printf value | holdfast secret put "$folder/key" - -e scoped; done
    holdfast policy put scoped-writer --allow 'scoped:*:read,list,create,update' --allow 'vault:token/create:tokens'
    holdfast user create sam --policy scoped-writer --ttl 30d --password-file pw
    holdfast login sam --password-file pw --out kept/sam.token
    as sam token create --read-only --prefix shop/ --out kept/read-only.token
    as sam token create --names-only --out kept/names-only.token
}

ask_scoped_tokens() {
    promise "a read-only token reads" is value as read-only secret get shop/key -e scoped -o raw
    promise "a read-only token cannot write" refused as read-only secret put shop/key --generate 32 -e scoped
    promise "a read-only token is limited to its folder" refused as read-only secret get other/key -e scoped
    same names-only-list as names-only ls -r -e scoped -o json
    promise "a names-only token cannot read" refused as names-only secret get shop/key -e scoped
}
