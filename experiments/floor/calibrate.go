// SPDX-License-Identifier: Apache-2.0

package floor

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
)

// StartOwn starts this executable as an echo server on each of the given cores. Pass [Anywhere] instead of a core
// number for a server that is not pinned. The returned function stops all servers.
func StartOwn(cores ...int) (list []*Server, stop func() error, err error) {
	stop = func() (err error) {
		for _, s := range list {
			err = errors.Join(err, s.Stop())
		}
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	for _, core := range cores {
		s, err := Start(program, core)
		if err != nil {
			return nil, nil, errors.Join(err, stop())
		}
		list = append(list, s)
	}
	return list, stop, nil
}

// Calibrate measures the cost profile of this machine under the conditions of real replicas: messages travel between
// processes of this program.
func Calibrate(o profile.Options) (p *profile.Profile, err error) {
	// Two servers share the first core. The third runs on a second core, if the machine has one.
	servers, stop, err := StartOwn(0, 0, 1)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	o.Real = &profile.Real{Exchange: func(apart bool, connections, bytes, n int) (wall, cpu time.Duration, err error) {
		to := servers[1]
		if apart {
			to = servers[2]
		}
		return Exchange(servers[0], to, connections, bytes, n)
	}, Rested: func(pause time.Duration, bytes, n int) (time.Duration, error) {
		return Rested(servers[0], servers[2], bytes, n, pause)
	}}
	return profile.Measure(o)
}

// CPU returns the CPU time that the server has used so far.
func (s *Server) CPU() (time.Duration, error) {
	c, err := s.dial(TCP, modeCPU, 1, 1)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	var b [8]byte
	if _, err := c.Write(b[:1]); err != nil {
		return 0, err
	}
	_, err = io.ReadFull(c, b[:])
	return time.Duration(binary.BigEndian.Uint64(b[:])), err
}
