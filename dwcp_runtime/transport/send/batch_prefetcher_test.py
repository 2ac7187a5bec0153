import asyncio

from dwcp_runtime.transport.send.batch_prefetcher import PORTIONS, LookAhead
from dwcp_runtime.transport.send.listing import Portion


async def test_what_has_been_found_comes_at_once_and_only_a_few_are_looked_for():
    looks = []

    def look():
        looks.append(asyncio.get_running_loop().create_future())
        return looks[-1]

    ahead = LookAhead(look)
    assert len(looks) == PORTIONS
    for number in range(3):
        looks[number].set_result(Portion(typed=[number]))
    assert (await ahead.next()).typed == [0]
    assert (await ahead.next(all_found=True)).typed == [1, 2]
    assert len(looks) == PORTIONS + 3
    looks[3].set_result(Portion(typed=[3]))
    looks[4].set_result(None)
    assert (await ahead.next(all_found=True)).typed == [3]
    assert await ahead.next() is await ahead.next() is None
    await ahead.close()
    assert all(each.done() for each in looks)
