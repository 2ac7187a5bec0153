import asyncio
from contextlib import asynccontextmanager

import pytest

from dwcp_runtime.operator.kube import informer as informer_module
from dwcp_runtime.operator.kube.client import Kube, KubeError
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import PODS
from tests.fakes.kubernetes import Kubernetes, refusal
from tests.operator.fake_region import until


def pod(name, **labels):
    return {"metadata": {"name": name, "labels": labels}}


@asynccontextmanager
async def following(tmp_path, **times):
    """A server that has one pod, and an informer of its pods that has found it."""
    server = Kubernetes()
    await server.put(PODS.path, pod("a"))
    async with server.served(tmp_path) as where:
        kube = Kube(where, **times)
        informer = Informer(kube, PODS, changed=lambda: None)
        running = asyncio.create_task(informer.run())
        try:
            await asyncio.wait_for(informer.synced.wait(), 10)
            yield server, informer, kube
        finally:
            running.cancel()
            await asyncio.gather(running, return_exceptions=True)
            await kube.close()


async def test_a_watch_that_ends_in_peace_goes_on_where_it_was(tmp_path):
    async with following(tmp_path) as (server, informer, _kubernetes):
        await server.end_watches()
        await server.put(PODS.path, pod("b"))
        await until(lambda: "b" in informer.objects)
        assert informer.lists == 1


async def test_a_server_that_ends_every_watch_at_once_is_not_flooded_with_more(tmp_path):
    async with following(tmp_path) as (server, informer, kube):
        begun, watch = [], kube.watch
        kube.watch = lambda *asked: begun.append(asked) or watch(*asked)
        server.curt = True
        await server.end_watches()
        await asyncio.sleep(1)
        assert 1 < len(begun) < 10
        server.curt = False
        await server.put(PODS.path, pod("b"))
        await until(lambda: "b" in informer.objects)


async def test_a_version_that_the_server_has_forgotten_means_reading_all_anew(tmp_path):
    async with following(tmp_path) as (server, informer, _kubernetes):
        server.silent = server.forgets = True
        await server.delete(PODS.path, "a")
        await server.end_watches()
        await until(lambda: not informer.objects)
        server.forgets = False
        assert informer.lists > 1


async def test_a_watch_that_says_nothing_for_too_long_is_begun_anew(tmp_path):
    async with following(tmp_path, silence_seconds=0.3) as (server, informer, _kubernetes):
        server.silent = True
        await server.put(PODS.path, pod("b"))
        await until(lambda: "b" in informer.objects)


async def test_an_own_write_is_known_at_once_and_never_undone_by_older_news(tmp_path):
    async with following(tmp_path) as (server, informer, kube):
        server.silent = True
        written = await kube.merge(PODS.one("a"), {"metadata": {"labels": {"mine": "yes"}}}, version="101")
        informer.learn(written)
        assert informer.objects["a"]["metadata"]["labels"] == {"mine": "yes"}
        server.silent = False
        await server.put(PODS.path, pod("b"))
        await until(lambda: "b" in informer.objects)
        assert informer.objects["a"]["metadata"]["labels"] == {"mine": "yes"}


async def test_a_large_object_fits_into_a_watch(tmp_path):
    async with following(tmp_path) as (server, informer, _kubernetes):
        await server.put(PODS.path, pod("large", text="x" * 3_000_000))
        await until(lambda: "large" in informer.objects)


async def test_after_a_429_nothing_is_sent_for_as_long_as_the_server_asks_for(tmp_path):
    async with following(tmp_path) as (server, _informer, kube):
        server.answers.append(refusal(429, "slow down", **{"Retry-After": "1"}))
        with pytest.raises(KubeError, match="slow down"):
            await kube.get(PODS.path)
        begun = asyncio.get_running_loop().time()
        await asyncio.gather(kube.get(PODS.path), kube.find(PODS.one("a")))
        assert asyncio.get_running_loop().time() - begun >= 0.95


async def test_an_error_says_what_was_asked_and_never_the_token(tmp_path):
    async with following(tmp_path) as (server, _informer, kube):
        server.answers.append(refusal(403, "pods is forbidden"))
        with pytest.raises(KubeError) as refused:
            await kube.get(PODS.path)
        assert str(refused.value) == f"GET {PODS.path}: 403 pods is forbidden"
        server.answers.append(refusal(500, ""))
        with pytest.raises(KubeError, match="500"):
            await kube.get(PODS.path)


async def test_only_a_watch_that_stays_broken_is_logged_and_that_once(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(informer_module, "LONGEST_PAUSE_SECONDS", 0.1)
    caplog.set_level("INFO")

    def said():
        return [record.getMessage() for record in caplog.records if "watch" in record.getMessage()]

    async with following(tmp_path, silence_seconds=0.2) as (server, informer, _kubernetes):
        # An API server that has nothing to tell may say nothing at all.
        await until(lambda: informer.lists >= 4)
        assert said() == []
        server.forbidden.add(PODS.path)
        await until(lambda: said() == ["watch-failed"])
        await asyncio.sleep(1)
        assert said() == ["watch-failed"]
        server.forbidden.clear()
        await until(lambda: said() == ["watch-failed", "watch-recovered"])
