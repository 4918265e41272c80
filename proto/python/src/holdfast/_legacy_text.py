"""The only module that reads the wording of a server's messages. All other code acts on `reason`, `code` and `fields`.

Servers up to release 0.5.0 send no error codes. The problems of a store's scan are only text in every release so far.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Any

_UNLISTED = "folders could not be listed"


def is_login_overload(problem: Mapping[str, Any]) -> bool:
    """Whether a server without error codes reports what is now `login-overload`."""
    return "code" not in problem and "too busy to verify the login" in problem.get("detail", "")


def is_store_unlisted(plan_warnings: Iterable[str]) -> bool:
    """Whether a route's plan assumes an empty store, because it could not list it."""
    return any("could not be listed, so" in warning for warning in plan_warnings)


def is_partial_scan(scan_error: str) -> bool:
    """Whether the scan left out some names or folders, and covered the rest of the store."""
    return "were skipped" in scan_error or _UNLISTED in scan_error


def is_only_unlisted_folder(scan_error: str, folder: str) -> bool:
    """Whether the scan could list all folders but this one."""
    return f"{_UNLISTED} (1 in all)" in scan_error and f'"{folder}*"' in scan_error


def may_be_unlisted(scan_error: str, name: str) -> bool:
    """Whether `name` may be in a folder that the scan could not list. The error names only the first few of them."""
    if _UNLISTED not in scan_error:
        return False
    folders = re.findall(r'"([^"]*)\*"', scan_error)
    return f"{_UNLISTED} ({len(folders)} in all)" not in scan_error or name.startswith(tuple(folders))
