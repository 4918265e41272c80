# shellcheck shell=bash
# An external group of an issuer, and Vault policies whose rules have no native equivalent.

store_groups() {
    holdfast issuer put staff --url https://staff.example.org --audience holdfast --jwks-file kept/logins/jwks.json \
        --bound-claim sub=ana --groups-claim groups --role developers
    holdfast group put platform --policy emergency --alias platform-team --issuer staff
    vault POST sys/policies/acl/narrow "$(json policy='path "notes/data/+/db" { capabilities = ["read"] }
path "plain/app" {
  capabilities        = ["update"]
  required_parameters = ["x"]
}')"
    vault POST auth/token/create '{"policies": ["narrow"], "period": "768h"}' | field auth/client_token > kept/narrow.token
    vault POST sys/policies/password/digits "$(json policy='length = 12
rule "charset" { charset = "0123456789" }')"
}

ask_groups() {
    same external-group holdfast group get platform -o json
    same vault-acl-policy vault GET sys/policies/acl/narrow
    same vault-password-policy vault GET sys/policies/password/digits
    token=$(< kept/narrow.token) promise "a policy with + allows" vault GET notes/data/app/db
    token=$(< kept/narrow.token) promise "a required parameter is required" refused vault POST plain/app '{"y": 1}'
}
