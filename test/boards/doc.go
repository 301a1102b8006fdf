// SPDX-License-Identifier: Apache-2.0

// Package boards runs the manual's commands on four hosts that differ in locale, login shell, mount options, naming
// and NAT. Each host is a set of Linux namespaces with its own disk, systemd, sshd, sudo and Avahi. A second test
// keeps sensors running on such hosts through power cuts, failing cards and wrong clocks.
package boards
