"""The error for a framework that lacks something that its backend needs."""

from importlib import metadata

__all__ = ["unsupported"]


def unsupported(package: str, oldest: str) -> str:
    """Returns the text of the error."""
    try:
        installed = f"{package} {metadata.version(package)}"
    except metadata.PackageNotFoundError:
        installed = f"this version of {package}"
    return f"gossip does not support {installed}; run: pip install '{package}>={oldest}'"
