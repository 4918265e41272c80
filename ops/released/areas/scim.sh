# shellcheck shell=bash
# An identity provider's SCIM token and its users: one is active, one has left, and one was deleted. SCIM stores no groups.

store_scim() {
    local name
    vault POST sys/auth/directory '{"type": "jwt"}'
    vault POST auth/directory/config "$(json bound_issuer=https://vault.example.org jwt_validation_pubkeys="$(< kept/logins/issuer.pem)")"
    vault POST auth/directory/role/people '{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "holdfast", "token_policies": "shop"}'
    logged_in directory/login "$(directory_login)" > kept/deactivated.token
    holdfast scim enable directory -o json | field token > kept/scim.token
    for name in active deleted; do
        scim POST Users "$(scim_user "$name" "00u-$name" true)" | field id > "kept/scim-$name"
    done
    scim DELETE "Users/$(< kept/scim-deleted)"
    # The external id is the subject of vault.jwt.
    scim POST Users "$(scim_user deactivated system:serviceaccount:shop:web true)" | field id > kept/scim-deactivated
    scim PUT "Users/$(< kept/scim-deactivated)" "$(scim_user deactivated system:serviceaccount:shop:web false)"
    eventually has_lost_access jwt/directory.people/system:serviceaccount:shop:web
}

ask_scim() {
    same scim-users scim GET Users
    same scim-status holdfast scim status -o json
    promise "a deleted SCIM user is not found" refused scim GET "Users/$(< kept/scim-deleted)"
    promise "a deactivated person's token is refused" refused as deactivated whoami
    promise "a deactivated person cannot log in" refused logged_in directory/login "$(directory_login)"
}

# scim METHOD PATH [BODY]: a request of the identity provider.
scim() {
    curl --silent --show-error --fail-with-body --noproxy '*' --max-time 60 --cacert kit/ca.pem --header 'Content-Type: application/scim+json' \
        --header "Authorization: Bearer $(< kept/scim.token)" --request "$1" ${3:+--data "$3"} "${address:?}/scim/v2/directory/$2"
}

# scim_user NAME EXTERNAL_ID ACTIVE
scim_user() {
    printf '{"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": "%s@example.org", "externalId": "%s", "active": %s,
        "displayName": "%s", "emails": [{"value": "%s@example.org", "primary": true}]}' "$1" "$2" "$3" "$1" "$1"
}

has_lost_access() { holdfast audit query --operation offboard.access-ended -o json | grep "\"$1\""; }
directory_login() { json role=people jwt="$(< kept/logins/vault.jwt)"; }
