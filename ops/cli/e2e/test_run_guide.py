"""The commands of `use/run.md` print what the page shows."""

from harness import Case
from testkit import Guide

# The sections that show output, in the page's order.
SECTIONS = [
    "Set up the project",
    "Compose a value",
    "Override a value for yourself",
    "See where a variable comes from",
    "Check an environment before you deploy",
    "Pass a secret as a file",
    "Mask values in the output",
]


class RunGuide(Case):
    def test_each_section_prints_what_it_shows(self):
        guide = Guide("use/run.md")
        del self.variables["HOLDFAST_ENV"]
        self.sh("git init --quiet")
        for section in SECTIONS:
            if section == "Compose a value":
                self.write(".holdfast.toml", self.read(".holdfast.toml") + guide.blocks(section, "toml")[0])
            output = guide.run(section, cwd=self.home, variables=self.variables)
            for shown in guide.blocks(section, "text"):
                for part in shown.split("…\n"):
                    self.assertIn(part.strip(), output, section)
