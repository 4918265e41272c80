# shellcheck shell=bash
# Requests to edit, delete and remove a policy, an unconfirmed identity provider, a revealed value, and a readmitted leaver.

store_admin_requests() {
    local user
    holdfast policy put access-team --allow '*:*:identities,policies,approve' --allow 'reviewed:*:read,list'
    holdfast policy put edited --allow 'reviewed:a/*:read'
    holdfast policy put obsolete --allow 'reviewed:b/*:read'
    # A new issuer needs the policy of the external group in groups.sh, too.
    for user in lena omar; do
        holdfast user create "$user" --policy access-team,edited,emergency --password-file pw
        holdfast login "$user" --password-file pw --out "kept/$user.token"
    done
    as lena issuer put partners --url https://pipelines.example.org --audience holdfast --jwks-file kept/logins/jwks.json \
        --bound-claim /kubernetes.io/namespace=shop --policy edited
    propose_as_lena edit policy put edited --allow 'reviewed:a/*:read,list'
    propose_as_lena deletion policy delete obsolete
    propose_as_lena removal user update omar --remove-policy edited
    propose_as_lena confirmation issuer confirm partners
    as ivan change get "$(< kept/pending-change)" --reveal

    holdfast issuer put agency --url https://pipelines.example.org --audience holdfast --jwks-file kept/logins/jwks.json \
        --bound-claim /kubernetes.io/namespace=shop --policy edited
    holdfast login --issuer agency --jwt-file kept/logins/pipelines.jwt --out kept/agency.token
    as agency whoami -o json | field principal > kept/readmitted
    holdfast entity put readmitted
    holdfast entity link readmitted "$(< kept/readmitted)"
    holdfast offboard "$(< kept/readmitted)" --revoke
    holdfast entity delete readmitted
}

ask_admin_requests() {
    local name
    for name in edit deletion removal confirmation; do
        passing='why_not consequences' same "$name-request" holdfast change get "$(< "kept/$name-request")" -o json
    done
    promise "a changed provider is still unconfirmed" as lena issuer confirm partners --propose --reason OPS-9
    once "an approver knows the value that they revealed" is 2 version_seen_by_ivan
}

# propose_as_lena NAME ARGUMENT…: keeps the request's id.
propose_as_lena() { as lena "${@:2}" --propose --reason OPS-8 -o json | field id > "kept/$1-request"; }
# ask_changes has applied the request by now. The read of version 1 comes first, unless it is archived: then the exit code is 9.
version_seen_by_ivan() { { holdfast audit seen ivan -o json || [ $? = 9 ]; } | field secrets/-1/version; }
