"""The parts of a default that call the engines: preview, funds check and transfers."""
