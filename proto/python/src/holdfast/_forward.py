"""Exposes the coroutines of `_api` as methods of the public classes, with their signatures and docstrings."""

import functools
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator
from contextlib import AbstractAsyncContextManager, AbstractContextManager, contextmanager
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar

from ._runtime import T, run_blocking

P = ParamSpec("P")
Api = TypeVar("Api")

# pyright: reportPrivateUsage=false


class Wrapper(Generic[Api]):
    def __init__(self, api: Api) -> None:
        self._api = api


def blocking(method: Callable[Concatenate[Api, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate[Wrapper[Api], P], T]:
    @functools.wraps(method)
    def call(self: Wrapper[Api], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run_blocking(method(self._api, *args, **kwargs))

    return call


def awaitable(
    method: Callable[Concatenate[Api, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Wrapper[Api], P], Coroutine[Any, Any, T]]:
    @functools.wraps(method)
    async def call(self: Wrapper[Api], /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await method(self._api, *args, **kwargs)

    return call


def blocking_iterator(
    method: Callable[Concatenate[Api, P], AsyncGenerator[T, None]],
) -> Callable[Concatenate[Wrapper[Api], P], Generator[T, None, None]]:
    @functools.wraps(method)
    def call(self: Wrapper[Api], /, *args: P.args, **kwargs: P.kwargs) -> Generator[T, None, None]:
        items = method(self._api, *args, **kwargs)
        try:
            while True:
                yield run_blocking(items.__anext__())
        except StopAsyncIteration:
            return
        finally:
            run_blocking(items.aclose())

    return call


def blocking_context(
    method: Callable[Concatenate[Api, P], AbstractAsyncContextManager[T]],
) -> Callable[Concatenate[Wrapper[Api], P], AbstractContextManager[T]]:
    @contextmanager
    @functools.wraps(method)
    def call(self: Wrapper[Api], /, *args: P.args, **kwargs: P.kwargs) -> Generator[T, None, None]:
        context = method(self._api, *args, **kwargs)
        entered = run_blocking(context.__aenter__())
        try:
            yield entered
        except BaseException as error:
            if not run_blocking(context.__aexit__(type(error), error, error.__traceback__)):
                raise
        else:
            run_blocking(context.__aexit__(None, None, None))

    return call


def async_iterator(
    method: Callable[Concatenate[Api, P], AsyncGenerator[T, None]],
) -> Callable[Concatenate[Wrapper[Api], P], AsyncGenerator[T, None]]:
    @functools.wraps(method)
    def call(self: Wrapper[Api], /, *args: P.args, **kwargs: P.kwargs) -> AsyncGenerator[T, None]:
        return method(self._api, *args, **kwargs)

    return call
