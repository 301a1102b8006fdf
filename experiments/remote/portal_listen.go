// SPDX-License-Identifier: Apache-2.0

package remote

import "net"

// listenNote explains why other machines may not reach a portal with this environment file, or returns "".
func listenNote(env string) string {
	address := flagValue(splitFlags(env), "--listen")
	host, _, _ := net.SplitHostPort(address) // the check has rejected an invalid address
	switch ip := net.ParseIP(host); {
	case address == "" || host == "localhost" || ip.IsLoopback():
		return "listens on loopback only"
	case host != "" && ip == nil:
		return "listens on " + address + ", which the machine may resolve to loopback"
	}
	return ""
}
