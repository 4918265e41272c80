"""Runs the commands of a page of the manual as they are written."""

import re
import subprocess
import textwrap
from collections.abc import Mapping
from pathlib import Path

from .processes import REPOSITORY

# Matching whole blocks keeps a shell comment from being taken for a heading.
HEADING_OR_BLOCK = re.compile(r"(?ms)^(?P<level>#+) (?P<title>[^\n]+)$|^ *```(?P<language>[^\n]*)\n(?P<code>.*?)^ *```$")
PRELUDE = """set -Eeuo pipefail
trap 'echo "failed: $BASH_COMMAND" >&2' ERR
trap 'kill $(jobs -pr) 2> /dev/null || true; wait' EXIT
"""


class Guide:
    """A page below ops/docs. `examples` maps what a reader would replace, such as an address, to the test's value.

    guide = Guide("use/people.md", {"https://holdfast.example.com": company.url})
    output = guide.run("Log in", cwd=tmp_path, variables=company.variables("ana"))
    """

    def __init__(self, page: str, examples: Mapping[str, object] | None = None) -> None:
        self._page, self._text = page, (REPOSITORY / "ops/docs" / page).read_text()
        for example, value in (examples or {}).items():
            assert example in self._text, f"{page} does not contain {example!r}"
            self._text = self._text.replace(example, str(value))

    def blocks(self, heading: str | None = None, language: str = "sh") -> list[str]:
        """The code blocks of a section and its subsections, or of the whole page. There must be at least one."""
        blocks: list[str] = []
        titles: dict[int, str] = {}
        for found in HEADING_OR_BLOCK.finditer(self._text):
            if level := len(found["level"] or ""):
                titles = {outer: title for outer, title in titles.items() if outer < level} | {level: found["title"]}
            elif found["language"] == language and heading in (None, *titles.values()):
                blocks.append(textwrap.dedent(found["code"]))
        assert blocks, f"{self._page} has no {language} block below {heading or 'any heading'!r}"
        return blocks

    def script(self, *headings: str) -> str:
        """The `sh` blocks of these sections, or of all, for bash. It stops at a failure, and leaves no background job."""
        return PRELUDE + "".join(block for heading in headings or [None] for block in self.blocks(heading))

    def run(self, *headings: str, cwd: Path, variables: Mapping[str, str], stdin: str = "") -> str:
        """Runs that script with only these variables, asserts that it succeeds, and returns standard output and error."""
        command = ["timeout", "300", "bash", "-c", self.script(*headings)]
        done = subprocess.run(
            command, cwd=cwd, env=variables, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        assert done.returncode == 0, f"{self._page} {headings}: exit code {done.returncode}\n{done.stdout}"
        return done.stdout
