#!/usr/bin/env python3
"""Makes the dashboards for Grafana (10 and newer) from the panels below: a file each in dashboards/.

dashboards.py            writes them
dashboards.py --check    exits 1 where a file is not what this program makes
dashboards.py --queries  prints every query, with $job and $__rate_interval filled in, a line each
"""

import json
import pathlib
import sys

FOLDER = pathlib.Path(__file__).parent / "dashboards"
SOURCE = {"type": "prometheus", "uid": "${datasource}"}
SHOWN = 'job="$job"'
RED, YELLOW, GREEN = "red", "yellow", "green"
LEGEND = {"showLegend": True, "displayMode": "list", "placement": "bottom", "calcs": []}


def of(metric, **labels):
    """A metric of the chosen cluster; a label that begins with ~ is a pattern, and with ! what it is not."""
    signs = {"~": "=~", "!": "!="}
    wanted = [f'{name}{signs.get(text[0], "=")}"{text.lstrip("~!")}"' for name, text in labels.items()]
    return f"{metric}{{{','.join([SHOWN, *wanted])}}}"


def rate(metric, **labels):
    return f"rate({of(metric, **labels)}[$__rate_interval])"


def indicator(name):
    return of("holdfast_indicator_value", indicator=name)


def quantile(share, by=""):
    return f"histogram_quantile({share}, sum by (le{by}) ({rate('holdfast_operation_seconds_bucket')}))"


def lines(title, about, *queries, unit="short", width=8):
    """Curves over time; a query is an expression and its legend."""
    return {"type": "timeseries", "title": title, "description": about, "width": width, "height": 8, "unit": unit, "queries": queries}


def number(title, about, query, unit="short", steps=((GREEN, None),), width=4):
    """The newest number, coloured from each step on."""
    return {"type": "stat", "title": title, "description": about, "width": width, "height": 4, "unit": unit,
            "queries": [(query, "")], "steps": steps}


def states(title, about, query, legend, words, width=24):
    """How something was over time: a word and a colour for each value."""
    return {"type": "state-timeline", "title": title, "description": about, "width": width, "height": 12, "unit": "short",
            "queries": [(query, legend)], "words": words}


BAD_FROM_1 = ((GREEN, None), (RED, 1))
GOOD_FROM_1 = ((RED, None), (GREEN, 1))
HEALTH = ((0, "pass", GREEN), (1, "warn", YELLOW), (2, "fail", RED))

OVERVIEW = [
    number("Nodes that answer", "Each node that is ready for requests.", f"sum({of('holdfast_ready')})", steps=GOOD_FROM_1),
    number("Leader", "1 where exactly one node leads.", f"sum({of('holdfast_leader')})", steps=((RED, None), (GREEN, 1), (RED, 2))),
    number("Requests", "Requests per second, on all nodes.", f"sum({rate('holdfast_operations_total')})", "reqps"),
    number("99 of 100 within", "From a request to its committed outcome.", quantile(0.99), "s", ((GREEN, None), (YELLOW, 0.1), (RED, 0.25))),
    number("Open alerts", "Unacknowledged warnings and critical alerts.",
           f"sum(max by (kind, severity) ({of('holdfast_open_alerts', severity='!note')}))", steps=BAD_FROM_1),
    number("Newest snapshot", "Its age.", f"min({indicator('backup')})", "s"),
    lines("Requests", "Requests per second for the ten most frequent operations.",
          (f"topk(10, sum by (operation) ({rate('holdfast_operations_total')}))", "{{operation}}"), unit="reqps"),
    lines("Request latency", "From its command to its committed outcome.",
          (quantile(0.5), "half"), (quantile(0.99), "99 of 100"), unit="s"),
    lines("Refused and lost", "Refused: the answer was no. Lost: no outcome, because there was no leader or none in time.",
          (f"sum({rate('holdfast_operations_total', refused='yes')})", "refused"),
          (f"sum({rate('holdfast_operations_lost_total')})", "lost"), unit="reqps"),
    lines("Memory", "All secrets' names and versions are in memory.", (of("process_resident_memory_bytes"), "{{instance}}"), unit="bytes"),
    lines("Free disk", "A node cannot work with a full disk.", (indicator("storage"), "{{instance}}"), unit="bytes"),
    lines("Open files", "Files and connections.", (of("process_open_fds"), "{{instance}}")),
    states("Health", "The worst of all nodes for each indicator; the manual says what to do (operate/emergency.md).",
           f"max by (indicator) ({of('holdfast_indicator_status')})", "{{indicator}}", HEALTH),
]

RAFT_AND_DISK = [
    number("Term", "Each election starts a new term.", f"max({of('holdfast_term')})"),
    number("Elections in an hour", "Each costs callers up to a second.", f"max(changes({of('holdfast_term')}[1h]))",
           steps=((GREEN, None), (YELLOW, 2), (RED, 5))),
    number("Largest replication lag", "Committed entries that a node has not applied yet.",
           f"max({of('holdfast_log_committed_index')}) - min({of('holdfast_log_applied_index')})",
           steps=((GREEN, None), (YELLOW, 1000), (RED, 10000))),
    number("Slowest write", "Of any node's log, lately.", f"max({of('holdfast_log_slowest_write_seconds')})", "s",
           ((GREEN, None), (YELLOW, 0.1), (RED, 1))),
    number("Damaged parts", "Of all disks, being repaired or not.", f"sum({indicator('damage')})", steps=BAD_FROM_1),
    number("Least free disk", "Of all nodes.", f"min({indicator('storage')})", "bytes", ((RED, None), (YELLOW, 2**28), (GREEN, 2**31))),
    states("Leader", "A node that leads, by the colour.", of("holdfast_leader"), "{{instance}}",
           ((0, "follows", "text"), (1, "leads", GREEN)), width=24),
    lines("Entries committed", "Per second. One entry carries the requests that came together.",
          (f"max(deriv({of('holdfast_log_committed_index')}[$__rate_interval]))", "entries"), unit="ops"),
    lines("Requests in an entry", "On average.",
          (f"sum({rate('holdfast_batch_decisions_sum')}) / sum({rate('holdfast_batch_decisions_count')})", "requests")),
    lines("Slowest write of the log", "Since the previous scrape.", (of("holdfast_log_slowest_write_seconds"), "{{instance}}"), unit="s"),
    lines("Log syncs", "Per second.", (rate("holdfast_log_syncs_total"), "{{instance}}"), unit="ops"),
    lines("Written to the log", "Bytes per second.", (rate("holdfast_log_written_bytes_total"), "{{instance}}"), unit="Bps"),
    lines("Size of the log", "It is cut after each snapshot.", (of("holdfast_log_size_bytes"), "{{instance}}"), unit="bytes"),
    lines("Integrity check reads", "Bytes per second that the scrub reads.", (rate("holdfast_scrub_bytes_total"), "{{instance}}"), unit="Bps"),
    lines("Damage found", "Per hour, by part.", (f"sum by (part) (increase({of('holdfast_damage_found_total')}[1h]))", "{{part}}")),
    lines("Repairs", "Per hour, by part.", (f"sum by (part) (increase({of('holdfast_repairs_total')}[1h]))", "{{part}}")),
]

SECRETS_AND_CALLERS = [
    number("Secrets", "In all environments.", f"max({of('holdfast_secrets')})"),
    number("Tokens", "Stored tokens, including expired ones.", f"max({of('holdfast_tokens')})"),
    number("Reads", "Per second.", f"sum({rate('holdfast_operations_total', operation='secret.read')})", "reqps"),
    number("Writes", "Per second.", f"sum({rate('holdfast_operations_total', operation='secret.put')})", "reqps"),
    number("Rate limited", "Requests per hour that a rate limit refused.",
           f"sum(increase({of('holdfast_throttled_total')}[1h]))", steps=BAD_FROM_1),
    number("Connections refused", "Per hour, at the connection limit.", f"sum(increase({of('holdfast_connections_refused_total')}[1h]))",
           steps=BAD_FROM_1),
    lines("Operations on secrets", "Per second.",
          (f"sum by (operation) ({rate('holdfast_operations_total', operation='~secret.*')})", "{{operation}}"),
          unit="reqps", width=12),
    lines("Slowest operations", "99 of 100 end within this time.", (f"topk(10, {quantile(0.99, ', operation')})", "{{operation}}"),
          unit="s", width=12),
    lines("Requests by node", "Per second.", (f"sum by (instance) ({rate('holdfast_operations_total')})", "{{instance}}"), unit="reqps"),
    lines("Answers over plain HTTP", "Per second, by status code.", (f"sum by (code) ({rate('holdfast_http_requests_total')})", "{{code}}"),
          unit="reqps"),
    lines("Refused by rate and connection limits", "Per second.", (f"sum({rate('holdfast_throttled_total')})", "asked too much"),
          (f"sum({rate('holdfast_connections_refused_total')})", "connections"), (f"sum({rate('holdfast_streams_refused_total')})", "streams"),
          unit="ops"),
    lines("Values re-encrypted", "Per second, after a key was rotated.",
          (f"sum({rate('holdfast_values_rewrapped_total')})", "values"), unit="ops"),
    lines("Automatic rotations", "Per hour, by outcome.",
          (f"sum by (outcome) (increase({of('holdfast_rotations_total')}[1h]))", "{{outcome}}")),
    lines("Rotation delay", "99 of 100 changed within this time after they were due.",
          (f"histogram_quantile(0.99, sum by (le) (increase({of('holdfast_rotation_lateness_seconds_bucket')}[1d])))", "99 of 100"), unit="s"),
    lines("External stores: circuit breaker", "1 while a store is down: holdfast route status.",
          (f"max by (environment, store) ({of('holdfast_store_breaker_open')})", "{{environment}} {{store}}")),
    lines("External stores: lag", "Age of the oldest change that is not pushed, or how long a pull is overdue.",
          (f"max by (environment, store) ({of('holdfast_store_lag_seconds')})", "{{environment}} {{store}}"), unit="s"),
    lines("External stores: drift and failures", "Secrets that are not synced.",
          (f"max by (environment, store, state) ({of('holdfast_store_secrets', state='~drift|failed')})", "{{environment}} {{store}} {{state}}")),
    lines("Secrets and tokens", "Over time.", (f"max({of('holdfast_secrets')})", "secrets"), (f"max({of('holdfast_tokens')})", "tokens")),
    lines("Read from another node", "Values that were damaged here, in an hour.",
          (f"increase({of('holdfast_values_damaged_total')}[1h])", "{{instance}}")),
]

SECURITY_AND_AUDIT = [
    number("Critical alerts", "That nobody has acknowledged: holdfast alert list.",
           f"sum(max by (kind) ({of('holdfast_open_alerts', severity='critical')}))", steps=BAD_FROM_1),
    number("Sealed nodes", "They answer nothing.",
           f"count({of('holdfast_indicator_status', indicator='keys')} == 2) or vector(0)", steps=BAD_FROM_1),
    number("Root tokens left over", "To be revoked.",
           f"max({indicator('root-token')}) or vector(0)", steps=((GREEN, None), (YELLOW, 1))),
    number("First certificate expires in", "Of all nodes.",
           f"min({of('holdfast_indicator_value', indicator='~certificate-.*')})", "d",
           ((RED, None), (YELLOW, 14), (GREEN, 30))),
    number("Records in the journal", "Reads and refusals are records, too.", f"max({indicator('journal')})"),
    number("Last drill", "Time since the last successful restore drill.", f"min({indicator('drill')})", "s"),
    lines("Open alerts", "Of the cluster, by kind; the manual says what each means (operate/emergency.md).",
          (f"max by (kind, severity) ({of('holdfast_open_alerts')}) > 0", "{{kind}}, {{severity}}"), width=12),
    lines("Refused requests", "Per second, by operation.",
          (f"sum by (operation) ({rate('holdfast_operations_total', refused='yes')})", "{{operation}}"),
          unit="reqps", width=12),
    lines("Unauthenticated clients", "Unauthenticated clients, per second: refusals without a record of their own, and broken handshakes.",
          (f"sum({rate('holdfast_refusals_unrecorded_total')})", "refusals"), (f"sum({rate('holdfast_handshakes_failed_total')})", "handshakes"),
          unit="ops"),
    lines("Alerts sent", "Per hour, by outcome.",
          (f"sum by (outcome) (increase({of('holdfast_alert_deliveries_total')}[1h]))", "{{outcome}}")),
    lines("Logins", "Per second.",
          (f"sum by (operation) ({rate('holdfast_operations_total', operation='~.*login.*')})", "{{operation}}"),
          unit="reqps"),
    lines("Journal checked", "Records that the scrub has not read again yet.",
          (f"{indicator('journal')} - on (instance) {of('holdfast_journal_verified_seq')}", "{{instance}}")),
    lines("Journal indexed", "Records that are not indexed yet; queries about them take longer.",
          (of("holdfast_journal_unindexed_records"), "{{instance}}")),
    lines("Records a second", "The journal grows with every request.", (f"max(deriv({indicator('journal')}[$__rate_interval]))", "records"), unit="ops"),
    lines("Age of the newest snapshot", "", (f"min({indicator('backup')})", "age"), unit="s"),
]

DASHBOARDS = {
    "overview": ("Holdfast: overview", OVERVIEW),
    "raft-and-disk": ("Holdfast: Raft and disk", RAFT_AND_DISK),
    "secrets-and-callers": ("Holdfast: secrets and callers", SECRETS_AND_CALLERS),
    "security-and-audit": ("Holdfast: security and audit", SECURITY_AND_AUDIT),
}


def thresholds(steps):
    return {"mode": "absolute", "steps": [{"color": color, "value": value} for color, value in steps]}


def panel(number_of, wish, x, y):
    """One panel, as Grafana keeps it."""
    defaults = {"unit": wish["unit"], "thresholds": thresholds(wish.get("steps", ((GREEN, None),)))}
    options = {}
    if wish["type"] == "timeseries":
        defaults["min"] = 0
        defaults["custom"] = {"fillOpacity": 10, "showPoints": "never"}
        options = {"legend": LEGEND, "tooltip": {"mode": "multi", "sort": "desc"}}
    elif wish["type"] == "stat":
        options = {"reduceOptions": {"calcs": ["lastNotNull"], "fields": "", "values": False}, "colorMode": "value", "graphMode": "none"}
    else:
        shown = {str(value): {"text": text, "color": color, "index": value} for value, text, color in wish["words"]}
        defaults["mappings"] = [{"type": "value", "options": shown}]
        options = {"showValue": "never", "mergeValues": True, "legend": LEGEND}
    targets = [
        {"refId": chr(ord("A") + at), "datasource": SOURCE, "expr": query, "legendFormat": legend}
        for at, (query, legend) in enumerate(wish["queries"])
    ]
    return {
        "id": number_of, "type": wish["type"], "title": wish["title"], "description": wish["description"], "datasource": SOURCE,
        "gridPos": {"x": x, "y": y, "w": wish["width"], "h": wish["height"]},
        "fieldConfig": {"defaults": defaults, "overrides": []}, "options": options, "targets": targets,
    }


def dashboard(name, title, wishes):
    """Panels in rows from left to right, 24 wide."""
    panels, x, y, height = [], 0, 0, 0
    for at, wish in enumerate(wishes, 1):
        if x + wish["width"] > 24:
            x, y, height = 0, y + height, 0
        panels.append(panel(at, wish, x, y))
        x, height = x + wish["width"], max(height, wish["height"])
    variables = [
        {"name": "datasource", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
        {"name": "job", "label": "Cluster", "type": "query", "datasource": SOURCE, "refresh": 1,
         "query": {"query": "label_values(holdfast_ready, job)", "refId": "job"}},
    ]
    links = [{"title": "Holdfast", "type": "dashboards", "tags": ["holdfast"], "asDropdown": True, "includeVars": True, "keepTime": True,
              "icon": "external link", "tooltip": "", "url": "", "targetBlank": False}]
    return {
        "uid": f"holdfast-{name}", "title": title, "tags": ["holdfast"], "schemaVersion": 39, "version": 1, "editable": True,
        "time": {"from": "now-6h", "to": "now"}, "refresh": "30s", "templating": {"list": variables}, "links": links, "panels": panels,
    }


def main():
    wish = sys.argv[1:]
    if wish == ["--queries"]:
        for _, wishes in DASHBOARDS.values():
            for query in (query for one in wishes for query, _ in one["queries"]):
                print(query.replace("$job", "holdfast").replace("$__rate_interval", "1m"))
        return 0
    stale = []
    for name, (title, wishes) in DASHBOARDS.items():
        path, text = FOLDER / f"{name}.json", json.dumps(dashboard(name, title, wishes), indent=1) + "\n"
        if wish == ["--check"]:
            stale += [path.name] if not path.exists() or path.read_text() != text else []
        else:
            path.write_text(text)
    if stale:
        print(f"{', '.join(stale)}: not what {sys.argv[0]} makes; run it", file=sys.stderr)
    return 1 if stale else 0


if __name__ == "__main__":
    sys.exit(main())
