"""The only module that reads the wording of a server's messages. All other code acts on `reason`, `code` and `fields`.

Servers up to release 0.5.0 send no error codes, and report the gaps of a store's scan or a route's plan only as text.
"""

import re
from collections.abc import Mapping
from typing import Any


def is_login_overload(problem: Mapping[str, Any]) -> bool:
    """Whether a server without error codes reports what is now `login-overload`."""
    return "code" not in problem and "too busy to verify the login" in problem.get("detail", "")


def plan_fields(plan: Mapping[str, Any]) -> dict[str, Any]:
    """The typed field that an older server's plan lacks."""
    if "unlisted_stores" in plan:
        return {}
    matches = (re.match(r"store (\S+) could not be listed, so", warning) for warning in plan["warnings"])
    return {"unlisted_stores": [match[1] for match in matches if match]}


def scan_fields(store: Mapping[str, Any]) -> dict[str, Any]:
    """The typed fields that an older server's status of a route at one store lacks."""
    if "unlisted_folder_count" in store:
        return {}
    skipped = re.search(r"were skipped \((\d+) in all\)", store["last_error"])
    unlisted = re.search(r"folders could not be listed \((\d+) in all\)(.*)", store["last_error"])
    return {
        "skipped_name_count": int(skipped[1]) if skipped else 0,
        "unlisted_folder_count": int(unlisted[1]) if unlisted else 0,
        "unlisted_folders": re.findall(r'(?:\[|, )"([^"\\]*)\*"', unlisted[2]) if unlisted else [],
    }
