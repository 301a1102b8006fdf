# SPDX-License-Identifier: Apache-2.0
# Prints how to become root, and runs the script in the argument as root.
if [ "$(id -u)" = 0 ]; then
	echo root yes
	sh -c "$1"
else
	sudo -n sh -c "export LC_ALL=C; echo root sudo -n; $1" 2>/dev/null || echo root false
fi
