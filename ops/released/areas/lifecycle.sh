# shellcheck shell=bash
# People with a future and a past end date, and one who was signed out. The leaver holds a certificate that keeps the offboarding open.

store_lifecycle() {
    local user
    vault POST sys/policies/acl/shop-certificates "$(json policy='path "shop-pki/issue/server" { capabilities = ["update"] }')"
    for user in temporary departed signed-out; do
        holdfast user create "$user" --role developers --policy shop-certificates --password-file pw
        holdfast login "$user" --password-file pw --out "kept/$user.token"
    done
    holdfast user invite intern --no-policy --expires 90d
    holdfast entity put temporary
    holdfast entity link temporary temporary
    holdfast user end-date temporary 3650d
    holdfast user sign-out signed-out
    token=$(< kept/departed.token) vault POST shop-pki/issue/server '{"common_name": "departed.example.org"}'
    # On a busy machine, the date can pass before the request arrives.
    eventually holdfast user end-date departed 2s
    eventually has_reached_end_date departed
}

ask_lifecycle() {
    passing=last_activity same people rows people 'temporary|signed-out|intern' holdfast user list --all -o json
    same departed-person rows people departed holdfast user list --all -o json
    passing='reads_counted_from reads_coverage' same departure holdfast offboard departed -o json
    promise "a login before the end date" lets_in temporary --password-file pw
    promise "no login after the end date" refused lets_in departed --password-file pw
    promise "a token is refused after a sign-out" refused as signed-out whoami
    promise "a login after a sign-out" lets_in signed-out --password-file pw
}

has_reached_end_date() { holdfast audit query --operation person.end -o json | grep "\"$1\""; }
