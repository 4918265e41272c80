"""Measures the resident memory of an idle agent that has logged in and followed a change. Exits 1 at 20 MiB or more.

HOLDFAST_BIN=target/release python3 -B ops/cli/e2e/agent_memory.py
"""

import sys
import time
from pathlib import Path

from harness import Case

RESIDENT_MIB_MAX = 20
IDLE_SECONDS = 3
CONFIG = """[auth]
method = "machine"
role_id = "ROLE_ID"
secret_id_file = "secret-id"

[[template]]
contents = 'key = {{ secret("$APP/key") }}'
destination = "out"
"""


def measure(case: Case) -> dict[str, float]:
    """The lines of the agent's /proc/PID/status that are sizes, in MiB."""
    case.put("key", "one")
    case.sh('holdfast policy put $APP --allow "development:$APP/*:read,list"')
    case.write("agent.toml", CONFIG.replace("ROLE_ID", case.json("holdfast machine create $APP --policy $APP")["role_id"]))
    case.sh("holdfast machine secret-id create $APP --out secret-id")
    agent = case.spawn("holdfast agent --config agent.toml")
    case.expect("out", "one")
    case.put("key", "two")
    case.expect("out", "two")
    time.sleep(IDLE_SECONDS)
    lines = [line.split() for line in Path(f"/proc/{agent.pid}/status").read_text().splitlines()]
    return {words[0].rstrip(":"): int(words[1]) / 1024 for words in lines if words[-1] == "kB"}


def main() -> int:
    case = Case()
    case.setUp()
    try:
        mib = measure(case)
    finally:
        case.doCleanups()
    print(f"resident (VmRSS)          {mib['VmRSS']:5.1f} MiB   target: under {RESIDENT_MIB_MAX}")
    print(f"  heap and stacks         {mib['RssAnon']:5.1f} MiB")
    print(f"  program and libraries   {mib['RssFile']:5.1f} MiB   shared with other processes")
    return 0 if mib["VmRSS"] < RESIDENT_MIB_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
