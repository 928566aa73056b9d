"""Runs coroutines as tests, each on a new loop."""
import asyncio
import inspect
import os

from support import PATIENCE

os.environ["BRUIT_IN_MEMORY"] = "1"  # most agents here have no data directory


def pytest_pyfunc_call(pyfuncitem):
    test = pyfuncitem.obj
    if not inspect.iscoroutinefunction(test):
        return None
    problems = []

    async def watched():
        asyncio.get_running_loop().set_exception_handler(lambda _, context: problems.append(context))
        arguments = {name: pyfuncitem.funcargs[name] for name in inspect.signature(test).parameters}
        await asyncio.wait_for(test(**arguments), 4 * PATIENCE)

    asyncio.run(watched())
    assert problems == []
    return True
