# What every release has: secrets with their versions, users, policies, the journal, snapshots.

store_basics() {
    holdfast env create qa --description 'a fourth one'
    for environment in development staging production qa; do
        for version in 1 2 3; do printf 'value %s of %s' "$version" "$environment" | holdfast secret put app/db/password - -e "$environment"; done
    done
    printf '\x00\x01\xff binary' | holdfast secret put app/binary - -e development
    printf '{"host": "db.example", "port": 5432, "password": "päss", "tls": true}' \
        | holdfast secret put app/config - --json -e production --description settings --owner ops --tag db,eu --custom ticket=OPS-1
    printf 5433 | holdfast secret put app/config port=- --patch -e production
    python3 -c 'import json; print(json.dumps({str(number): f"bulk {number}" for number in range(1, 41)}))' \
        | holdfast import - --format json --prefix bulk/ -e staging
    printf short | holdfast secret put app/ttl - --ttl 3650d --type api-key -e staging
    holdfast secret put app/drawn --generate 40,hex -e qa
    holdfast secret delete app/db/password -e qa
    holdfast secret delete bulk/1 -e staging
    holdfast secret undelete bulk/1 -e staging
    holdfast secret destroy bulk/2 -e staging
    holdfast secret copy bulk/3 copied/3 -e staging
    holdfast secret move bulk/4 moved/4 -e staging
    holdfast secret rollback app/db/password 1 -e development
    holdfast policy put reader --allow 'production:app/*:read,list'
    holdfast policy put night --deny 'production:*:read' --when hours=mon-sun/20:00-20:01
    holdfast role put developers --policy reader --description 'reads the application'
    printf 'correct horse battery staple' > pw
    holdfast user create ana --role developers --ttl 8h --password-file pw
    holdfast token create ci/build --role developers --ttl 87600h --orphan --out reader.token
    holdfast key rotate production
    holdfast snapshot save
    printf later | holdfast secret put app/later - -e development
    holdfast snapshot save --incremental
}

ask_basics() {
    for environment in development staging production qa; do
        same "export-$environment" holdfast export -e "$environment" --format json
    done
    same history holdfast secret history app/db/password -e development -o json
    # `changes` comes from audit records, which make.sh archives afterwards.
    passing=changes same destroyed holdfast secret history bulk/2 -e staging -o json
    same secrets holdfast ls -r --deleted -e staging -o json
    same policies holdfast policy list -o json
    same roles holdfast role list -o json
    same records holdfast audit query --limit 10000 -o json
    promise "a token" holdfast --token-file reader.token secret get app/config -e production
    promise "the snapshots" holdfast snapshot verify "$PWD/set"
    promise "a password" lets_in ana --password-file pw
    promise "a user" holdfast user get ana
    promise "the keys" holdfast key status
    promise "health" holdfast cluster health
    promise "who had read what" counted
}

# lets_in …: whoever logs in so reads what he may.
lets_in() {
    local token
    token=$(holdfast login "$@" -o raw) && HOLDFAST_TOKEN=$token holdfast secret get app/config -e production
}

# The journal of then is indexed when it is first opened: what the index counts has to be what the records say. Records that have left the nodes
# are not counted. A secret that was forwarded to a store or connection counts as read.
counted() {
    holdfast audit seen root -o json > seen
    local since operation
    since=$(sed -n 's/.*"counted_from": "\(.*\)".*/\1/p' seen)
    for operation in read forward; do
        holdfast audit query --operation "secret.$operation" --outcome done --actor root --limit 10000 ${since:+--since "$since"} -o json > "$operation.json"
    done
    python3 -c 'import json
counted = sum(secret["count"] for secret in json.load(open("seen"))["secrets"])
read = sum(len(json.load(open(name))["records"]) for name in ("read.json", "forward.json"))
exit(0 if counted == read >= 49 else f"{counted} reads were counted, and there are {read} records")'
}
