# SPDX-License-Identifier: Apache-2.0
# Opens TCP connections concurrently, and prints host, port, exit status and message for each one that fails.
# Arguments: the tool that look.sh found, a timeout in seconds, and host port host port...
tool=$1 seconds=$2
shift 2
dial() {
	case $tool in
	bash) BASH_ENV= timeout "$seconds" bash --norc -c ': </dev/tcp/"$0"/"$1"' "$1" "$2" ;;
	nc-z) timeout "$seconds" nc -v -z "$1" "$2" ;;
	nc-e) timeout "$seconds" nc "$1" "$2" -e true ;;
	esac
}
while [ $# -ge 2 ]; do
	{ message=$(dial "$1" "$2" 2>&1) || { status=$? && set -f && echo "$1 $2 $status " $message; }; } &
	shift 2
done
wait
