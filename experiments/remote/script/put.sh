# SPDX-License-Identifier: Apache-2.0
# Takes a tar archive with the files 0, 1, 2, ... from the standard input, and puts each into its place, whole or not at all.
# They belong to whom their directories belong. Nothing is replaced before everything has arrived.
# Arguments: the unit's state directory; then for each file its place, its mode, and the SHA-256 of what has to arrive.
set -eu
# This is systemd's layout. systemd would move a plain directory there, but cannot do so across file systems.
if [ ! -e "$1" ]; then
	ln -sfn "private/${1##*/}" "$1"
	mkdir -p "/var/lib/private/${1##*/}"
	chmod 700 /var/lib/private "/var/lib/private/${1##*/}"
fi
arrived=$1/arriving
shift
trap 'rm -rf "$arrived"' EXIT
[ -d "$arrived" ] || { mkdir -p "$arrived" && chmod 700 "$arrived"; }
tar -xf - -C "$arrived"
n=0
for x; do
	if [ $((n % 3)) = 2 ] && [ "$(sha256sum <"$arrived/$((n / 3))" | cut -d' ' -f1)" != "$x" ]; then
		echo "file $((n / 3)) arrived incomplete" >&2
		exit 1
	fi
	n=$((n + 1))
done
n=0
while [ $# -gt 0 ]; do
	dir=$(dirname "$1")
	if [ ! -d "$dir" ]; then
		mkdir -p "$dir"
		chown "$(stat -c %u:%g "$dir/..")" "$dir"
	fi
	(umask 077 && cat "$arrived/$n" >"$1.new")
	chown "$(stat -c %u:%g "$dir/.")" "$1.new"
	chmod "$2" "$1.new"
	sync "$1.new" 2>/dev/null || sync
	mv -f "$1.new" "$1"
	n=$((n + 1))
	shift 3
done
