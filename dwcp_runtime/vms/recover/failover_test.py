import random
from dataclasses import replace

from charts_py.contract.settings.dwcp import Recovery, RecoveryGroup
from dwcp_runtime.api.models.recovery import Begun, Machine
from dwcp_runtime.vms.recover.failover import NotedStart, chosen, groups, is_ready, own
from dwcp_runtime.vms.recover.hypervisor import Domain
from dwcp_runtime.vms.recovery_points.start_order import group

MARKS = [f"{number:032x}" for number in range(4)]


def machine(name, **fields):
    known = {"called": name, "group": 1, "uuid": None, "point": "p", "age": 1.0, "why": None}
    return Machine(**{"name": name, "takeover": None, **known, **fields})


def domain(name, *starts, uuid="other"):
    return Domain(name=name, uuid=uuid, starts=starts, is_on=True, definition="")


def test_each_machine_starts_once_in_the_first_group_that_names_it():
    chance = random.Random(1)
    names = [f"{kind}-{number}" for kind in ("db", "web", "dns") for number in range(4)]
    for _ in range(300):
        patterns = ["*", "db-*", "web-[01]", "dns-3", "?-x", "*-2", *chance.sample(names, 3)]
        order = [chance.sample(patterns, chance.randint(1, 3)) for _ in range(chance.randint(0, 4))]
        wanted = Recovery(order=tuple(RecoveryGroup(machines=tuple(each)) for each in order))
        told = [machine(name, group=group(wanted, [name])) for name in chance.sample(names, len(names))]
        started = groups(told)
        assert sorted(each.name for some in started for each in some) == sorted(names)
        for name, number in ((each.name, each.group) for each in told):
            before = [each for some in order[: number - 1] for each in some]
            assert not chosen([machine(name)], before) or not before
            assert number > len(order) or chosen([machine(name)], order[number - 1])
        assert [some[0].group for some in started] == sorted({each.group for each in told})


def test_two_machines_of_one_name_are_told_apart_by_their_names_at_the_region():
    both = [machine("db"), machine("db@kvm-2.example", called="db")]
    assert chosen(both, ["db@*"]) == both[1:]
    assert chosen(both, ["db"]) == both


def test_a_neighbour_with_the_name_or_the_mark_of_a_machine_is_not_the_machine():
    web = machine("web", uuid="web's", takeover=Begun(at="", by="ann", point="p", start=MARKS[0]))
    mine = domain("web-renamed", MARKS[1], MARKS[0], uuid="web's")
    neighbours = [
        domain("web"),
        domain("web", MARKS[2]),
        domain("web-clone", MARKS[1], MARKS[0]),
        domain("web", uuid="web's"),
        domain("web", MARKS[0], MARKS[3], uuid="web's"),
    ]
    assert own(web, neighbours, [MARKS[0]]) is None
    assert own(web, [*neighbours, mine], [MARKS[0]]) == mine
    # A machine that was no libvirt's gets another UUID here.
    assert own(replace(web, uuid="qemu's"), [domain("web", MARKS[0])], [MARKS[0]]) is not None


def test_only_a_machine_that_is_whole_goes_on_from_its_disks_here():
    web = machine("web")
    note = NotedStart(point="p", start=MARKS[0], folder="/images/web", is_ready=True)
    cut = replace(note, is_ready=False)
    off = replace(domain("web", MARKS[0]), is_on=False)
    paused = replace(off, is_on=True, is_paused=True)
    told = replace(web, takeover=Begun(at="", by="ann", point="p", start=MARKS[0]))
    assert is_ready(web, off, note) and not is_ready(web, off, cut)
    assert is_ready(web, paused, note) and not is_ready(web, paused, cut)
    assert is_ready(web, domain("web", MARKS[0]), cut)
    assert is_ready(told, off, cut)
    # The region has a newer copy since.
    assert not is_ready(replace(web, point="q"), off, note)
