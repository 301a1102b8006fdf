# SPDX-License-Identifier: Apache-2.0
# Prints a tar archive of the portal's device descriptions, display names and broker key.
set -eu
cd /var/lib/edgebft-portal/node
find . -name broker.key -o -name '*.td.json' -o -name '*.name' | cut -c3- | tar -cf - -T -
