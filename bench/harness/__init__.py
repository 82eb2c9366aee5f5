"""What every case uses: programs built or known to be missing, runs in turn, tables, plots."""

import sys
from pathlib import Path

# For tests/rig.
sys.path.append(str(Path(__file__).resolve().parents[2] / "tests"))
