# shellcheck shell=bash
# A pipeline, and a run that has ended.

store_pipelines() {
    holdfast env create deployed
    printf 'for one run' | holdfast secret put app/key - -e deployed
    holdfast pipeline put shop -e deployed --issuer other --url https://ci.example.org --jwks-file kept/logins/jwks.json \
        --bound-claim sub=system:serviceaccount:shop:web --prefix app/ --may-write app/ --hold 30m
    run_job
}

ask_pipelines() {
    same pipelines holdfast pipeline list -o json
    same pipeline-runs holdfast pipeline history list shop -o json
    promise "an identity token opens only one run" refused run_job
}

run_job() { holdfast pipeline run shop --jwt-file kept/logins/ci.jwt -- printenv KEY; }
