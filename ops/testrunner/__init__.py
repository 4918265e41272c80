"""The program behind ops/test.sh.

`catalog` lists the suites, `selection` turns names into jobs, `build` compiles what those need, `scheduler` runs them from one
queue, and `summary` reports. It uses only the standard library, because it starts before any tool is installed.
"""
