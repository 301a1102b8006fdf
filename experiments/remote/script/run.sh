# SPDX-License-Identifier: Apache-2.0
# Runs one replica of an experiment at a time, and its gateway if it has one, in a temporary directory. The processes and
# the directory are removed when the input ends, when the disk is full, or after $1 seconds without a heartbeat.
# Prints the directory. Answers each line of input except heartbeats with "ok", or with "no" and the reason.
# $2 is the parent of the directory.
set -u
umask 077
parent=$2 prefix=$2/edgebft-run
[ "$parent" = /var/tmp ] || prefix=$prefix.$(uname -n) # machines may share a home directory
for old in "$prefix".*; do # of scripts that were killed
	[ -d "/proc/${old##*.}" ] || rm -rf "$old"
done 2>/dev/null
dir=$prefix.$$
pids= watchdog=
exec 4>&2
need() { # MB
	free=$(df -Pk "$parent" | awk 'NR == 2 { print int($4 / 1024) }')
	[ "${free:-$1}" -ge "$1" ] || { echo "the disk is full: $free MB are free in $parent, and $1 MB are needed" >&4; exit 1; }
}
runs() { case $(cat "/proc/$1/stat" 2>/dev/null) in '' | *') Z '*) return 1 ;; esac; }
check() {
	for pid in $pids; do
		runs "$pid" || said="no the daemon exited: $(tail -n 2 "$dir/cell/log" | tr '\n' ' ')"
	done
}
end() { # the data is discarded or the crash intended, so there is no orderly shutdown
	[ -n "$pids" ] || return 0
	kill -KILL $pids
	wait $pids
	pids=
} 2>/dev/null
trap 'end; [ -z "$watchdog" ] || kill "$watchdog" 2>/dev/null; rm -rf "$dir"' EXIT
trap 'exit 1' HUP INT TERM PIPE
mkdir -p "$parent"
need 256
mkdir "$dir" && mkfifo "$dir/tie" || exit 1
# sshd takes hours to notice that its client has vanished.
{
	trap 'kill -KILL $!; wait; exit' TERM
	silence=0
	while [ "$silence" -lt "$1" ]; do
		sleep 1 &
		wait
		runs $$ || exit
		if [ -e "$dir/heartbeat" ]; then rm "$dir/heartbeat" && silence=0; else silence=$((silence + 1)); fi
	done
	kill $$
} </dev/null >/dev/null 2>&1 4>&- &
watchdog=$!
exec 3<>"$dir/tie" # if this script is killed, the input of the replica ends
echo "$dir"
while read -r what; do
	said=ok
	case $what in
	heartbeat)
		need 16
		: >"$dir/heartbeat"
		continue
		;;
	start)
		for config in "$dir"/cell/*/node.yaml; do
			"$dir/edgebftd" --config "$config" --end-early --with-parent <"$dir/tie" >>"$dir/cell/log" 2>&1 3>&- 4>&- &
			pids="$pids $!"
		done
		;;
	alive) check ;;
	kill) end ;;
	pause) kill -STOP $pids || said="no the replica is not running" ;;
	resume) kill -CONT $pids || said="no the replica is not running" ;;
	wipe) rm -rf "$dir/cell/node/data" && mkdir "$dir/cell/node/data" || said="no its disk cannot be emptied" ;;
	end)
		need 16
		check
		end
		rm -rf "$dir/cell" || said="no $dir/cell cannot be removed"
		;;
	*) said="no $what is unknown" ;;
	esac
	echo "$said"
done 2>/dev/null
