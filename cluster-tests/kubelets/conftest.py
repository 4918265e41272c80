"""All tests share one Kubernetes. Each starts without the namespace `holdfast`, which the manual uses."""

from collections.abc import Iterator

import pytest
from release import Release
from testkit.kubernetes import Kubernetes, build_image, missing_requirement


@pytest.fixture(scope="session")
def kubernetes() -> Iterator[Kubernetes]:
    if missing := missing_requirement():
        pytest.skip(f"NOT CHECKED: the image and the chart on real kubelets; it needs {missing}")
    with Kubernetes([build_image()]) as kubernetes:
        yield kubernetes


@pytest.fixture
def release(kubernetes: Kubernetes) -> Iterator[Release]:
    with Release(kubernetes) as release:
        yield release
