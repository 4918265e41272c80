"""Usage: python3 -m testkit COMMAND

ports COUNT                   prints the first of so many consecutive free ports
create HOME SIZE [FLAG...]    creates a cluster's files in HOME/kit, and prints each node's URL
node HOME ID [SETTING...]     becomes that node, and logs to HOME/nodeID.log
wait HOME ID...               waits until these nodes of a new cluster answer
postgres PORT                 prints "ready", and serves until SIGTERM
openbao PORT [FLAG...]        the same, with the root token `root`
witness FOLDER                the same for a fake witness, with its state and its policy in that folder
token-reviews PORT FOLDER     the same for a mock Kubernetes API, which FOLDER/api.json describes
openbao-path                  prints the path of that program
guide PAGE [HEADING...]       prints a script with the commands of that page of the manual, or of these sections
blocks PAGE HEADING LANGUAGE  prints the code blocks of that section
accept SCRIPT                 runs a script that accepts the invitation on standard input and logs in
company [--help]              starts a company, describes it, prints "ready", and serves until SIGTERM
"""

import os
import signal
import sys
from pathlib import Path

from . import Cluster, Guide, OpenBao, Postgres, accept_invitation, free_ports
from .company.serve import serve
from .token_reviews import serve_token_reviews
from .witness import PersistentWitness

match sys.argv[1:]:
    case ["ports", count]:
        print(free_ports(int(count))[0])
    case ["create", home, size, *flags]:
        print(*Cluster(int(size), home=Path(home), flags=flags).addresses)
    case ["node", home, node, *settings]:
        cluster = Cluster(0, *settings, home=Path(home), shipped_defaults="TESTKIT_SHIPPED_DEFAULTS" in os.environ)
        with cluster.log(int(node)).open("ab") as log:
            os.dup2(log.fileno(), 1)
            os.dup2(log.fileno(), 2)
        command = cluster.command(int(node))
        os.execvp(command[0], command)
    case ["wait", home, *nodes] if nodes:
        Cluster(0, home=Path(home)).wait(*map(int, nodes))
    case ["postgres" | "openbao" as kind, port, *flags] if kind == "openbao" or not flags:
        signal.signal(signal.SIGTERM, lambda _number, _frame: sys.exit())
        with Postgres(int(port)) if kind == "postgres" else OpenBao(int(port), *flags):
            print("ready", flush=True)
            signal.pause()
    case ["witness", folder]:
        signal.signal(signal.SIGTERM, lambda _number, _frame: sys.exit())
        with PersistentWitness(Path(folder)):
            print("ready", flush=True)
            signal.pause()
    case ["token-reviews", port, folder]:
        serve_token_reviews(int(port), Path(folder))
    case ["openbao-path"]:
        print(OpenBao.program() or sys.exit("OpenBao is not installed"))
    case ["guide", page, *headings]:
        print(Guide(page).script(*headings), end="")
    case ["blocks", page, heading, language]:
        print(*Guide(page).blocks(heading, language), sep="", end="")
    case ["accept", script]:
        accept_invitation(script, input(), Path.cwd(), os.environ)
    case ["company", *arguments]:
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda _number, _frame: sys.exit())
        serve(arguments)
    case _:
        sys.exit(__doc__)
