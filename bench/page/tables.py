# SPDX-License-Identifier: GPL-2.0-or-later
"""Formats tables as Markdown."""
from collections.abc import Iterable, Mapping, Sequence

from stored import Comparison, Figure


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    first, *others = ("| " + " | ".join(row) + " |\n" for row in (header, *rows))
    return "".join([first, "|---" * len(header) + "|\n", *others])


def grid(corner: str, rows: Mapping[str, Mapping[str, Figure]]) -> str:
    """The keys of the first row name the columns."""
    columns = list(next(iter(rows.values())))
    return table([corner, *columns], ([name, *(row[column].text for column in columns)] for name, row in rows.items()))


def beside_peers(rows: list[Comparison]) -> str:
    """A peer that all rows have names the column."""
    if len({c.peer for c in rows}) == 1:
        return table(["what", "meshd", rows[0].peer], ([c.what, c.ours.text, c.peers.text] for c in rows))
    return table(["what", "meshd", "peer", "the peer is"], ([c.what, c.ours.text, c.peers.text, c.peer] for c in rows))
