# shellcheck shell=bash
# What follows a group's members: a break-glass profile that names the group, and a child token with the group's policy.

store_memberships() {
    holdfast policy put token-creator --allow 'vault:token/create:tokens'
    holdfast user create tess --policy token-creator --ttl 30d --password-file pw
    holdfast entity put tess
    holdfast entity link tess tess
    holdfast group put on-call --policy reader --member tess --member leo
    holdfast login tess --password-file pw --out kept/tess.token
    as tess token create tess --policy reader --out kept/inherited.token
    holdfast break-glass profile put on-call --requester group:on-call --policy emergency --approver finn,gita
}

ask_memberships() {
    same group-profile rows profiles on-call holdfast break-glass profile list -o json
    once "a group's member can request break-glass access" as tess break-glass request on-call --reason 'orders are failing'
    once "a child token loses a policy with its login" loses_inherited_policy
}

loses_inherited_policy() {
    as inherited secret get app/config -e production && holdfast group update on-call --remove-member tess &&
        refused as inherited secret get app/config -e production
}
