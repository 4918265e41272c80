"""One container as the manual runs it, with Podman for Docker."""

from release import MANUAL
from testkit.kubernetes import Kubernetes, Shell

# There is no systemd, and higher limits would need CAP_SYS_RESOURCE.
PODMAN_SETTINGS = """[containers]
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
runtime = "runc"
"""


def test_a_new_container_finds_the_data_in_the_volume(kubernetes: Kubernetes) -> None:
    folder = kubernetes.home / "container"
    folder.mkdir()
    (folder / "containers.conf").write_text(PODMAN_SETTINGS)
    commands = MANUAL.blocks("Run one container")[0]
    with Shell(kubernetes.machines[1], folder) as shell:
        shell.run(f"""export CONTAINERS_CONF=$PWD/containers.conf
            docker() {{ podman "$@"; }}
            docker load --input {kubernetes.images[0]}""")
        shell.run(commands)
        shell.run("""printf kept | holdfast put app/db - -e production
            docker healthcheck run holdfast
            docker stop holdfast""")
        assert shell.run("docker inspect --format '{{.State.ExitCode}}' holdfast").strip() == "0"
        assert not (folder / "kit/node1/data").exists()
        assert list((kubernetes.machines[1].home / "lib/containers/storage/volumes/holdfast/_data/data").iterdir())

        shell.run("docker rm holdfast\n" + commands[commands.index("docker run -d") :])
        assert "kept" in shell.run("holdfast get app/db -e production -o raw | cat")
        shell.run("docker rm --force holdfast")
