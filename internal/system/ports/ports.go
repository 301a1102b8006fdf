// SPDX-License-Identifier: Apache-2.0

// Package ports finds TCP ports for processes that will listen on them later, and again after each restart. A
// listener that can tell its address to its clients does not need it, and listens on port 0.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// The ports that are handed out: below those that Linux (from 32768), the BSDs and Windows (from
// 49152) give to outgoing connections by themselves, which would otherwise take the port of a
// server between two of its lives.
const (
	first = 12000
	last  = 32767
	size  = last - first + 1
)

// reserved has a UDP socket at each port that this process handed out. TCP does not mind, and whoever calls
// Free, in any process, finds the port taken until it is released or this process ends.
var reserved = struct {
	sync.Mutex
	sockets map[int]net.PacketConn
}{sockets: make(map[int]net.PacketConn)}

// Release gives back ports that Free returned.
func Release(ports ...int) error {
	reserved.Lock()
	defer reserved.Unlock()
	var errs []error
	for _, p := range ports {
		if s := reserved.sockets[p]; s != nil {
			errs = append(errs, s.Close())
			delete(reserved.sockets, p)
		}
	}
	return errors.Join(errs...)
}

// Free returns n different ports that are free at host now, and that no other call returns until Release has them, or this
// process ends. It fails where host is no address of this machine or fewer than n are free.
func Free(host string, n int) ([]int, error) {
	return from(host, rand.IntN(size), n)
}

// from begins with the port at place start of the range.
func from(host string, start, n int) ([]int, error) {
	out, why := reserve(host, start, n)
	if len(out) < n {
		return nil, errors.Join(fmt.Errorf("%d free ports at %s between %d and %d, but %d are needed: %w", len(out), host, first, last, n, why), Release(out...))
	}
	return out, nil
}

// reserve returns as many ports as there are, and why there are no more.
func reserve(host string, start, n int) (out []int, why error) {
	reserved.Lock()
	defer reserved.Unlock()
	for i := 0; i < size && len(out) < n; i++ {
		port := first + (start+i)%size
		address := net.JoinHostPort(host, strconv.Itoa(port))
		l, err := net.Listen("tcp", address)
		if err != nil {
			if why = err; i == 256 && len(out) == 0 {
				break // it is not the port
			}
			continue
		}
		if why = l.Close(); why != nil {
			break
		}
		socket, err := net.ListenPacket("udp", address)
		if err == nil && reserved.sockets[port] != nil { // at another address of this machine
			err = errors.Join(errReserved, socket.Close())
		}
		if err != nil {
			why = err
			continue
		}
		reserved.sockets[port] = socket
		out = append(out, port)
	}
	return out, why
}

var errReserved = errors.New("this process has the port already")
