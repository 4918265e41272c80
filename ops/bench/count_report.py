"""The tables of count.py."""

from typing import NamedTuple

ROLES: tuple[str, ...] = ("answering", "leader", "other voter")


class Counts(NamedTuple):
    instructions: float
    # None if the program has no symbols.
    allocations: float | None
    system_calls: float
    peer_socket_writes: float


# By workload, then by role or `total`.
Results = dict[str, dict[str, Counts]]


def combine(*terms: tuple[float, Counts]) -> Counts:
    """The sum of counts, each multiplied by its factor."""

    def column(name: str) -> float:
        return sum(factor * getattr(counts, name) for factor, counts in terms)

    allocations = None if any(counts.allocations is None for _, counts in terms) else column("allocations")
    return Counts(column("instructions"), allocations, column("system_calls"), column("peer_socket_writes"))


def ratios(old: Results, new: Results) -> Results:
    def divide(old: Counts, new: Counts) -> Counts:
        def ratio(name: str) -> float:
            return getattr(new, name) / getattr(old, name) if getattr(old, name) else float("nan")

        allocations = None if old.allocations is None or new.allocations is None else ratio("allocations")
        return Counts(ratio("instructions"), allocations, ratio("system_calls"), ratio("peer_socket_writes"))

    return {name: {role: divide(counts, new[name][role]) for role, counts in roles.items()} for name, roles in old.items()}


def print_table(title: str, results: Results, formats: tuple[str, ...] = (",.0f", ",.1f", ".2f", ".2f")) -> None:
    print(f"\n{title}\n{'':<16}{'NODE':<12}" + "".join(f"{name.replace('_', ' ').upper():>20}" for name in Counts._fields))
    for name, roles in results.items():
        for role, counts in roles.items():
            cells = ("no symbols" if cell is None else format(cell, form) for cell, form in zip(counts, formats, strict=True))
            print(f"{name if role == 'total' else '':<16}{role:<12}" + "".join(f"{cell:>20}" for cell in cells), flush=True)
