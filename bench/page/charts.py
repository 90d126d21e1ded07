# SPDX-License-Identifier: GPL-2.0-or-later
"""Draws groups of horizontal bars as SVG. The background is white, so a dark page shows them too."""
from collections.abc import Callable, Mapping
from html import escape

WIDTH, LEFT, RIGHT, LINE = 720, 150, 80, 20
COLOURS = {"eBPF": "#1f6fb2", "meshd": "#1f6fb2", "nft": "#86b6de"}  # by the first word of a bar's name
PEER = "#9a9a9a"


def text(x: float, y: int, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y}"{style}>{escape(words, quote=False)}</text>'


def bars(title: str, groups: Mapping[str, Mapping[str, float]], label: Callable[[float], str]) -> str:
    """All bars have one scale, which begins at zero."""
    scale = (WIDTH - LEFT - RIGHT) / max(value for group in groups.values() for value in group.values())
    parts, y = [text(12, 26, title, ' font-size="15" font-weight="bold"')], 32
    for heading, group in groups.items():
        y += LINE + 8
        parts.append(text(12, y, heading, ' font-weight="bold"'))
        for name, value in group.items():
            y += LINE
            parts += [text(LEFT - 8, y, name, ' text-anchor="end"'),
                      f'<rect x="{LEFT}" y="{y - 12}" width="{value * scale:.1f}" height="15" fill="{COLOURS.get(name.split(",")[0], PEER)}"/>',
                      text(LEFT + value * scale + 6, y, label(value))]
    size = f'width="{WIDTH}" height="{y + LINE}"'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {WIDTH} {y + LINE}" font-family="sans-serif" font-size="13" fill="#222">',
                      f'<rect {size} fill="#fff"/>', *parts, "</svg>\n"])
