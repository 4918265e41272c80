# shellcheck shell=bash
# Detection rules, a silence, a canary, and a measure that was lifted.

store_protection() {
    printf decoy | holdfast secret put decoy/key - -e staging
    holdfast detect canary add decoy/key -e staging
    holdfast detect rule update canary --action rate-limit --reads-per-minute 100000 --escalate-after never
    holdfast secret get decoy/key -e staging -o raw
    holdfast protect lift --principal root --reason 'it was a test'
    holdfast detect rule update distinct-secrets --on --threshold 100000 --action alert
    holdfast detect silence create volume --principal 'machine/*' --duration 366d --reason 'they are busy'
}

ask_protection() {
    same detection-rules holdfast detect rule list -o json
    same canaries holdfast detect canary list -o json
    same measures holdfast protect list --all -o json
}
