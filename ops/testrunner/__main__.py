"""Builds and runs tests. Without a name, it runs everything that a change must pass.

examples:
  ops/test.sh a_password_fits            tests in any language with this in their name or path
  ops/test.sh ops/cli/e2e/test_run.py    one file; a folder and FILE::TEST work too
  ops/test.sh verify sdk                 two phases
  ops/test.sh rust:ssh                   a name, only within one phase
  ops/test.sh all                        every phase, including the optional ones

Exits with 1 if anything failed, and with 2 if a name matches no test. A test whose server is missing is listed as NOT CHECKED.
With CI=true, it fails instead if it belongs to a default phase. See ops/docs/develop/testing.md.
"""

import argparse
import signal
import subprocess
import sys

from . import catalog, environment, selection, summary
from .run import Run, report_unmatched

# Most tests spend part of their time waiting for their servers.
SLOTS = 3 * environment.PROCESSORS


def main() -> int:
    parser = argparse.ArgumentParser("ops/test.sh", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help="a phase, a group, or a part of a test's name or path")
    parser.add_argument("--failed", action="store_true", help="repeat what failed or was interrupted, and has not passed since")
    parser.add_argument("--list", action="store_true", help="print the phases and groups")
    parser.add_argument("--no-phases", action="store_true", help="take a NAME such as `rotation` for tests, not for the phase")
    parser.add_argument("-j", "--jobs", type=int, default=SLOTS, metavar="N", help="tests at a time (default: %(default)s)")
    options = parser.parse_intermixed_args()
    if options.jobs < 1:
        parser.error("--jobs must be at least 1")
    if not all(name.strip() for name in options.names):
        parser.error("a name is empty")
    if options.list:
        if options.names or options.failed:
            parser.error("--list takes no other arguments")
        print(*catalog.DEFAULT_PHASES, end="; ")
        print("optional:", *catalog.OPTIONAL_PHASES)
        print("groups:", *catalog.GROUPS, "golden")
        return 0

    is_default = not options.names and not options.failed
    names = catalog.DEFAULT_PHASES if is_default else options.names
    selectors = [selector for name in names for selector in selection.parse(name, is_default or not options.no_phases)]
    environment.configure()
    if unmatched := [one for one in selectors if not selection.can_match(selection.in_phases([one], catalog.PHASES))]:
        return report_unmatched(unmatched)
    if options.failed:
        selectors += summary.load_failures()
    if not selectors:
        print("No failure is recorded, so there is nothing to repeat.")
        return 0

    run = Run(selectors, options.jobs)
    if is_default:
        run.unchecked.add(f"the optional phases ({' '.join(catalog.OPTIONAL_PHASES)}); ops/test.sh all runs them too")
    return run.execute()


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(main())
    except (subprocess.CalledProcessError, FileNotFoundError) as error:
        sys.exit(f"error: {error}")
