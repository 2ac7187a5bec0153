"""Review a new add-on, or a new version of Istio or of Kubernetes, in the region `lab/west`."""

from tests.review.small_fleet import FLEET, WEST, SmallFleet


def istio_upgrade(root, *, istio="1.30.8", kubernetes="1.34", code=0):
    """Return the JSON report of a change from the default values of the arguments."""
    region = "  - {name: west, addOns: {metricsServer: {}, istio: {version: %s}}, kubernetes: %s}\n"
    before = region % ("1.30.8", "1.34")

    fleet = SmallFleet.create(root)
    fleet.change(FLEET, WEST, before)
    fleet.set_objects()
    fleet.commit()

    fleet.change(FLEET, before, region % (istio, kubernetes))
    fleet.set_objects()
    return fleet.report(code=code)


def list_an_add_on(root):
    fleet = SmallFleet.create(root)
    fleet.change(FLEET, WEST, "  - {name: west, addOns: {argoRollouts: {}}}\n")
    fleet.set_objects()
    return fleet.report(code=0)
