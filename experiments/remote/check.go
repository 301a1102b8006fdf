// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
)

// preflightCheck examines machines before a command copies or stops anything.
type preflightCheck struct {
	machines []*machine
	programs []string
	// The callback inspect inspects one machine, and findProblems evaluates the result, which is stored in the machine's
	// field Found. Both are called concurrently for all machines.
	inspect      func(*machine, context.Context) (*Found, error)
	findProblems func(*machine) []string
	// requiredRoutes returns the TCP connections that must work for the command to succeed. It considers only the
	// machines that have answered.
	requiredRoutes func(answered []*machine) []route
	// unreachableRemedy, if set, returns advice to the operator about a machine that ssh cannot reach.
	unreachableRemedy func(*machine) string
	// skipRouteTests is set if the command has already waited for an unreachable machine, which leaves no time to test
	// the routes.
	skipRouteTests bool
}

// newServiceCheck returns the preflight check for machines on which services are installed.
func newServiceCheck(all []*machine, programs []string, problems func(*machine) []string) *preflightCheck {
	return &preflightCheck{
		machines: all, programs: programs, inspect: (*machine).inspectServices,
		findProblems: problems, requiredRoutes: peerRoutes,
	}
}

// checkMachines runs the preflight check for machines that run services.
func checkMachines(ctx context.Context, all []*machine, programs []string, problems func(*machine) []string) error {
	return newServiceCheck(all, programs, problems).run(ctx)
}

// run sets the fields Found and Problems of all machines, and returns all problems in one error.
func (c *preflightCheck) run(ctx context.Context) error {
	for _, program := range c.programs {
		if _, err := os.Stat(program); err != nil {
			return exit.Errorf(exit.Usage, "--program: %w", err)
		}
	}
	done := make(chan *machine, len(c.machines))
	for _, m := range c.machines {
		failure := m.takeRecentFailure()
		c.skipRouteTests = c.skipRouteTests || failure != nil
		go func() {
			c.examine(ctx, m, failure)
			done <- m
		}()
	}
	if c.skipRouteTests {
		collectMachines(done, len(c.machines), nil)
	} else {
		early := collectMachines(done, len(c.machines), time.After(shortBannerTimeout-routeTimeout))
		if len(early) == len(c.machines) || c.awaitLateMachines(ctx, early, done) {
			c.testRoutesAmong(ctx, c.machines)
		}
	}
	c.findDuplicateMachines()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return c.problemsError()
}

// awaitLateMachines waits for the machines whose inspection has not finished. Meanwhile it tests the routes among the
// early machines, so that the two timeouts overlap. If a late machine answers, the function discards that partial test
// and returns true; the caller must then test all routes.
func (c *preflightCheck) awaitLateMachines(ctx context.Context, early []*machine, done <-chan *machine) bool {
	addresses, problems := make([]string, len(early)), make([][]string, len(early))
	for i, m := range early {
		addresses[i], problems[i] = m.address, m.Problems
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var partial sync.WaitGroup
	partial.Go(func() { c.testRoutesAmong(ctx, early) })
	late := collectMachines(done, len(c.machines)-len(early), nil)
	if !slices.ContainsFunc(late, func(m *machine) bool { return m.Found != nil }) {
		partial.Wait()
		return false
	}
	cancel()
	partial.Wait()
	for i, m := range early {
		m.address, m.Problems = addresses[i], problems[i]
	}
	return true
}

// collectMachines receives n machines, or fewer if the timeout expires.
func collectMachines(done <-chan *machine, n int, timeout <-chan time.Time) (list []*machine) {
	for len(list) < n {
		select {
		case m := <-done:
			list = append(list, m)
		case <-timeout:
			return list
		}
	}
	return list
}

func (c *preflightCheck) testRoutesAmong(ctx context.Context, examined []*machine) {
	answered := slices.DeleteFunc(slices.Clone(c.machines), func(m *machine) bool {
		return !slices.Contains(examined, m) || m.Found == nil
	})
	findAddresses(ctx, answered)
	addressed := slices.DeleteFunc(answered, func(m *machine) bool { return strings.HasPrefix(m.address, ":") })
	var group sync.WaitGroup
	isolated := make([][]string, len(addressed))
	for i, m := range addressed {
		group.Go(func() { isolated[i] = m.isolationProblem(ctx) })
	}
	testRoutes(ctx, c.requiredRoutes(addressed))
	group.Wait()
	for i, m := range addressed {
		m.Problems = append(m.Problems, isolated[i]...)
	}
}

// examine finds the problems that involve only one machine. A non-nil err is a recent login failure, which is reported
// instead of logging in again.
func (c *preflightCheck) examine(ctx context.Context, m *machine, err error) {
	var f *Found
	if err == nil {
		err = m.withLoginTimeout(ctx, func(ctx context.Context) (err error) {
			f, err = c.inspect(m, ctx)
			return err
		})
	}
	if err != nil {
		if m.Offline = m.mayBeOffline && offlinePattern.MatchString(err.Error()); !m.Offline {
			m.Problems = []string{c.loginProblem(m, err)}
		}
		return
	}
	m.Found, m.needsSudo = f, f.rootAccess == "sudo -n"
	m.Problems = c.findProblems(m)
	if f.OS == "Linux" && m.Replica >= 0 {
		if m.localProgramPath, err = programFor(f.Processor, c.programs); err != nil {
			m.Problems = append(m.Problems, err.Error())
		}
	}
	m.Problems = append(m.Problems, m.installDirProblems(ctx)...)
}

func (c *preflightCheck) findDuplicateMachines() {
	for i, m := range c.machines {
		for _, x := range c.machines[:i] {
			if m.Replica >= 0 && m.Found != nil && x.Found != nil && m.Found.bootIdentity == x.Found.bootIdentity {
				m.Problems = append(m.Problems,
					fmt.Sprintf("the machine also hosts replica %d; give each replica its own machine", x.Replica))
			}
		}
	}
}

// problemsError returns an error with one line for each problem, beginning with the machines that did not answer.
func (c *preflightCheck) problemsError() error {
	var text strings.Builder
	for _, answered := range []bool{false, true} {
		for _, m := range c.machines {
			for _, p := range m.Problems {
				if (m.Found != nil) == answered {
					fmt.Fprintf(&text, "\n  %s: %s", m.label(), p)
				}
			}
		}
	}
	if text.Len() == 0 {
		return nil
	}
	if c.skipRouteTests {
		text.WriteString("\nThe connections between the machines were not tested")
	}
	return exit.Errorf(exit.Infrastructure, "nothing was changed, because these checks failed:%s", text.String())
}
