"""A real Kubernetes on one Linux host, without Docker or a registry. The test kit's README describes it."""

from .cluster import Kubernetes
from .images import REPOSITORY_NAME, VERSION, build_image
from .requirements import missing_requirement
from .shell import Shell

__all__ = ["REPOSITORY_NAME", "VERSION", "Kubernetes", "Shell", "build_image", "missing_requirement"]
