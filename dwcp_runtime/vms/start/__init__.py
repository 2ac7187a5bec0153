"""How a machine is started from its copy: files and commands for somebody who runs them. Pure."""
