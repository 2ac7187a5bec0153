"""An app with a patch, a cdk8s-plus workload and a local Helm chart."""

from pathlib import Path

import cdk8s
import cdk8s_plus_35 as kplus

from charts_py import Region, RegionApp


def build(region: Region) -> RegionApp:
    app = RegionApp(region)

    # Patch NovaCron's own objects.
    app.core.consensus.stateful_set.add_json_patch(cdk8s.JsonPatch.add("/spec/minReadySeconds", 30))

    # Add your own charts. Argo CD syncs each one with its own Application.
    chart = cdk8s.Chart(app, "reports", namespace="reports")
    kplus.Namespace(
        chart,
        "namespace",
        metadata=cdk8s.ApiObjectMetadata(
            name="reports", labels={"pod-security.kubernetes.io/enforce": "baseline"}
        ),
    )
    job = kplus.CronJob(
        chart,
        "daily",
        metadata=cdk8s.ApiObjectMetadata(name="daily-report"),
        schedule=cdk8s.Cron.daily(),
        service_account=kplus.ServiceAccount(chart, "account"),
    )
    job.add_container(
        image="quay.io/curl/curl:8.16.0",
        args=["--fail", app.core.api.url],
        security_context=kplus.ContainerSecurityContextProps(user=1000),
    )

    # Add the NetworkPolicy and the mesh authorization that the job needs to reach the API.
    app.core.api.allow_from(job)

    # Render a Helm chart into the same namespace. Its objects are validated like all others.
    cdk8s.Helm(
        chart,
        "cache",
        chart=str(Path(__file__).parent / "cache"),
        release_name="cache",
        values={"megabytes": 256 if region.environment == "production" else 64},
    )
    return app
