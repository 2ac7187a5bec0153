from links import Links

from charts_py import Region, RegionApp


def build(region: Region) -> RegionApp:
    app = RegionApp(region)
    links = Links(app)
    app.core.mesh.expose(links.service, host=f"links.{region.environment}.example.com")
    app.core.secrets.add_secret(links.web, "api", env={"API_TOKEN": "token"})
    app.core.redis.add_user(links.web, env={"REDIS_URL": "uri", "REDIS_CA": "ca.crt", "PREFIX": "prefix"})
    for workload in (links.migration, links.web):
        app.core.postgresql.add_database(workload, env={"DATABASE_URL": "uri"}, mount="/etc/database")
    return app
