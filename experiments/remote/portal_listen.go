// SPDX-License-Identifier: Apache-2.0

package remote

import "net"

// portalReachabilityNote explains why other machines might be unable to reach a portal, or returns "". The parameter
// env is the content of the portal's flags file.
func portalReachabilityNote(env string) string {
	address := flagValue(splitFlags(env), "--listen")
	host, _, _ := net.SplitHostPort(address) // the preflight check has already validated the address
	switch ip := net.ParseIP(host); {
	case address == "" || host == "localhost" || ip.IsLoopback():
		return "listens on loopback only"
	case host != "" && ip == nil:
		return "listens on " + address + ", which the machine may resolve to loopback"
	}
	return ""
}
