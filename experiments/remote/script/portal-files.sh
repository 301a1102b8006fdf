# SPDX-License-Identifier: Apache-2.0
# Prints a tar archive of the portal's device descriptions, display names and broker key.
set -eu
cd /var/lib/edgebft-portal/node
files=$(find . -name broker.key -o -name '*.td.json' -o -name '*.name' | cut -c3-)
if [ -z "$files" ]; then
	head -c 1024 /dev/zero # BusyBox refuses to write an empty archive
elif echo /dev/null | tar -cf - -T - >/dev/null 2>&1; then
	printf '%s\n' "$files" | tar -cf - -T -
else # some builds of BusyBox take the names only as arguments
	set -f
	IFS='
'
	tar -cf - -- $files
fi
