"""The gaps of a scan or a plan are read from typed fields, and from the text only if an older server sends none."""

import pytest

from holdfast import _legacy_text
from holdfast._api.routes import _status

SKIPPED = 'names that cannot be paths in Holdfast were skipped (2 in all): ["a*", "b c"]'
UNLISTED = 'folders could not be listed (4 in all): ["*", "a\\tb/*", "c/*"]: permission denied'
WARNING = "store bao could not be listed, so the plan assumes that it is empty: it did not answer in time"


def gaps(**store):
    (parsed,) = _status({"route": {}, "stores": [store], "problems": []}).stores
    return parsed.skipped_name_count, parsed.unlisted_folder_count, parsed.unlisted_folders


@pytest.mark.parametrize("text", ["reworded", UNLISTED])
def test_the_fields_of_a_scan_take_precedence_over_its_text(text):
    assert gaps(last_error=text, skipped_name_count=0, unlisted_folder_count=1, unlisted_folders=["x/"]) == (0, 1, ["x/"])


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", (0, 0, [])),
        ("the store is down", (0, 0, [])),
        (SKIPPED, (2, 0, [])),
        (UNLISTED, (0, 4, ["", "c/"])),
        (f"{SKIPPED}; {UNLISTED}", (2, 4, ["", "c/"])),
    ],
)
def test_the_scan_of_an_older_server_is_read_from_its_text(text, expected):
    assert gaps(last_error=text) == expected


def test_the_warnings_of_a_plan_are_read_only_if_it_lacks_the_field():
    assert _legacy_text.plan_fields({"warnings": ["the route selects no secret now", WARNING]}) == {"unlisted_stores": ["bao"]}
    assert _legacy_text.plan_fields({"warnings": [WARNING], "unlisted_stores": []}) == {}
