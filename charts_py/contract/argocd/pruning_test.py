import pytest

from charts_py.contract import labels
from charts_py.contract.argocd import objects, pruning
from charts_py.contract.argocd.application import RESOURCES_FINALIZER, ArgoApplication


def annotated(annotations, kind="ConfigMap"):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": "web", "annotations": annotations}}


def application(*options, automated=None, **metadata):
    policy = {"automated": automated or {"prune": True}, "syncOptions": list(options)}
    return ArgoApplication(
        manifest={"metadata": {"name": "shop", **metadata}, "spec": {"syncPolicy": policy}}
    )


@pytest.mark.parametrize(
    ("annotations", "is_hook", "phases", "is_delete_hook"),
    [
        ({}, False, ["Sync"], False),
        ({labels.HOOK: "Skip"}, False, [], False),
        ({labels.HOOK: "PostSync, PreSync"}, True, ["PreSync", "PostSync"], False),
        ({labels.HOOK: "PostSync", labels.HELM_HOOK: "pre-install"}, True, ["PostSync"], False),
        ({labels.HOOK: "PostDelete", labels.HELM_HOOK: "pre-install"}, True, ["PreSync"], True),
        ({labels.HELM_HOOK: "crd-install"}, False, ["Sync"], False),
        ({labels.HELM_HOOK: "test"}, True, [], False),
        ({labels.HELM_HOOK: "pre-delete"}, True, [], True),
    ],
)
def test_hook_annotations_decide_the_phases(annotations, is_hook, phases, is_delete_hook):
    manifest = annotated(annotations)
    assert objects.is_hook(manifest) == is_hook
    assert objects.sync_phases(manifest) == phases
    assert objects.is_delete_hook(manifest) == is_delete_hook


@pytest.mark.parametrize(
    ("own", "default", "deleted", "needs_confirmation"),
    [
        ("", "", True, False),
        ("", "Prune=false", False, False),
        ("Prune=confirm", "Prune=false", True, True),
        ("Prune=true,Prune=false", "", True, False),
        ("Delete=false", "", True, False),
    ],
)
def test_first_prune_option_of_the_object_overrides_the_application(
    own, default, deleted, needs_confirmation
):
    outcome = pruning.after_removal(annotated({labels.SYNC_OPTIONS: own}), application(default))
    assert (outcome.deleted, outcome.needs_confirmation) == (deleted, needs_confirmation)


def test_disabled_automation_prunes_nothing():
    disabled = application(automated={"prune": True, "enabled": False})
    assert not pruning.after_removal(annotated({}), disabled).deleted


@pytest.mark.parametrize(
    ("finalizer", "deleted"),
    [
        (RESOURCES_FINALIZER, True),
        (f"{RESOURCES_FINALIZER}/background", True),
        (f"{RESOURCES_FINALIZER}/foreground", True),
        (f"{RESOURCES_FINALIZER}/other", False),
        ("pre-delete-finalizer.argocd.argoproj.io", False),
    ],
)
def test_only_a_resources_finalizer_deletes_objects_and_it_ignores_prune_false(finalizer, deleted):
    manifest = annotated({labels.SYNC_OPTIONS: "Prune=false"})
    assert pruning.after_deletion(manifest, application(finalizers=[finalizer])).deleted == deleted


@pytest.mark.parametrize(
    "manifest",
    [
        annotated({labels.SYNC_OPTIONS: "Delete=false"}),
        annotated({"helm.sh/resource-policy": "keep"}),
        annotated({}, "CustomResourceDefinition"),
    ],
)
def test_cascading_deletion_keeps_protected_objects_and_crds(manifest):
    assert not pruning.after_deletion(manifest, application(finalizers=[RESOURCES_FINALIZER])).deleted


def test_application_identity_includes_the_namespace():
    assert application(namespace="team-a").identity != application(namespace="team-b").identity
    assert application().identity == application(namespace="argocd").identity
