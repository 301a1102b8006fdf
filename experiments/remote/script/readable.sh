# SPDX-License-Identifier: Apache-2.0
# Prints why a service could not read a file, if it could not. Arguments: the service's state directory, and the file.
[ -s "$2" ] || { echo "is missing or empty"; exit 0; }
case $2 in "$1"/*) ;; *) exit 0 ;; esac
owner() { ls -dLn "$1" | awk '{ print $3 }'; }
case $(ls -dLn "$2") in
????-??-*) [ "$(owner "$1")" = "$(owner "$2")" ] || echo "belongs to another user" ;;
esac
