"""Another name for `gossip._absent_seeds`. Released tests patch that module under this name."""

import sys

from .. import _absent_seeds
from .._absent_seeds import tolerate_absent_seeds

__all__ = ["tolerate_absent_seeds"]

sys.modules[__name__] = _absent_seeds
