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

// check examines machines before a command copies or stops anything.
type check struct {
	all      []*machine
	programs []string
	// inspect inspects one machine, and problems evaluates its Found. Both are called concurrently for all machines.
	inspect  func(*machine, context.Context) (*Found, error)
	problems func(*machine) []string
	// routes returns the connections that the command needs on the machines that have answered.
	routes func(answered []*machine) []route
	// remedy, if set, returns the next step for a machine that ssh cannot reach.
	remedy func(*machine) string
	// overdue is set if the command has already waited for an unreachable machine, which leaves no time for the routes.
	overdue bool
}

// serviceCheck returns the check of machines that run services.
func serviceCheck(all []*machine, programs []string, problems func(*machine) []string) *check {
	return &check{all: all, programs: programs, inspect: (*machine).inspectServices, problems: problems, routes: peerRoutes}
}

// checkMachines runs a serviceCheck.
func checkMachines(ctx context.Context, all []*machine, programs []string, problems func(*machine) []string) error {
	return serviceCheck(all, programs, problems).run(ctx)
}

// run sets Found and Problems of all machines, and returns all problems in one error.
func (c *check) run(ctx context.Context) error {
	for _, program := range c.programs {
		if _, err := os.Stat(program); err != nil {
			return exit.Errorf(exit.Usage, "--program: %w", err)
		}
	}
	done := make(chan *machine, len(c.all))
	for _, m := range c.all {
		failure := m.recentFailure()
		c.overdue = c.overdue || failure != nil
		go func() {
			c.examine(ctx, m, failure)
			done <- m
		}()
	}
	if c.overdue {
		collect(done, len(c.all), nil)
	} else {
		early := collect(done, len(c.all), time.After(shortBannerTimeout-routeTimeout))
		if len(early) == len(c.all) || c.awaitLate(ctx, early, done) {
			c.testRoutesAmong(ctx, c.all)
		}
	}
	c.findDuplicates()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return c.report()
}

// awaitLate waits for the remaining machines. It tests the routes among the early ones meanwhile, so that the timeouts
// do not add up. If a late machine answers, it discards that partial test and returns true.
func (c *check) awaitLate(ctx context.Context, early []*machine, done <-chan *machine) bool {
	addresses, problems := make([]string, len(early)), make([][]string, len(early))
	for i, m := range early {
		addresses[i], problems[i] = m.address, m.Problems
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var partial sync.WaitGroup
	partial.Go(func() { c.testRoutesAmong(ctx, early) })
	late := collect(done, len(c.all)-len(early), nil)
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

// collect receives n machines, or fewer if the timeout expires.
func collect(done <-chan *machine, n int, timeout <-chan time.Time) (list []*machine) {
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

func (c *check) testRoutesAmong(ctx context.Context, examined []*machine) {
	answered := slices.DeleteFunc(slices.Clone(c.all), func(m *machine) bool {
		return !slices.Contains(examined, m) || m.Found == nil
	})
	findAddresses(ctx, answered)
	addressed := slices.DeleteFunc(answered, func(m *machine) bool { return strings.HasPrefix(m.address, ":") })
	var group sync.WaitGroup
	isolated := make([][]string, len(addressed))
	for i, m := range addressed {
		group.Go(func() { isolated[i] = m.isolationProblem(ctx) })
	}
	testRoutes(ctx, c.routes(addressed))
	group.Wait()
	for i, m := range addressed {
		m.Problems = append(m.Problems, isolated[i]...)
	}
}

// examine finds the problems that involve only one machine. err is its recentFailure.
func (c *check) examine(ctx context.Context, m *machine, err error) {
	var f *Found
	if err == nil {
		err = m.withLoginTimeout(ctx, func(ctx context.Context) (err error) {
			f, err = c.inspect(m, ctx)
			return err
		})
	}
	if err != nil {
		if m.Offline = m.optional && offline.MatchString(err.Error()); !m.Offline {
			m.Problems = []string{c.loginProblem(m, err)}
		}
		return
	}
	m.Found, m.sudo = f, f.root == "sudo -n"
	m.Problems = c.problems(m)
	if f.OS == "Linux" && m.Replica >= 0 {
		if m.program, err = programFor(f.Processor, c.programs); err != nil {
			m.Problems = append(m.Problems, err.Error())
		}
	}
	m.Problems = append(m.Problems, m.installDirProblems(ctx)...)
}

func (c *check) findDuplicates() {
	for i, m := range c.all {
		for _, x := range c.all[:i] {
			if m.Replica >= 0 && m.Found != nil && x.Found != nil && m.Found.boot == x.Found.boot {
				m.Problems = append(m.Problems,
					fmt.Sprintf("the machine also hosts replica %d; give each replica its own machine", x.Replica))
			}
		}
	}
}

// report returns an error with one line for each problem, beginning with the machines that did not answer.
func (c *check) report() error {
	var text strings.Builder
	for _, answered := range []bool{false, true} {
		for _, m := range c.all {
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
	if c.overdue {
		text.WriteString("\nThe connections between the machines were not tested")
	}
	return exit.Errorf(exit.Infrastructure, "nothing was changed, because these checks failed:%s", text.String())
}
