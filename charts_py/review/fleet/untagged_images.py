"""Find the containers that rely on an entry in `fleet/images/` that their environment lacks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

from charts_py.contract.finding import Finding
from charts_py.contract.image_reference import Image
from charts_py.contract.risks import RiskRule
from charts_py.fleet.image_files import ImageFile, image_file_path, read_image_files
from charts_py.resources.team_images import container_images
from charts_py.review.model import Verdict


def with_missing_entries(verdicts: Sequence[Verdict], fleet: Path) -> list[Verdict]:
    if not any(map(_new_untagged_images, verdicts)):
        return list(verdicts)
    files, _ = read_image_files(fleet)
    return [verdict.with_risks(_risks(verdict, files)) for verdict in verdicts]


def _new_untagged_images(verdict: Verdict) -> list[str]:
    if verdict.built_in or any(risk.rule is RiskRule.IMAGE_TAG_LOST for risk in verdict.risks):
        return []
    added = set(container_images(verdict.new)) - set(container_images(verdict.old))
    images = {image.removesuffix(":latest") for image in added}
    return sorted(image for image in images if image == Image.parse(image).name)


def _risks(verdict: Verdict, files: Sequence[ImageFile]) -> Iterator[Finding]:
    environments = sorted({cluster.partition("/")[0] for cluster in verdict.clusters})
    for image in _new_untagged_images(verdict):
        listed = next((file for file in files if _lists(file, image)), None)
        if listed is None:
            continue
        namespace = verdict.object.namespace or listed.namespace
        existing = _path(listed.namespace, listed.environment)
        missing = ", ".join(_path(namespace, environment) for environment in environments)
        yield Finding(
            RiskRule.IMAGE_TAG_LOST,
            f"pods run the latest {image}, because its entry in {existing} does not apply to them",
            f"add an entry to {missing}",
        )


def _lists(file: ImageFile, image: str) -> bool:
    return any(image in (name, entry.repository) for name, entry in file.entries.items())


def _path(namespace: str, environment: str) -> str:
    return image_file_path(Path("fleet"), namespace, environment).as_posix()
