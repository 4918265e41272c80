"""The values of `[variables]`: `${NAME}`, `${NAME|url}` and `$$`."""

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple
from urllib.parse import quote_from_bytes

from .._errors import misconfigured
from .names import NAME

# Linux's limit for one variable. Without it, a few lines that repeat each other would fill the memory.
COMPOSED_BYTES_MAX = 128 << 10

_TOKEN = re.compile(r"\$\$|\$\{([^}]*)(\}?)")


class ExpressionError(Exception):
    """The message does not name the variable, and never quotes the text."""


class Placeholder(NamedTuple):
    name: str
    is_url_encoded: bool


class Expression:
    def __init__(self, text: str) -> None:
        self.has_reference = "holdfast://" in text
        self._parts: list[bytes | Placeholder] = []
        end = 0
        for token in _TOKEN.finditer(text):
            self._parts += [text[end : token.start()].encode(), b"$" if token[0] == "$$" else _placeholder(token[1], token[2])]
            end = token.end()
        self._parts.append(text[end:].encode())
        self.names = list(dict.fromkeys(part.name for part in self._parts if isinstance(part, Placeholder)))

    def evaluate(self, name: str, values: Mapping[str, bytes]) -> bytes:
        """The value of the variable `name`. `values` has each of `names`."""
        result = bytearray()
        for part in self._parts:
            if isinstance(part, bytes):
                result += part
            else:
                result += quote_from_bytes(values[part.name], safe="").encode() if part.is_url_encoded else values[part.name]
            if len(result) > COMPOSED_BYTES_MAX:
                raise misconfigured(f"the composed value of {name} is larger than {COMPOSED_BYTES_MAX >> 10} KiB")
        return bytes(result)


def evaluation_order(expressions: Mapping[str, Expression]) -> list[str]:
    """The names, each after those that it refers to. A cycle is an error."""
    order: dict[str, None] = {}
    # A stack of the variables being visited, with their remaining references. Recursion would limit the length of a chain.
    path: dict[str, Iterator[str]] = {}
    stack: list[str] = []
    roots = iter(expressions)
    while (name := next(path[stack[-1]] if stack else roots, None)) is not None or stack:
        if name is None:
            del path[stack[-1]]
            order[stack.pop()] = None
        elif name in path:
            cycle = stack[stack.index(name) :]
            why = f"{name} refers to itself, which is a cycle" if cycle == [name] else f"{', '.join(cycle)} form a cycle"
            raise misconfigured(f"cannot compose the project's variables: {why}; correct [variables]")
        elif name in expressions and name not in order:
            path[name] = iter(expressions[name].names)
            stack.append(name)
    return list(order)


def _placeholder(inside: str, closing: str) -> Placeholder:
    if not closing:
        raise ExpressionError("${ is never closed with }; write $$ for a dollar sign")
    name, bar, filter_name = inside.partition("|")
    name = name.rstrip(" ") if bar else name
    if not NAME.fullmatch(name):
        raise ExpressionError("${…} must contain a variable's name of letters, digits and _, and cannot have a default value")
    if bar and filter_name.lstrip(" ") != "url":
        raise ExpressionError(f"unknown filter after {name}; the only filter is url")
    return Placeholder(name, is_url_encoded=bool(bar))
