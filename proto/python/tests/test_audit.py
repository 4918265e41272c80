import hashlib
import json
import subprocess
import sys
import threading
from datetime import datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

import holdfast
from holdfast._transport import user_agent
from holdfast.local import find_server
from servers import eventually


def is_verified(proof, keys):
    Path("proof").write_text(proof, encoding="utf-8")
    Path("keys").write_text(keys.text)
    command = [Path(find_server()).with_name("holdfast"), "audit", "verify", "--proof", "proof", "--keys", "keys"]
    return subprocess.run(command, capture_output=True).returncode == 0


def test_proofs_are_accepted_by_the_offline_verifier(connect):
    client = connect()
    record = client.put("key", "x").index
    old = client.audit.checkpoint()
    assert (old.first_seq, old.signers) == (1, [1]) and old.last_seq >= record
    new, keys = client.audit.checkpoint(), client.audit.keys()
    assert client.audit.latest_checkpoint().text == new.text != old.text
    assert keys.fingerprint == hashlib.sha256(keys.text.encode()).hexdigest()
    proof = client.audit.prove(record, checkpoint=old)
    assert proof.endswith(old.text) and is_verified(proof, keys)
    assert not is_verified(proof.replace(f"index {record - 1}\n", f"index {record - 2}\n"), keys)
    assert is_verified(client.audit.prove_consistency(old.text), keys)
    with pytest.raises(ValueError, match="empty"):
        client.audit.prove(record, checkpoint="")


def test_answers_state_their_coverage(connect):
    client = connect()
    first = client.put("key", "x").index
    client.put("key", "y")
    whole, cut = (client.audit.query("key", operation="secret.put", limit=limit) for limit in (2, 1))
    assert whole.coverage.complete and whole.coverage.since is None and whole.coverage.until >= whole[0].stamp
    assert not cut.coverage.complete and [(gap.kind, gap.seq) for gap in cut.coverage.gaps] == [("limit", first)]
    assert client.audit.readers("key") == []
    client.get("key", cached=False)
    readers = client.audit.readers("key")
    assert [(read.version, read.count) for read in readers] == [(2, 1)]
    seen = client.audit.seen(readers[0].principal)
    assert readers[0] in seen
    assert client.audit.users("key") == client.audit.used(readers[0].principal) == []
    assert all(answer.coverage.complete for answer in (readers, seen, client.audit.totals(), client.audit.summary()))


def test_a_summary_counts_the_records_of_a_period(connect):
    client, since = connect(), datetime.now()
    for _ in range(3):
        client.put("key", "x")
    assert client.audit.summary(since=since).counts["secret.put", "done"] == 3
    assert client.audit.summary(until=since - timedelta(days=1)).counts == {}
    assert client.audit.query("key")[0].program == user_agent(sys.argv[0]).split()[0]


@pytest.mark.parametrize(
    ("script", "product"),
    [
        ("/srv/billing.py", "billing.py "),
        ("/srv/shop/__main__.py", "shop "),
        ("état 1\n.py", "_tat_1_.py "),
        ("-c", ""),
        ("", ""),
    ],
)
def test_requests_name_the_calling_script(script, product):
    assert user_agent(script) == f"{product}holdfast-python"


@pytest.fixture
def receiver():
    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["content-length"]))
            is_accepted = self.headers["authorization"] == "Bearer right"
            if is_accepted:
                server.records += [json.loads(line) for line in body.splitlines()]
            self.send_response(204 if is_accepted else 401)
            self.end_headers()

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.records = []
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def test_a_stream_shows_its_lag_and_loses_nothing(connect, receiver):
    client, address = connect(), f"http://127.0.0.1:{receiver.server_port}/in"
    name, streams = client.environment, client.audit_streams
    streams.put(name, kind="http", address=address, credential="Bearer wrong")
    try:
        record = client.put("key", "x").index
        eventually(lambda: "401" in streams.list()[0].last_error)
        assert streams.list()[0].lag_records > 0 and streams.list()[0].delivered_seq < record
        streams.put(name, kind="http", address=address, credential=lambda: "Bearer right")
        eventually(lambda: record in [one["seq"] for one in receiver.records])
    finally:
        with holdfast.accept_risks("safeguard"):
            streams.delete(name)
    assert streams.list() == []


def test_retention_is_set_for_the_environment(connect):
    client = connect()
    assert client.audit.set_retention(timedelta(days=400)).environments[client.environment] == 400 * 86_400_000
    with holdfast.accept_risks("restriction"):
        client.audit.set_retention(None)
    assert client.environment not in client.audit.retention().environments


def test_a_saved_snapshot_is_restorable(connect):
    backups = connect().backups
    saved = backups.create()
    eventually(lambda: (one := backups.restorable()) and one.revision >= saved.revision)
    found = backups.restorable()
    assert found.problem is None
    assert abs(found.stamp - saved.created_at) < timedelta(hours=1)


def test_a_named_snapshot_is_not_pruned(connect):
    client = connect()
    backup = client.backups.create()
    client.backups.set_name("before-upgrade", backup)
    client.backups.create()
    assert client.backups.named()["before-upgrade"].file == backup.file
    assert backup.file not in [one.file for one in client.backups.prune(0.001, dry_run=True)]
    client.backups.remove_name("before-upgrade")
    assert backup.file in [one.file for one in client.backups.prune(0.001, dry_run=True)]


def test_an_application_records_events_only_about_what_it_may_read(connect, root, token):
    own = token("read", path="app/*")
    client = connect(token=own)
    records = [client.audit.record_event("app/key", "export", "success", principal="ana")]
    with pytest.raises(holdfast.AccessDeniedError):
        client.audit.record_event("other", "export", "success")
    # These refusals share a code, so the nearest valid action shows what each is about.
    for invalid, valid in ("", "x"), ("x" * 1025, "x" * 1024), (own, "x" * len(own)):
        with pytest.raises(holdfast.SecretsManagementError) as refused:
            client.audit.record_event("app/key", invalid, "success")
        assert (refused.value.status, refused.value.code) == (400, "invalid")
        records.append(client.audit.record_event("app/key", valid, "success"))
    done = root.audit.query(operation="application.event", outcome="done")
    assert sorted((one.seq, one.actor) for one in done) == [(record, "app") for record in records]
