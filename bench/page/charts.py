# SPDX-License-Identifier: GPL-2.0-or-later
"""Draws groups of horizontal bars as SVG. The background is white, so a dark page shows them too."""
from collections.abc import Mapping
from html import escape

from stored import Figure

WIDTH, LEFT, RIGHT, LINE = 740, 260, 80, 20
DARK, LIGHT, PEER = "#1f6fb2", "#86b6de", "#9a9a9a"
COLOURS = {"eBPF": DARK, "meshd": DARK, "XDP": DARK, "tc": DARK, "nft": LIGHT}  # by a bar's name up to its comma


def text(x: float, y: int, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y}"{style}>{escape(words.replace("`", ""), quote=False)}</text>'


def bars(title: str, groups: Mapping[str, Mapping[str, Figure]]) -> str:
    """Bars with the same unit have one scale, which begins at zero."""
    figures = [figure for group in groups.values() for figure in group.values()]
    longest = {unit: max(f.value for f in figures if f.unit == unit) for unit in {f.unit for f in figures}}
    parts, y = [text(12, 26, title, ' font-size="15" font-weight="bold"')], 32
    for heading, group in groups.items():
        y += LINE + 8
        parts.append(text(12, y, heading, ' font-weight="bold"'))
        for name, figure in group.items():
            y += LINE
            length = (WIDTH - LEFT - RIGHT) * figure.value / longest[figure.unit]
            parts += [text(LEFT - 8, y, name, ' text-anchor="end"'),
                      f'<rect x="{LEFT}" y="{y - 12}" width="{length:.1f}" height="15" fill="{COLOURS.get(name.split(",")[0], PEER)}"/>',
                      text(LEFT + length + 6, y, figure.text)]
    size = f'width="{WIDTH}" height="{y + LINE}"'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {WIDTH} {y + LINE}" font-family="sans-serif" font-size="13" fill="#222">',
                      f'<rect {size} fill="#fff"/>', *parts, "</svg>\n"])
