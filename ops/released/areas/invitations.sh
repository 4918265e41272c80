# shellcheck shell=bash
# An invitation that nobody has accepted yet, and a longer lockout period.

store_invitations() {
    holdfast policy put invited --allow 'development:invited/*:read'
    # Releases without this option require no second factor.
    local options=()
    [[ $(holdfast user invite --help) != *--no-totp* ]] || options=(--no-totp)
    holdfast user invite invited --policy invited "${options[@]}" --link-ttl 7d -o json | field token > kept/invitation
    holdfast user lockout --period 45m
}

ask_invitations() {
    same lockout holdfast user lockout -o json
    once "an invitation is accepted, and its password logs in" accepts_invitation
}

accepts_invitation() {
    printf 'chosen after the upgrade' > invited.password
    holdfast user accept @kept/invitation --password-file invited.password &&
        holdfast login invited --password-file invited.password --out invited.token
}
