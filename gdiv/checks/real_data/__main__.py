"""Fetch some sets of real data, by default all, and print their paths."""

import argparse
import sys

from gdiv.base.errors import FixableError
from gdiv.checks.real_data.sets import SETS, fetch_set

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", default=SETS, metavar="SET", help=", ".join(SETS))
    try:
        for name in parser.parse_args().names:
            print(fetch_set(name))
    except FixableError as error:
        sys.exit(f"gdiv: {error}")
