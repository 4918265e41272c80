#!/usr/bin/env bash
# Runs the GitHub Action under act and the GitLab template under gitlab-ci-local, against three nodes and a local issuer: success, failure
# with hold, cancellation, and a failed verification with rollback. The jobs print planted values in many encodings. Exits with 1 if a run
# is not recorded as expected, or if a log contains a value.
#
# HOLDFAST_BIN: the directory with holdfast and holdfastd (default: target/debug).
# HOLDFAST_PIPELINES_LOGS: a directory that gets a copy of each job's log (default: none).
#
# It installs act, actionlint and gitlab-ci-local in target/tools/pipelines. It needs no Docker.
copies=${HOLDFAST_PIPELINES_LOGS:+$(realpath -m "$HOLDFAST_PIPELINES_LOGS")}
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$0")/../testkit/kit.sh"
require openssl git rsync setsid micromamba
tools=$(tool pipelines)
PATH=$bin:$tools/bin:$tools/node_modules/.bin:$PATH
parts=$PWD/cluster-tests/drills/pipelines repository=$home/repository logs=$home/logs
# Long enough for a dozen commands on a busy machine.
hold_seconds=30
# Parameters for the issuer, which replace claims of the next job.
claims=
# The number of the current job, which its identity token carries.
number=0

planted() { python3 -B "$parts/planted.py" "$1" "$home/planted" "${@:2}"; }
fail_with_log() { cat "$log" >&2; fail "$1"; }
logged() { grep -qF -- "$1" "$log" || fail_with_log "the log lacks '$1'"; }

# Runs a program like a runner does: without this script's root token, and with the issuer as a proxy that records and refuses everything.
exec_as_runner() {
    exec env -i PATH="$PATH" HOME="$home/runner-$number" LANG=C.UTF-8 PLANTED="$home/planted" WAITING="$home/waiting" \
        {http_proxy,https_proxy,HTTP_PROXY,HTTPS_PROXY}="$issuer_url" {no_proxy,NO_PROXY}=127.0.0.1 ACT_DISABLE_VERSION_CHECK=1 "$@"
}
exec_github() {
    exec_as_runner act push --job "$1" --platform ubuntu-latest=-self-hosted --container-daemon-socket - \
        --no-cache-server --action-offline-mode --var "ADDRESS=$address" --var "CA_FILE=$home/kit/ca.pem" \
        --var "CA_CERTIFICATE=$(cat "$home/kit/ca.pem")" --env "ACTIONS_ID_TOKEN_REQUEST_TOKEN=$(cat "$home/issuer/bearer")" \
        --env "ACTIONS_ID_TOKEN_REQUEST_URL=$issuer_url/github/token?check_run_id=$number&$claims"
}
exec_gitlab() {
    local token
    # gitlab-ci-local does not fill id_tokens, so this takes the name and the audience from the template.
    token=$(ask_issuer "gitlab/token?job_id=$number&audience=$gitlab_audience&$claims" | field 'd["value"]')
    exec_as_runner gitlab-ci-local "$1" --no-color --variable "$gitlab_variable=$token" --variable "HOLDFAST_ADDR=$address" \
        --variable "HOLDFAST_CA_FILE=$home/kit/ca.pem"
}

# start JOB: starts a job of the current system in the background.
start() {
    say "$system: $1${claims:+ with $claims}"
    number=$((number + 1))
    log=$logs/$number-$system-$1.log
    mkdir "$home/runner-$number"
    rm -f "$home/waiting"
    echo -n "release-$number" > release.txt
    "exec_$system" "$1" < /dev/null > "$log" 2>&1 &
    runner=$!
}
# finish [passes|fails]: waits for that job.
finish() {
    local result=passes
    wait "$runner" || result=fails
    if [ -n "$copies" ]; then mkdir -p "$copies" && cp "$log" "$copies"; fi
    [ "$result" = "${1:-$result}" ] || fail_with_log "the job $result, which it should not"
}
job() { start "$1"; finish "$2"; }

runs_of_job() { holdfast pipeline history list -o json | field "' '.join(str(r['id']) for r in d['runs'] if r['ci_job'] == '$number')"; }
shown() { holdfast pipeline history get "$run" -o json | field "$1"; }
# done_to OPERATION: the subjects of the run's successful operations of this kind.
done_to() { shown "' '.join(sorted({r['subject'] for r in d['records'] if r['operation'] == '$1' and r['outcome'] == 'done'}))"; }
# recorded STATE OUTCOME [DEPLOYMENT]: the job has opened exactly one run, which is in this state. Sets `run`.
recorded() {
    run=$(runs_of_job)
    [[ $run =~ ^[0-9]+$ ]] || fail_with_log "expected one run of the job, got '$run'"
    expect "run $run" "$(shown '" ".join([d["state"], str(d["outcome"])] + [e["result"] for e in d["deployments"]])')" "$*"
    expect "the job of run $run" "$(shown 'd["pipeline"], d["repository"], d["commit"][:6], d["actor"]')" "$system example/shop c0ffee ana"
    echo "run $run: $*"
}
is_revoked() { [ "$(shown 'd["state"], bool(d["revoked_at"])')" = 'ended True' ]; }
printed_all() { logged 'printed PLAIN SPECIAL PEM DOCUMENT LONG'; }
# exit_code_with TOKEN_FILE COMMAND...
exit_code_with() {
    local code=0
    holdfast --token-file "$1" "${@:2}" < /dev/null > /dev/null || code=$?
    echo "$code"
}

check_success() {
    job success passes
    recorded ended succeeded verified
    printed_all
    expect "the reads" "$(done_to secret.read)" 'app/document app/long app/pem app/plain app/release app/special'
    expect "the writes" "$(done_to secret.transact)" app/release
    expect "the deployed value" "$(holdfast get app/release)" "release-$number"
    expect "the tokens left on the runner" "$(find "$home/runner-$number" -name '*.token')" ''
}

check_failure_with_hold() {
    local token
    job failure fails
    recorded held failed
    printed_all
    token=$(find "$home/runner-$number" -name '*.token')
    logged "HOLDFAST_TOKEN_FILE=$token"
    grep . "$token" >> "$home/held-tokens"
    expect "a read during the hold" "$(exit_code_with "$token" get app/plain)" 0
    expect "a write during the hold" "$(exit_code_with "$token" put app/release @release.txt)" 4
    await "the hold has ended" is_revoked
    expect "a read after the hold" "$(exit_code_with "$token" get app/plain)" 5
    recorded ended failed
}

# check_cancellation JOB
check_cancellation() {
    local group
    start "$1"
    await "the job is in its long step" grep . "$home/waiting"
    group=$(cat "$home/waiting")
    [ "$group" != "$(python3 -c 'import os; print(os.getpgrp())')" ] || fail "the step is in the process group of this script"
    recorded running None
    if [ "$system" = github ]; then kill -INT "$runner"; else kill -TERM -- "-$group"; fi
    finish
    # act stops only the step's shell.
    kill -- "-$group" 2> /dev/null || true
    recorded ended cancelled
    printed_all
}

# check_rollback STATE
check_rollback() {
    local before
    before=$(holdfast get app/release)
    job rollback fails
    recorded "$1" failed rolled-back
    printed_all
    logged 'printed CANDIDATE'
    expect "the writes" "$(done_to secret.transact)" "app/new-$system app/release"
    expect "the value after the rollback" "$(holdfast get app/release)" "$before"
    expect "a read of the secret that the deployment created" "$(exit_code_with "$home/kit/root-token" get "app/new-$system")" 6
}

# check_refusal CLAIM=VALUE
check_refusal() {
    claims=$1 job success fails
    logged "the claim ${1%%=*} "
    logged "$1"
    expect "the runs of a refused job" "$(runs_of_job)" ''
}

say "Check the workflow with actionlint"
mkdir -p "$repository/.github/workflows" "$logs" "$home/planted"
cp -R ops/ci "$parts"/{leak,wait-for-cancellation}.sh "$repository"
cp "$parts/github-workflow.yml" "$repository/.github/workflows/drill.yml"
cp "$parts/gitlab-ci.yml" "$repository/.gitlab-ci.yml"
read -r gitlab_variable _ gitlab_audience < <(grep -A2 '^  id_tokens:' ops/ci/gitlab/holdfast.yml | tail -2 | tr -d : | xargs)
(
    cd "$repository"
    export GIT_CONFIG_GLOBAL=/dev/null
    git init --quiet --initial-branch main
    git config user.name Ana
    git config user.email ana@example.org
    git remote add origin https://git.example.org/example/shop.git
    git add .
    git commit --quiet --message 'Add the workflows'
    actionlint
)

say "Start three nodes and the issuer, and plant the values"
# shellcheck source=pipelines/setup.sh
. cluster-tests/drills/pipelines/setup.sh
cd "$repository"
planted generate
for name in PLAIN SPECIAL PEM DOCUMENT LONG; do holdfast put "app/${name,,}" "@$home/planted/$name" -q; done
printf release-0 | holdfast put app/release - -q
access=(--prefix app/ --may-write app/ --ttl 5m --hold "${hold_seconds}s")
holdfast pipeline put github --issuer github --url "$issuer_url/github" --repository-id 4711 --bound-claim 'ref=refs/heads/*' \
    --audience holdfast --audience second-audience "${access[@]}"
holdfast pipeline put gitlab --issuer gitlab --url "$issuer_url/gitlab" --repository-id 815 --bound-claim ref_protected=true "${access[@]}"

say "Prove that the checks would notice a leak and a request to another host"
for system in github gitlab; do
    job unmasked passes
    printed_all
    planted prove "$log"
    if planted search "$log" 2> /dev/null; then fail "the search passes a log that is not masked"; fi
    mv "$log" "$home"
done
[ ! -e "$home/issuer/proxied" ] || fail "a runner tried to reach $(sort -u "$home/issuer/proxied")"
(exec_as_runner python3 -c 'import urllib.request as web; web.urlopen("https://host.invalid")') 2> /dev/null || true
expect "the request that the proxy refused" "$(cat "$home/issuer/proxied")" host.invalid:443
: > "$home/issuer/proxied"

system=github
check_success
logged "the output is run $run."
check_failure_with_hold
check_cancellation cancellation
check_rollback ended
logged "the output is run $run."
check_refusal repository_id=4712
check_refusal event_name=pull_request
job selection passes
recorded ended succeeded
logged "release=$(holdfast get app/release) plain=*** long=."
expect "the reads" "$(done_to secret.read)" 'app/plain app/release'
start bad-input
finish
logged 'no-such-program is not installed on this runner'
logged 'the input export must be true or false'
logged 'the input only has no effect with export: false'
logged 'give the input ca-certificate or ca-file, not both'
logged 'aud=another-service'
logged 'cannot open a run of pipeline --help; touch'
[ ! -e "$home/waiting" ] || fail "an input has reached a shell"
expect "the runs of a job with bad input" "$(runs_of_job)" ''

system=gitlab
check_success
check_failure_with_hold
check_cancellation cancellation
check_cancellation cancellation-of-one-step
check_rollback held
check_refusal project_id=816
check_refusal pipeline_source=merge_request_event

say "Search the logs of all jobs and nodes"
planted search "$logs"/*.log "$home"/node?.log
if grep -lFf <(cat "$home/issuer/signatures" "$home/held-tokens") "$logs"/*.log "$home"/node?.log; then fail "these logs contain a token"; fi
expect "the hosts that the runners tried to reach" "$(sort -u "$home/issuer/proxied")" ''
echo "no planted value and no token in the logs of $((number - 2)) jobs, which have $(cat "$logs"/*.log | grep -c '=== ') printed forms"
say "The drill passed in $SECONDS s"
