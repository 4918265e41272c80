import re
from pathlib import Path


def examples(page):
    """The Python code blocks of a page of the manual."""
    text = (Path(__file__).parents[3] / "ops/docs/use" / page).read_text()
    return re.findall(r"^```python\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)
