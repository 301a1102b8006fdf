// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package sockets

import "net"

// Direct returns the connection as it is: this system has its own ways into the kernel.
func Direct(c net.Conn) net.Conn { return c }
