# shellcheck shell=bash
# A finished access review that removed a machine, and an open one with one decision. The first one decides on everyone from earlier areas.

store_reviews() {
    local user
    holdfast policy put access-reviewer --allow '*:*:identities,tokens,audit'
    for user in rita ravi; do
        holdfast user create "$user" --policy access-reviewer --ttl 30d --password-file pw
        holdfast login "$user" --password-file pw --out "kept/$user.token"
    done
    holdfast machine create unused --role developers
    as rita policy review --start
    as rita policy review --remove machine/unused --reason 'the service was retired'
    as ravi policy review --keep rita
    as rita policy review --keep "$(pending_names)" --reason 'checked with the team leads'
    eventually as rita policy review --finish
    as ravi policy review --start
    as ravi policy review --keep rita --reason 'still in the security team'
}

ask_reviews() {
    passing='pending kept' same reviews holdfast policy review --list -o json
    same finished-review holdfast policy review --show 1 -o json
    passing=last_used same open-review rows entries 'rita|ravi' holdfast policy review --show 2 -o json
    promise "a review with pending entries cannot be finished" refused as rita policy review --finish
    once "an open review takes a decision" as rita policy review --keep ana
}

pending_names() {
    holdfast policy review --show --pending -o json |
        python3 -S -c 'import json, sys; print(",".join(entry["name"] for entry in json.load(sys.stdin)["entries"]))'
}
