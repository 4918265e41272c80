#!/usr/bin/env bash
# Plays a break-glass incident with the manual's commands, on three nodes and a PostgreSQL server: request, two signed approvals, read,
# expiry, rotation in the database, report and review. Exits with 1 if a step does not have its effect.
#
# HOLDFAST_BIN: the directory with holdfast and holdfastd (default: target/debug).
# shellcheck source=cluster-tests/testkit/kit.sh
. "$(dirname "$0")/../testkit/kit.sh"
require initdb postgres psql ssh-keygen

# as USER COMMAND...: runs holdfast with that user's login and home directory.
as() { HOME=$home/$1 XDG_STATE_HOME=$home/$1/state holdfast "${@:2}" < /dev/null; }
# refused CODE COMMAND...: the command must fail with this exit code.
refused() {
    local code=0
    "${@:2}" || code=$?
    expect "the exit code of ${*:2}" "$code" "$1"
}
report() { as ben break-glass report "$id" -o json | field "$1"; }
has_state() { [ "$(as ben break-glass get "$id" -o json | field 'd["state"]')" = "$1" ]; }
exposures_are() {
    local found
    found=$(report '" ".join(sorted(e["path"] + "=" + e["state"] for e in d["exposures"]))')
    echo "$found"
    holdfast rotate status db/orders
    [ "$found" = "$1" ]
}

say "Start PostgreSQL and three nodes"
start_postgres
start_cluster 3
cd "$home"
export HOLDFAST_ENV=production
sql postgres owner-password "CREATE ROLE holdfast LOGIN CREATEROLE PASSWORD 'admin-password'; GRANT pg_signal_backend TO holdfast;
    CREATE ROLE orders LOGIN PASSWORD 'orders-password'; GRANT orders TO holdfast WITH ADMIN OPTION"

say "Prepare secrets, people and the profile"
echo '{"username": "holdfast", "password": "admin-password"}' | holdfast put admin/postgres - --json
echo '{"username": "orders", "password": "orders-password"}' | holdfast put db/orders - --json
printf vendor-key-1 | holdfast put db/vendor-key -
holdfast connection put orders-db --kind postgres --address "127.0.0.1:$database_port" --no-tls --admin admin/postgres
holdfast rotate schedule create db/orders --every monthly --connection orders-db --strategy immediate
holdfast policy put engineer --allow 'production:*:list'
holdfast role put on-call --policy engineer
echo 'correct horse battery staple' > password
for user in ana ben cleo; do
    mkdir -p "$user/.ssh"
    ssh-keygen -q -t ed25519 -N '' -C "$user" -f "$user/.ssh/id_ed25519"
    holdfast user create "$user" --role on-call --password-file password -q 2> /dev/null
    as "$user" login "$user" --password-file password -q
done
holdfast policy put db-emergency --allow 'production:db/*:read,list,create'
holdfast break-glass profile put production-db --requester ana --policy db-emergency --approver ben,cleo --max-ttl 1h \
    --require-signature --key ben=ben/.ssh/id_ed25519.pub --key cleo=cleo/.ssh/id_ed25519.pub
holdfast alert sink put security --log --kind break-glass,break-glass-review

say "Ana may not read the password, and requests access"
refused 4 as ana get db/orders --field password
refused 2 as ana break-glass request production-db --reason ' '
refused 3 as ana break-glass request no-such-profile --reason 'INC-4711'
as ana break-glass request production-db --reason 'INC-4711: <b>orders</b> are failing' --ttl 30s --wait > grant.txt &
waiting=$!
in_inbox() { as ben approvals --mine -o json | field 'd["items"][0]["id"]'; }
await "the request is in Ben's inbox" in_inbox
id=$(in_inbox)
as ben approvals

say "Ben and Cleo approve with their SSH keys"
refused 4 as ana break-glass approve "$id"
as ben break-glass approve "$id" --sign ben/.ssh/id_ed25519 --comment 'confirmed by phone'
refused 4 as ben break-glass approve "$id" --sign ben/.ssh/id_ed25519
has_state pending || fail "one person approved the request alone"
as cleo break-glass approve "$id"
wait "$waiting"

say "Ana uses the grant until it expires"
cat grant.txt
with_grant() (eval "$(grep 'export HOLDFAST_TOKEN_FILE' grant.txt)" && as ana "$@")
password=$(with_grant get production:db/orders --field password)
with_grant get db/vendor-key > /dev/null
printf on > maintenance
with_grant put db/maintenance @maintenance
expect "the login with the password that Ana read" "$(sql orders "$password" 'SELECT session_user')" orders
await "the grant has ended" has_state ended
refused 5 with_grant get db/orders --field password

say "The password changes in the database"
await "the clean-up is done" exposures_are 'db/orders=rotated db/vendor-key=needs-replacement'
if sql orders "$password" 'SELECT 1' 2> refusal.txt; then fail "the password that Ana read still works"; fi
grep 'password authentication failed' refusal.txt || fail "PostgreSQL failed for another reason: $(cat refusal.txt)"
new_password=$(holdfast get db/orders --field password)
expect "the login with the new password" "$(sql orders "$new_password" 'SELECT session_user')" orders

say "Cleo reads the report, finishes the clean-up and signs off"
as cleo break-glass report "$id"
as cleo break-glass report "$id" --out incident.html --signatures incident
grep -q '&lt;b&gt;orders&lt;/b&gt;' incident.html || fail "the reason is not in the HTML report as text"
if grep -qF -e "$password" -e "$new_password" -e vendor-key-1 incident.html; then fail "the report contains a value"; fi
expect "the changes" "$(report '" ".join(c["subject"] for c in d["changes"])')" db/maintenance
eval "$(report 'd["changes"][0]["undo_command"]')"
refused 6 holdfast get db/maintenance
printf vendor-key-2 | holdfast put db/vendor-key -
await "every version is replaced" exposures_are 'db/orders=rotated db/vendor-key=replaced'
refused 4 as ana break-glass review "$id" --comment 'all fine'
as cleo break-glass review "$id" --comment 'justified; the password was rotated'
has_state reviewed || fail "the review was not recorded"
notified() { cat node?.log | grep -c "break-glass $id $1"; }
for event in requested activated ended; do await "security is told: $event" notified "$event"; done

say "An auditor verifies the signatures without the cluster"
kill "${nodes[@]}"
verify() { ssh-keygen -Y verify -f incident/allowed_signers -I "$1" -n approval@holdfast -s "incident/approval-$2.txt.sig"; }
verify ben 1 < incident/approval-1.txt
verify cleo 2 < incident/approval-2.txt
if sed 's/^requester: ana/requester: eve/' incident/approval-1.txt | verify ben 1 &> /dev/null; then fail "a changed text verifies"; fi
say "The drill passed in $SECONDS s"
