"""The team's own objects. This is plain cdk8s-plus."""

import cdk8s
import cdk8s_plus_35 as kplus

IMAGE = "registry.example.com/team/links"  # fleet/images/links/ has each environment's tag.


class Links(cdk8s.Chart):
    def __init__(self, app: cdk8s.App) -> None:
        super().__init__(app, "links", namespace="links")
        labels = {"pod-security.kubernetes.io/enforce": "baseline"}
        kplus.Namespace(self, "namespace", metadata=cdk8s.ApiObjectMetadata(name="links", labels=labels))

        hook = cdk8s.ApiObjectMetadata(name="migration", annotations={"argocd.argoproj.io/hook": "Sync"})
        deadline = cdk8s.Duration.minutes(10)
        self.migration = kplus.Job(self, "migration", metadata=hook, active_deadline=deadline)
        self.migration.add_container(image=IMAGE, args=["migrate"])

        self.web = kplus.Deployment(self, "web", metadata=cdk8s.ApiObjectMetadata(name="web"), spread=True)
        self.web.add_container(
            image=IMAGE,
            port_number=8080,
            readiness=kplus.Probe.from_http_get("/"),
            liveness=kplus.Probe.from_tcp_socket(),
            lifecycle=kplus.ContainerLifecycle(pre_stop=kplus.Handler.from_command(["sleep", "5"])),
        )
        self.web.node.add_dependency(self.migration)
        self.service = self.web.expose_via_service()
