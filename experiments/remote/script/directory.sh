# SPDX-License-Identifier: Apache-2.0
# Defines "directory", which tests a directory, or its nearest existing parent, by running a temporary file there.
# It sets and prints the state and the free kB, and prints the type of the file system and the path.
trial=
trap 'rm -f "$trial"' EXIT
trap 'exit 1' HUP INT TERM PIPE
directory() {
	existing=$1 state=read-only
	while [ ! -d "$existing/" ]; do existing=${existing%/*}; done
	if trial=$(mktemp "$existing/.edgebft-check.XXXXXX") && echo '#!/bin/sh' >"$trial"; then
		chmod 700 "$trial" && "$trial" && state=ok || state=noexec
	fi
	rm -f "$trial"
	free=$(df -Pk "$existing/" | awk 'NR == 2 { print $4 }')
	printf 'directory %s %s %s %s\n' "$state" "$free" "$(stat -f -c %t "$existing/")" "$1"
} 2>/dev/null
