# SPDX-License-Identifier: Apache-2.0
# Tests the default directory of experiments, and the alternatives unless it is usable. Argument: the needed kB.
directory /var/tmp
[ "$state" = ok ] && [ "${free:-0}" -ge "$1" ] && exit
for dir in "${TMPDIR:-}" "${HOME:-}" /tmp /dev/shm; do
	case $dir in /*) [ ! -d "$dir" ] || directory "$dir" ;; esac
done
