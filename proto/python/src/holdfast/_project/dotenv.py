"""Parses env files by the command line's rules. Nothing is substituted, and no error quotes a value."""

import re
from collections.abc import Container
from typing import NamedTuple

# Unicode's whitespace. Python's own also includes four control characters.
_SPACE = r"[^\S\x1c-\x1f]"
_LEFT = re.compile(rf"{_SPACE}*(?:export{_SPACE}+)?([A-Za-z0-9_./-]+){_SPACE}*")
# Only whitespace or a comment.
_BLANK = re.compile(rf"{_SPACE}*(#|\Z)")
_DOUBLE_QUOTED = re.compile(r'"([^"\\]*(?:\\.[^"\\]*)*)"', re.DOTALL)
_ESCAPE = re.compile(r"\\(.)", re.DOTALL)
# A backslash before any other character is literal, as in shells.
_ESCAPES = {"n": "\n", "r": "\r", "t": "\t", "\\": "\\", '"': '"', "$": "$", "`": "`", "\n": ""}
_WINDOWS_PATH = re.compile(r"[A-Za-z]:\\[^\\]")
_HEREDOC = re.compile(r"<<[-~]*[A-Za-z][A-Za-z0-9_]*")
_PLACEHOLDER_DELIMITERS = (("${", "}"), ("$(", ")"), ("{{", "}}"), ("<%", "%>"))
# References to the secrets of other products.
_FOREIGN_REFERENCES = ("op://", "ref+", "vault:secret/", "@Microsoft.KeyVault(")
_BARE_NAME = re.compile(r"\$([A-Za-z_][A-Za-z0-9_]*)")
_TYPOGRAPHIC_QUOTES = ("\u201c", "\u201d", "\u201e", "\u2018", "\u2019")


class DotenvError(Exception):
    """The message starts with the number of the line."""


class Entry(NamedTuple):
    name: str
    value: str
    line: int
    # The part of the value that a shell or a dotenv library would expand: without `\$`, and empty in single quotes.
    expandable: str

    def expects_expansion(self, names: Container[str]) -> bool:
        """Passwords contain `$` too, so `$NAME` counts only if it is one of the file's `names`.

        A template alone does not count.
        """
        text = self.expandable
        has_reference = (
            any(end in text.partition(start)[2] for start, end in _PLACEHOLDER_DELIMITERS)
            or text.startswith(_FOREIGN_REFERENCES)
            or any(name in names for name in _BARE_NAME.findall(text))
        )
        return has_reference and ("$" in self.value or self.value.startswith(_FOREIGN_REFERENCES))

    def __repr__(self) -> str:
        """Without the value: test runners and error trackers print the arguments of a traceback."""
        return f"<Entry {self.name}>"


def parse_dotenv(text: str) -> list[Entry]:
    """The lines `NAME=value` of a file whose line endings are unchanged."""
    # Beside a bare line feed, a carriage return may be part of a quoted value.
    if "\n" not in text:
        text = text.replace("\r", "\n")
    elif text.count("\r\n") == text.count("\n"):
        text = text.replace("\r\n", "\n")
    return _Parser(text).entries()


class _Parser:
    def __init__(self, text: str) -> None:
        self._text = text
        self._at = 0
        # The line on which the current entry starts.
        self._line = 1

    def entries(self) -> list[Entry]:
        entries: dict[str, Entry] = {}
        while (start := self._at) < len(self._text):
            if not _BLANK.match(self._until_newline(start)):
                entry = self._entry()
                if first := entries.get(entry.name):
                    raise self._error(f"{entry.name} is already defined on line {first.line}")
                entries[entry.name] = entry
            self._at += len(self._until_newline(self._at)) + 1
            self._line += self._text.count("\n", start, self._at)
        return list(entries.values())

    def _entry(self) -> Entry:
        left, equals, right = self._until_newline(self._at).partition("=")
        if not equals:
            raise self._error("there is no `=`; a comment begins with #, and a multi-line value must be in quotes")
        if not (match := _LEFT.fullmatch(left)):
            raise self._error("invalid variable name before `=`; a name may contain only ASCII letters, digits and _ . / -")
        name = match[1]
        self._at += len(left) + 1 + len(right) - len(right.lstrip(" \t"))
        start = self._at
        value = self._quoted()
        expandable = self._text[start + 1 : self._at - 1].replace("\\$", "") if self._text.startswith('"', start) else ""
        if value is None:
            value = self._unquoted(name, right, is_export=left.lstrip().startswith("export"))
            expandable = value
        elif not _BLANK.match(self._until_newline(self._at)):
            raise self._error("there is text after the closing quote; if the value contains quotes, enclose it in the other kind")
        return Entry(name, value, self._line, expandable)

    def _quoted(self) -> str | None:
        quote = self._text[self._at : self._at + 1]
        if quote in _TYPOGRAPHIC_QUOTES:
            raise self._error("the value begins with a typographic quote; write ' or \" around it")
        if quote == '"':
            return self._double_quoted()
        if quote not in ("'", "`"):
            return None
        end = self._text.find(quote, self._at + 1)
        # Unless the closing one ends its line, a backtick is an ordinary character.
        if quote == "`" and (end < 0 or not _BLANK.match(self._until_newline(end + 1))):
            return None
        if end < 0:
            raise self._error("the quote ' is never closed")
        value = self._text[self._at + 1 : end]
        self._at = end + 1
        return value

    def _double_quoted(self) -> str:
        if not (match := _DOUBLE_QUOTED.match(self._text, self._at)):
            raise self._error('the quote " is never closed')
        escaped = set(_ESCAPE.findall(match[1]))
        if escaped & set("nrt\\") and (escaped - _ESCAPES.keys() or _WINDOWS_PATH.match(match[1])):
            raise self._error("this value mixes escapes, such as \\n, with literal backslashes; put it in single quotes")
        self._at = match.end()
        return _ESCAPE.sub(lambda escape: _ESCAPES.get(escape[1], escape[0]), match[1])

    def _unquoted(self, name: str, text: str, *, is_export: bool) -> str:
        value, *comment = re.split(r"[ \t]#", text, maxsplit=1)
        # Other whitespace, such as a no-break space, is part of the value.
        value = value.strip(" \t\r")
        if comment and not value and comment[0][:1] not in ("", " ", "\t", "#"):
            raise self._error(f"{name} has no value, because # begins a comment; a value that begins with # needs quotes")
        if _HEREDOC.fullmatch(value):
            raise self._error("the value is on the following lines; start it on this line, in quotes that span several lines")
        if "\r" in value:
            raise self._error("the value contains a carriage return; put it in quotes, or change the file's line endings")
        following = self._until_newline(self._at + len(self._until_newline(self._at)) + 1)
        if value.endswith("\\") and following.startswith((" ", "\t")) and following.strip():
            raise self._error(
                "a backslash ends this line, and the next one is indented; write the value on one line, or in quotes"
            )
        if is_export and re.search(r"[ \t][A-Za-z_][A-Za-z0-9_]*=", value):
            raise self._error("this line sets several variables; put each on a line of its own, or quote the value")
        return value

    def _until_newline(self, start: int) -> str:
        end = self._text.find("\n", start)
        return self._text[start : None if end < 0 else end]

    def _error(self, reason: str) -> DotenvError:
        return DotenvError(f"line {self._line}: {reason}")
