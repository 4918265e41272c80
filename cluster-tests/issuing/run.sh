#!/usr/bin/env bash
# Rotates keys that a target issues: through the manual's webhook, and in moto's IAM. Both tests mostly wait, so they run side by side.
set -euo pipefail
cd "$(dirname "$0")/../.."

moto=$(cluster-tests/testkit/install.sh moto)
printf '%s\n' test_iam.py test_webhook.py |
    PYTHONPATH=cluster-tests xargs -n 1 -P 2 "$moto/bin/python" -B -m unittest discover -s cluster-tests/issuing -p
