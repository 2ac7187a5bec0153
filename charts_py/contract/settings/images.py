"""Settings of the container images: their registry, their tags and, optionally, their digests."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar, Final, Literal

from charts_py.contract import names, third_party
from charts_py.contract.image_reference import Image
from charts_py.contract.schema.patterns import IMAGE_DIGEST, IMAGE_REGISTRY, IMAGE_TAG, SEMVER
from charts_py.contract.schema.setting import CelRule, optional, setting, setting_keys
from charts_py.contract.settings import conditions

ARCHITECTURES: Final = ("amd64", "arm64")
"""The values of `images.architecture`."""


@dataclass(frozen=True, kw_only=True)
class ImagePin:
    """Tag and digest of one container image."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("tag",),
            message="`latest` can point to a different image at any time; set the tag of the version that "
            "you tested",
            cel="!has(self.tag) || self.tag != 'latest'",
        ),
    )

    tag: str | None = optional(
        "Tag of the container image. `latest` is not allowed.", "the NovaCron version", pattern=IMAGE_TAG
    )
    digest: str | None = optional(
        "Digest of the container image, as `sha256:...`. It takes precedence over the tag.",
        pattern=IMAGE_DIGEST,
    )


@dataclass(frozen=True, kw_only=True)
class Images:
    """Registry, tags and digests of the container images."""

    registry: str | None = optional(
        "Registry and path that are prefixed to NovaCron's image names. For example, "
        "`registry.example.com/platform` gives `registry.example.com/platform/novacron/api`. Without it, "
        "nodes never pull these images, so you must load them.",
        pattern=IMAGE_REGISTRY,
    )
    flat: bool = setting(
        "Whether to use image names such as `novacron-api` instead of `novacron/api`, for registries that "
        "do not support nested repositories.",
        default=False,
    )
    version: str | None = optional(
        "NovaCron version that the tags and digests under `images` belong to. `novacron release` sets it. "
        "Regions that run another version ignore those tags and digests.",
        "the `version` next to `images`",
        pattern=SEMVER,
    )
    architecture: Literal["amd64", "arm64"] | None = optional(
        "CPU architecture of NovaCron's images, which must be that of the nodes. `novacron images` builds "
        "for it, Karpenter launches such nodes, and `novacron doctor --cluster` compares it with the nodes. "
        "Omit it for multi-architecture images; Karpenter then launches amd64 nodes."
    )
    others: Literal["public", "registry"] = setting(
        "Where third-party images such as PostgreSQL's are pulled from: `public` uses their public "
        "registries, and `registry` uses a mirror at `images.registry` with the same paths.",
        default="public",
        only_if=(conditions.REGISTRY,),
    )
    api: ImagePin = setting("Tag and digest of the regional API's image.", default_factory=ImagePin)
    consensus: ImagePin = setting("Tag and digest of the consensus (etcd) image.", default_factory=ImagePin)
    dwcp_network: ImagePin = setting(
        "Tag and digest of the image of the DWCP node agents and the replica store.", default_factory=ImagePin
    )
    operator: ImagePin = setting("Tag and digest of the operator image.", default_factory=ImagePin)

    def of_others(self, image: str) -> str:
        """Return the reference to pull a third-party image from, which is in the mirror if one is configured.

        An image that the fleet file names itself is returned unchanged.
        """
        if self.registry is None or self.others == "public" or image not in third_party.IMAGES:
            return image
        path = image.removeprefix(f"{Image.parse(image).registry}/")
        return f"{self.registry}/{path.replace('/', '-') if self.flat else path}"

    def reference(self, image: str, version: str) -> str:
        pin: ImagePin = getattr(self, image.replace("-", "_"))
        name = f"{names.PRODUCT}{'-' if self.flat else '/'}{image}:{pin.tag or version}"
        path = f"{self.registry}/{name}" if self.registry else name
        return f"{path}@{pin.digest}" if pin.digest else path


IMAGES: Final = {
    name.replace("_", "-"): key
    for name, key in setting_keys(Images)
    if name not in ("registry", "flat", "others", "version", "architecture")
}
"""Maps the name of each NovaCron image to the key under `images` that pins its tag and digest."""
