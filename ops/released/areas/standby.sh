# shellcheck shell=bash disable=SC2154 # make.sh sets the port
# Node 4 is a standby.

store_standby() {
    holdfast cluster standby add 4 --zone west --client-address "127.0.0.1:$((port + 4))" --peer-address "127.0.0.1:$((port + 104))"
    echo "https://127.0.0.1:$((port + 4))" > kept/standby
}

ask_standby() {
    promise "the standby is in sync" eventually holdfast cluster standby status
    promise "the standby reads a secret" is later holdfast --addr "$(< kept/standby)" secret get app/later -e development -o raw
}
