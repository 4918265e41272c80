# shellcheck shell=bash
# A refused change that would succeed by now.

store_final_answers() {
    is 404 put_with_key refused
    holdfast env create retried
}

ask_final_answers() {
    promise "a refusal is final for its request id" is 404 put_with_key refused
    once "the same change with a new request id is applied" is 200 put_with_key new
}

# put_with_key IDEMPOTENCY_KEY: prints the HTTP status.
put_with_key() {
    rest environments/retried/secrets/key --request PUT --header "Idempotency-Key: $1" --header 'Content-Type: application/json' \
        --data '{"value": "late"}' --output /dev/null --write-out '%{http_code}' || true
}
