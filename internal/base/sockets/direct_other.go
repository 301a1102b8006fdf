// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package sockets

import "net"

// Direct returns the connection unchanged, because raw system calls are used only on Linux.
func Direct(c net.Conn) net.Conn { return c }
