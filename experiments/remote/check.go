// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/edgebft/edgebft/experiments/exit"
)

// lookAtAll looks at all machines at once and returns everything that is wrong, in one error. problems judges what was found.
func lookAtAll(ctx context.Context, all []*machine, programs []string, problems func(m *machine) []string) error {
	for _, program := range programs {
		if _, err := os.Stat(program); err != nil {
			return exit.Errorf(exit.Usage, "--program: %w", err)
		}
	}
	var group sync.WaitGroup
	for _, m := range all {
		group.Go(func() {
			var others []string
			for _, x := range all {
				if x != m && x.address != "" && x.address[0] != ':' {
					others = append(others, x.address)
				}
			}
			f, err := m.look(ctx, others)
			if err != nil {
				if m.Offline = m.optional && offline.MatchString(err.Error()); !m.Offline {
					m.Problems = []string{"ssh: " + strings.TrimPrefix(err.Error(), "ssh: ")}
				}
				return
			}
			m.Found, m.sudo = f, f.root != "yes"
			m.Problems = problems(m)
			if f.OS == "Linux" && m.Replica >= 0 {
				if m.program, err = programFor(f.Processor, programs); err != nil {
					m.Problems = append(m.Problems, err.Error())
				}
			}
		})
	}
	group.Wait()
	findAddresses(ctx, all)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for i, m := range all {
		for _, x := range all[:i] {
			if m.Replica >= 0 && m.Found != nil && x.Found != nil && m.Found.boot == x.Found.boot {
				m.Problems = append(m.Problems, fmt.Sprintf("the machine also hosts replica %d", x.Replica))
			}
		}
	}
	var text []string
	for _, reached := range []bool{false, true} { // an unreachable machine is often the cause of the others' problems
		for _, m := range all {
			for _, p := range m.Problems {
				if (m.Found != nil) == reached {
					text = append(text, m.label()+": "+p)
				}
			}
		}
	}
	if len(text) > 0 {
		return exit.Errorf(exit.Infrastructure, "nothing was changed, because these checks failed:\n  %s", strings.Join(text, "\n  "))
	}
	return nil
}

// connect gives the machines a place for the sockets of their shared connections, and returns what ends those.
func connect(all []*machine) (func() error, error) {
	dir, err := os.MkdirTemp("/tmp", "ebft") // the path of a socket is short
	for i, m := range all {
		m.control = filepath.Join(dir, strconv.Itoa(i))
	}
	return func() error {
		for _, m := range all {
			m.close()
		}
		return os.RemoveAll(dir)
	}, err
}

// loginRemedy returns the next step after a refused login, or "" after any other failure.
func (m *machine) loginRemedy() string {
	switch problem := strings.Join(m.Problems, "\n"); {
	case strings.Contains(problem, "Host key verification failed"):
		return "Log in once to verify and accept the host key: ssh " + m.Destination
	case strings.Contains(problem, "Permission denied"):
		return "Check --user, and install your SSH key: ssh-copy-id " + m.Destination
	}
	return ""
}

// sshRemedy returns the next step for a machine that ssh could not log in to.
func (m *machine) sshRemedy(dir string) string {
	switch remedy := m.loginRemedy(); {
	case remedy != "":
		return remedy
	case m.Follower != "":
		return "Check the address. To add a follower whose machine is off, omit --user and run edgebft cluster deploy later"
	case m.joins:
		return fmt.Sprintf("If the address is wrong, cancel the new replica: edgebft cluster member remove %s %d", dir, m.Replica)
	}
	return fmt.Sprintf("Check the address; edgebft cluster member move corrects it. If the machine is lost, skip it: --exclude %d", m.Replica)
}
