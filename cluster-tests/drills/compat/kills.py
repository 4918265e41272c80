"""Has programs work with a cluster of three, again and again, while the node that leads is killed and started again.

usage: kills.py HOLDFAST HOME KILLS COMMAND...

Programs have one address each, that of the first node. It is never killed: where it comes to lead, it hands that over first. HOLDFAST is the
folder of `holdfastd` and `holdfast`, HOME/kit that of the nodes, and a COMMAND ends with the name that it may use. Fails when one of them does.
"""

import contextlib
import os
import random
import shlex
import signal
import subprocess
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path

from testkit import Cluster, until


@dataclass
class Work:
    """One program, run again as soon as it has ended."""

    command: list[str]
    done: int = 0
    failure: str | None = None

    def run(self, stop: threading.Event) -> None:
        while not stop.is_set():
            ended = subprocess.run(self.command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            if ended.returncode != 0:
                self.failure = f"after {self.done} good ones, at {time.strftime('%T')}:\n{ended.stdout}"
                return stop.set()
            self.done += 1


def main() -> int:
    # SIGTERM ends this program by an exception, so that it stops the nodes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    settings = [f"tls.client_ca={os.environ['LOGINS']}/clients.pem", "log.level=warn"]
    cluster, kills = Cluster(3, *settings, programs=Path(sys.argv[1]), home=Path(sys.argv[2]), shipped_defaults=True), int(sys.argv[3])
    works = [Work(shlex.split(command)) for command in sys.argv[4:]]
    stop, killed = threading.Event(), 0
    threads = [threading.Thread(target=work.run, args=(stop,)) for work in works]
    try:
        cluster.start()
        for thread in threads:
            thread.start()
        while killed < kills and not stop.is_set():
            cluster.wait()
            leader = until("a node leads", cluster.leader)
            if leader == 1:
                with contextlib.suppress(RuntimeError):
                    cluster.run("cluster", "transfer-leader", str(random.choice([2, 3])))
                continue
            # Not always at the same moment of what they do.
            stop.wait(random.uniform(0.2, 2))
            cluster.kill(leader)
            killed += 1
            print(f"{time.strftime('%T')} killed node {leader}, which led", flush=True)
            stop.wait(random.uniform(0.5, 2))
            cluster.launch()
    finally:
        stop.set()
        for thread in threads:
            if thread.ident is not None:
                thread.join()
        cluster.stop()
    for work in works:
        print(f"{work.command[-1]}: {work.done} times everything" + (f", then it failed {work.failure}" if work.failure else ""))
    print(f"{killed} times the leader was killed")
    return 1 if any(work.failure for work in works) else 0


if __name__ == "__main__":
    sys.exit(main())
