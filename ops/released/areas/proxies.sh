# shellcheck shell=bash
# A credential proxy, a pipeline that has it, and a token that can only use it. Nothing calls its server.

store_proxies() {
    holdfast env create proxied
    printf 'dummy-key-0123456789' | holdfast secret put ai/key - -e proxied
    holdfast proxy put vendor -e proxied --secret ai/key --url https://127.0.0.1:1 --header x-api-key --allow 'GET,POST /v1/*' \
        --variable VENDOR_KEY --url-variable VENDOR_URL=/v1 --rate-limit 60/1m
    holdfast pipeline put proxied -e proxied --issuer other --url https://ci.example.org --jwks-file kept/logins/jwks.json \
        --bound-claim sub=proxied --proxy vendor
    holdfast token create --use-only --proxy vendor --out kept/use-only.token
}

ask_proxies() {
    same proxy holdfast proxy get vendor -e proxied -o json
    same proxy-pipeline holdfast pipeline get proxied -o json
    passing=index same use-only-proxies holdfast --token-file kept/use-only.token proxy list -e proxied -o json
    promise "a use-only token cannot read the key" refused holdfast --token-file kept/use-only.token secret get ai/key -e proxied
}
