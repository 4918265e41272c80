"""The CPU time of the running job so far, including servers that still run. As a program, it prints that."""

import os
from contextlib import suppress
from pathlib import Path

# The process of measure.c, of which everything that the job started is a descendant.
JOB = os.environ["TEST_JOB_PID"]


def job_cpu_seconds() -> float:
    ticks, pending = 0, [JOB]
    while pending:
        process = Path("/proc", pending.pop())
        # Processes and threads end at any time. Their CPU time then goes to the parent.
        with suppress(OSError):
            # Fields 14 to 17 of proc_pid_stat(5): its own time, and that of the children that it waited for.
            ticks += sum(map(int, (process / "stat").read_bytes().rpartition(b")")[2].split()[11:15]))
            for thread in (process / "task").iterdir():
                with suppress(OSError):
                    pending += (thread / "children").read_text().split()
    return ticks / os.sysconf("SC_CLK_TCK")


if __name__ == "__main__":
    print(job_cpu_seconds())
