"""What all Python code that runs real agents shares: the class Agent, its clients, namespaces, and waiting.

It needs nothing but Python. A program puts the folder tests/ on its path, and imports from `rig`.
"""
