# What others have to approve, rules for values, and alerts.

store_approvals() {
    # Who asks and who approves are two people: neither has made the other, nor the other's token.
    holdfast policy put mover --allow 'staging:*:promote,read' --allow 'production:*:promote,approve,read'
    for user in carla dana; do
        holdfast user create "$user" --policy mover --password-file pw
        holdfast login "$user" --password-file pw --out "kept/$user.token"
    done
    holdfast env set production --approvals 2
    printf carried | holdfast secret put carried/over - -e staging
    holdfast --token-file kept/dana.token promote plan -e staging --from staging --to production carried/over -o json > kept/plan
    holdfast --token-file kept/carla.token promote approve "$(field id < kept/plan)"
    holdfast env set changing --emergency-approvals 1
    holdfast rotate now web/login -e changing --emergency --reason 'somebody may know it'

    holdfast rule put strong --type password --in qa --min-length 16 --classes lower,upper,digit
    holdfast rule put own-values --in qa --reuse alert
    holdfast alert sink put log --log --min-severity note
    printf 'signs the calls' | holdfast alert sink put chat --webhook https://127.0.0.1:1/alerts --secret-stdin
    holdfast alert sink put mail --smtp 127.0.0.1:1 --from holdfast@example.org --to ops@example.org
    holdfast alert test --severity note --text 'nothing is wrong' -o json > kept/alert
    holdfast alert ack "$(field id < kept/alert)"
}

ask_approvals() {
    passing=secrets same environments holdfast env list -o json
    same plan holdfast promote show "$(field id < kept/plan)" -o json
    same rules holdfast rule list -o json
    passing='delivered failures last_error oldest resumes waiting' same sinks holdfast alert sink list -o json
    same alert holdfast alert show "$(field id < kept/alert)" -o json
    promise "an emergency waits for approval" waits_for_approval
}

waits_for_approval() { holdfast rotate status -e changing -o json | grep 'somebody may know it'; }
