# Connections, schedules, rotations and leases. Nothing listens where the connections lead: on port 1 of this machine.

store_rotation() {
    holdfast env create changing --description 'its secrets change by themselves'
    export HOLDFAST_ENV=changing
    printf '{"username": "holdfast", "password": "not asked for"}' | holdfast secret put db/admin - --json
    holdfast connection put orders --kind postgres --address 127.0.0.1:1 --database orders --admin db/admin --force
    holdfast connection put crm --kind webhook --address https://127.0.0.1:1/rotate --force
    for name in api/key web/login db/orders db/slow ci/once; do printf 'the first value' | holdfast secret put "$name" - --type password; done

    # In its grace: readers have the new value, and the old one goes on.
    holdfast rotate schedule create web/login --every 3650d --generate password --grace-min 300d --grace-max 365d
    holdfast rotate now web/login
    until [ "$(holdfast secret history web/login -o json | field secret/newest_version)" = 2 ]; do sleep 0.2; done
    # Its database is away.
    holdfast rotate schedule create db/orders --every 3650d --connection orders --user app --strategy graceful
    holdfast rotate now db/orders
    holdfast rotate schedule create db/slow --every monthly --strategy two-users --connection orders --user slow
    holdfast rotate schedule create api/ --cron '0 3 1 1 *' --time-zone Europe/Berlin --window 'sat,sun 22:00-04:00' --generate token --value-prefix sk_live_
    holdfast rotate schedule create ci/once --after-read 300d --strategy immediate --generate password
    holdfast rotate schedule create --type tls --before-expiry 30d --generate tls --ca web/ca --name www.example.com

    holdfast creds role put readers --connection orders --privileges-of readers --ttl 30d --max-ttl 32d
    # The lease is on the journal before its user is asked for. As nobody can say that he is gone, it stays.
    refused holdfast creds create readers
    unset HOLDFAST_ENV
    vault POST database/config/billing '{"plugin_name": "postgresql-database-plugin", "verify_connection": false,
        "connection_url": "postgresql://{{username}}:{{password}}@127.0.0.1:1/billing", "username": "holdfast", "password": "not asked for"}'
    vault POST database/roles/billing '{"db_name": "billing", "default_ttl": "1h", "creation_statements": "GRANT readers TO \"{{name}}\""}'
}

ask_rotation() {
    same connections holdfast connection list -e changing -o json
    same schedules holdfast rotate schedule list -e changing -o json
    # The database is asked again and again.
    passing='failures is_late last_failure next_try waits_for' same rotations holdfast rotate status -e changing -o json
    same creds-roles holdfast creds role list -e changing -o json
    passing='state failures last_failure next_try' same leases holdfast lease list -e changing -o json
    same vault-database vault GET database/config/billing
    same vault-database-role vault GET database/roles/billing
    same changed holdfast secret history web/login -e changing -o json
    promise "the value before a rotation" is 'the first value' holdfast secret get web/login --version 1 -e changing -o raw
}
