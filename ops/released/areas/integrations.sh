# shellcheck shell=bash
# A connection that issues keys, and a Teams sink. Nothing listens at their address.

store_integrations() {
    holdfast env create vendors
    holdfast secret put hook --generate 32 -e vendors
    holdfast connection put mail --kind key-webhook --address http://127.0.0.1:1 --no-tls --admin hook --force -e vendors
    printf https://127.0.0.1:1/workflow | holdfast alert sink put teams --teams --secret-stdin
}

ask_integrations() { same issuing-connections holdfast connection list -e vendors -o json; }
