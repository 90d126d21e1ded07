# SPDX-License-Identifier: GPL-2.0-or-later
"""Seeds draw everything, and a failing plan can be stored and shortened."""
import pytest

from . import pairs
from .plan import ENCRYPT, KINDS, NAT, NEEDS_THIS_RELEASE, PUBLIC_LINK, WORKER, Plan, Step, draw
from .shorten import shorter
from .stacks import Stack
from .steps import STEPS


def test_a_seed_has_one_plan() -> None:
    short, long = draw(7, 3), draw(7, 6)
    assert short == draw(7, 3) == Plan.parse(short.text()) != draw(8, 3)
    assert short.stacks == long.stacks and long.steps[:len(short.steps)] == short.steps != long.steps


@pytest.mark.parametrize("text, error", [("", "Expecting value"), ("[]", "indices"), ("{}", "lacks 'stacks'")])
def test_other_text_is_no_plan(text: str, error: str) -> None:
    with pytest.raises(ValueError, match=error):
        Plan.parse(text)


@pytest.mark.parametrize("word", ["IPv6", "nft", "shop", "pods", "drain"])
def test_a_misspelt_word_is_refused(word: str) -> None:
    text = Plan(1, ("IPv6",), ("ebpf", "ebpf", "nft"), (Stack("shop", ("pods",)),), (Step("drain", node=1),)).text()
    with pytest.raises(ValueError, match=f"'{word}x' is no "):
        Plan.parse(text.replace(word, word + "x"))


def test_all_pairs_get_their_turn() -> None:
    plans = [draw(seed, 6) for seed in range(1000)]
    assert set().union(*(pairs.met(plan, plan.groups()) for plan in plans)) == pairs.among(pairs.WORDS) - {frozenset(("upgrade", NEEDS_THIS_RELEASE))}
    assert STEPS.keys() == KINDS.keys()


def test_only_one_machine_is_taken_at_a_time() -> None:
    groups = [group for seed in range(200) for group in draw(seed, 6).groups()]
    assert max(sum(KINDS[step.kind].machines for step in group) for group in groups) == 1
    assert max(map(len, groups)) == 3


def test_only_plans_with_links_meet_encryption() -> None:
    for plan in (draw(seed, 6) for seed in range(200)):
        kinds = [step.kind for step in plan.steps]
        assert Plan.parse(plan.text()) == plan
        assert ("nft" in plan.drivers) != bool(plan.links)
        assert plan.links or ENCRYPT not in kinds
        assert NAT in plan.links or all(step.node != WORKER for step in plan.steps)
        assert kinds.count("upgrade") in (0, len(plan.drivers) + (NAT in plan.links))
        assert ENCRYPT not in kinds or "upgrade" not in kinds[kinds.index(ENCRYPT):]


def test_a_link_needs_nodes_that_can_encrypt() -> None:
    with pytest.raises(ValueError, match="the nft driver cannot encrypt"):
        Plan.parse(Plan(1, (PUBLIC_LINK,), ("ebpf", "ebpf", "nft"), (Stack("shop", ()),), ()).text())


def test_the_report_names_what_has_not_met() -> None:
    shop, blog = Stack("shop", ("pods",)), Stack("blog", ("sleep",))
    plan = Plan(1, (), (), (shop, blog), (Step("scale", "shop"), Step("drain"), Step("prune")))
    head, *rows = pairs.report(pairs.met(plan, plan.groups())).splitlines()
    assert head.startswith("8 of ") and "not drawn at all: deploy, " in rows[0]
    assert rows[-2:] == ["  scale: sleep", "  pods: sleep"]


def test_shortening_leaves_what_the_failure_needs() -> None:
    needed = Step("back up"), Step("drain", node=1)
    others = tuple(Step("scale", "shop", "web", number=n) for n in range(9))
    plan = Plan(1, ("IPv6", "short DNS timeouts"), (), (Stack("shop", ("pods", "sleep", "jobs")), Stack("blog", ("sleep",))),
                (*others[:3], needed[0], *others[3:], needed[1]))

    def fails(p: Plan) -> bool:
        return set(needed) <= set(p.steps) and "IPv6" in p.features and any(s.has("pods") for s in p.stacks)

    *_, shortest = shorter(plan, fails)
    assert shortest == Plan(1, ("IPv6",), (), (Stack("shop", ("pods",)),), needed)
