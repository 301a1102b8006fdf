// SPDX-License-Identifier: Apache-2.0

// Package ports finds TCP ports for processes that will listen on them later, and again after each restart. A listener
// that can pass its address to its clients does not need this package, and should listen on port 0.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// The range of allocated ports. It is below the ephemeral ports of Linux (from 32768), the BSDs and Windows (from
// 49152), so that an outgoing connection cannot take a server's port while the server restarts.
const (
	minPort   = 12000
	maxPort   = 32767
	rangeSize = maxPort - minPort + 1
)

// reservedPorts holds a UDP socket on each port that this process has allocated. The socket does not block TCP
// listeners, but makes Free skip the port in every process, until the port is released or this process exits.
var reservedPorts = struct {
	sync.Mutex
	sockets map[int]net.PacketConn
}{sockets: make(map[int]net.PacketConn)}

// Release ends the reservation of ports that Free returned.
func Release(ports ...int) error {
	reservedPorts.Lock()
	defer reservedPorts.Unlock()
	var errs []error
	for _, p := range ports {
		if s := reservedPorts.sockets[p]; s != nil {
			errs = append(errs, s.Close())
			delete(reservedPorts.sockets, p)
		}
	}
	return errors.Join(errs...)
}

// Free reserves n distinct ports that are currently free on host. No other call returns them until they are released or
// this process exits. It fails if host is not an address of this machine, or if fewer than n ports are free.
func Free(host string, n int) ([]int, error) {
	return findFreeFrom(host, rand.IntN(rangeSize), n)
}

// findFreeFrom is like Free, but starts searching at the given offset in the port range.
func findFreeFrom(host string, start, n int) ([]int, error) {
	out, lastErr := reserve(host, start, n)
	if len(out) < n {
		return nil, errors.Join(fmt.Errorf("%d free ports at %s between %d and %d, but %d are needed: %w", len(out), host, minPort, maxPort, n, lastErr), Release(out...))
	}
	return out, nil
}

// reserve reserves up to n ports. If it finds fewer, the error gives the reason.
func reserve(host string, start, n int) (out []int, lastErr error) {
	reservedPorts.Lock()
	defer reservedPorts.Unlock()
	for i := 0; i < rangeSize && len(out) < n; i++ {
		port := minPort + (start+i)%rangeSize
		address := net.JoinHostPort(host, strconv.Itoa(port))
		l, err := net.Listen("tcp", address)
		if err != nil {
			if lastErr = err; i == 256 && len(out) == 0 {
				break // every port so far has failed, so assume a cause other than ports in use
			}
			continue
		}
		if lastErr = l.Close(); lastErr != nil {
			break
		}
		socket, err := net.ListenPacket("udp", address)
		if err == nil && reservedPorts.sockets[port] != nil { // already reserved on another address of this machine
			err = errors.Join(errReserved, socket.Close())
		}
		if err != nil {
			lastErr = err
			continue
		}
		reservedPorts.sockets[port] = socket
		out = append(out, port)
	}
	return out, lastErr
}

var errReserved = errors.New("the port is already reserved by this process")
