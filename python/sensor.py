# SPDX-License-Identifier: Apache-2.0
"""Appends power readings to the ledger. Reads one number of watts per line from standard input."""
import argparse
import sys
from pathlib import Path

from marketplace import Device, Portal, Refused

WATTS = 1  # from the units in /v1/vocabulary

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("key", type=Path, help="the device's private key file")
parser.add_argument("portals", help="portal URLs, separated by commas")
args = parser.parse_args()

try:
    device = Device(Portal(args.portals), bytes.fromhex(args.key.read_text()))
    for line in sys.stdin:
        try:
            watts = round(float(line))
        except (ValueError, OverflowError):
            print(f"skipping {line.strip()!r}: not a number", file=sys.stderr)
            continue
        sequence = device.append(watts, WATTS)  # returns once a certified block contains the reading
        print(f"reading {sequence}: {watts} W", flush=True)
except (OSError, ValueError, Refused) as error:
    sys.exit(f"{args.key}: {error}")
