"""The syntax of composed values and env files, without a cluster."""

import json
import random
import re
import time

import pytest
from testkit import REPOSITORY

import holdfast
from holdfast._project import names
from holdfast._project.composition import COMPOSED_BYTES_MAX, Expression, ExpressionError, evaluation_order
from holdfast._project.dotenv import DotenvError, parse_dotenv

VECTORS = json.loads((REPOSITORY / "proto/tests/vectors/project.json").read_text())
MESSAGES = {"unclosed": "never closed", "name": "variable's name", "filter": "unknown filter"}


def pairs(text):
    return {entry.name: entry.value for entry in parse_dotenv(text)}


def test_composed_values_follow_the_shared_vectors():
    values = {name: value.encode() for name, value in VECTORS["variables"].items()}
    for case in VECTORS["composition"]:
        if "value" in case:
            assert Expression(case["text"]).evaluate("X", values).decode() == case["value"], case
        elif case["error"] == "missing":
            assert set(Expression(case["text"]).names) - values.keys(), case
        else:
            with pytest.raises(ExpressionError, match=MESSAGES[case["error"]]):
                Expression(case["text"])


def test_a_composed_value_is_read_as_it_was_written():
    rng = random.Random(117)
    for _ in range(2000):
        parts = [rng.choice([None, "".join(rng.choices("${}|A url\\é\n", k=rng.randrange(5)))]) for _ in range(rng.randrange(6))]
        text = "".join("${A}" if part is None else part.replace("$", "$$") for part in parts)
        expected = "".join("${B}$$" if part is None else part for part in parts)
        assert Expression(text).evaluate("X", {"A": b"${B}$$"}).decode() == expected, text


def test_a_composed_value_has_a_limit_and_a_chain_has_none():
    half = {"A": b"x" * (COMPOSED_BYTES_MAX // 2)}
    assert len(Expression("${A}${A}").evaluate("X", half)) == COMPOSED_BYTES_MAX
    with pytest.raises(holdfast.SecretsManagementError, match="X is larger than 128 KiB"):
        Expression("${A}${A}.").evaluate("X", half)
    chain = {f"V{number}": Expression(f"${{V{number + 1}}}") for number in range(5000)}
    assert evaluation_order(chain) == list(reversed(chain))


def test_an_env_file_is_read_as_it_was_written():
    rng = random.Random(117)
    for _ in range(2000):
        values = {name: "".join(rng.choices('a =#$"`\\\n\té', k=rng.randrange(8))) for name in ("A", "b.c", "export")}
        lines = []
        for name, value in values.items():
            quoted = rng.choice([f"'{value}'", '"' + re.sub(r'[\\"]', r"\\\g<0>", value) + '"'])
            lines.append(
                rng.choice(["", "export ", "\n# 'x\n "]) + name + rng.choice(["=", " = "]) + quoted + rng.choice(["", " # x"])
            )
        text = "\n".join(lines).replace("\n", rng.choice(["\n", "\r\n", "\r"]))
        assert pairs(text) == values, text


def test_a_mistake_in_an_env_file_names_its_line_and_no_value():
    for mistake in (
        "canary",
        "A='canary",
        'A="canary',
        "A='1' canary",
        "A B=canary",
        "A= #canary",
        "B=canary",
        r'A="\d\ncanary"',
    ):
        with pytest.raises(DotenvError, match=r"^line 4: ") as raised:
            parse_dotenv(f"B='two\nlines'\n\n{mistake}\n")
        assert "canary" not in str(raised.value)


@pytest.mark.parametrize("piece", ["A{}=`x\n", "A{}=x \\\n", "#{}\n", " ", "\\", "${{"])
def test_the_largest_files_are_parsed_in_linear_time(piece):
    text = "".join(piece.format(number) for number in range(80_000))
    start = time.process_time()
    for parse in parse_dotenv, lambda text: parse_dotenv(f'A="{text}'), lambda text: parse_dotenv(f"export {text}="), Expression:
        try:
            parse(text)
        except (DotenvError, ExpressionError):
            continue
    assert time.process_time() - start < 10


def test_the_command_line_protects_no_other_variable():
    sources = "".join(path.read_text() for path in (REPOSITORY / "ops/cli/src").rglob("*.rs"))
    lists = re.findall(r"const (?:PROTECTED|INTERPRETER_VARIABLES|SYSTEM_PREFIXES): [^=]*=([^;]*);", sources)
    assert len(lists) == 3
    assert [name for name in re.findall(r"\w+", "".join(lists)) if not names.is_protected(name)] == []
    assert names.is_protected("npm_config_node_options") and not names.is_protected("DB_PATH")
