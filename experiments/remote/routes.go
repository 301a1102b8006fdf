// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
)

//go:embed script/dial.sh
var dialScript string

// routeTimeout allows for two lost SYN segments, which are resent after one and three seconds.
const routeTimeout = 4 * time.Second

// route is a TCP connection that a command needs. A refused connection counts as reachable, because the service may not
// be listening yet.
type route struct {
	from, to *machine // from is nil if the connection starts at the local machine
	address  string
}

// peerRoutes returns the routes between replicas.
func peerRoutes(all []*machine) (list []route) {
	for _, from := range all {
		for _, to := range all {
			if from != to && to.address != "" {
				list = append(list, route{from, to, to.address})
			}
		}
	}
	return list
}

// testRoutes tests all routes concurrently, and adds the failures to the machines' problems.
func testRoutes(ctx context.Context, routes []route) {
	var group sync.WaitGroup
	outgoing, errs := make(map[*machine][]string), make([]error, len(routes))
	for i, r := range routes {
		if r.from != nil {
			outgoing[r.from] = append(outgoing[r.from], r.address)
		} else {
			group.Go(func() { errs[i] = dialFromHere(ctx, r.address) })
		}
	}
	for m, addresses := range outgoing {
		group.Go(func() { m.Problems = append(m.Problems, m.routeProblems(ctx, addresses)...) })
	}
	group.Wait()
	blocked := make(map[*machine][]string)
	for i, r := range routes {
		if errs[i] != nil {
			blocked[r.to] = append(blocked[r.to], fmt.Sprintf("%s (%v)", r.address, errs[i]))
		}
	}
	for m, list := range blocked {
		m.Problems = append(m.Problems, "this computer cannot reach "+strings.Join(list, ", ")+"; measurements do not "+
			"pass through SSH, so open the firewall, or run the command in the machines' network, such as on the jump host")
	}
}

func dialFromHere(ctx context.Context, address string) error {
	const refusedOnWindows = 10061
	conn, err := (&net.Dialer{Timeout: routeTimeout}).DialContext(ctx, "tcp", address)
	var errno syscall.Errno
	var failed *net.OpError
	switch {
	case err == nil:
		return conn.Close()
	case errors.As(err, &errno) && (errno == syscall.ECONNREFUSED || errno == refusedOnWindows):
		return nil
	case errors.As(err, &failed):
		return failed.Err
	}
	return err
}

func (m *machine) routeProblems(ctx context.Context, addresses []string) []string {
	var err error
	if m.Found.Unreachable, err = m.findUnreachableAddresses(ctx, addresses); err != nil {
		return []string{fmt.Sprintf("ssh: %v; check the machine's link and load", err)}
	} else if m.Found.Unreachable == nil {
		return nil
	}
	return []string{"the machine cannot reach " + withRouteRemedy(m.Found.Unreachable)}
}

const unknownHost = "unknown host"

func withRouteRemedy(failures []string) string {
	text := strings.Join(failures, ", ") +
		"; check the addresses, the firewalls, and that the access point does not isolate its clients"
	if strings.Contains(text, ".local:") {
		text += ". mDNS does not cross routers; in another subnet, add the name to /etc/hosts"
	}
	if strings.Contains(text, unknownHost) {
		text += ". Every machine must resolve the name, so an SSH alias is not enough; " +
			"edgebft cluster member move changes a member's address"
	}
	return text
}

// memberAddresses returns the addresses of all members, omitting the address in the parameter "except".
func memberAddresses(c *node.Cluster, except string) (list []string) {
	for _, id := range c.Present() {
		if address := c.Replicas[id].Address; address != except {
			list = append(list, address)
		}
	}
	return list
}

// isolationProblem returns a problem if the machine reaches none of m.memberAddresses. Reaching one member suffices,
// because some members may be down.
func (m *machine) isolationProblem(ctx context.Context) []string {
	if failures, _ := m.findUnreachableAddresses(ctx, m.memberAddresses); len(failures) > 0 &&
		len(failures) == len(m.memberAddresses) {
		return []string{"the machine cannot reach any member: " + withRouteRemedy(failures)}
	}
	return nil
}

// findUnreachableAddresses returns the addresses that the machine cannot reach, each with the reason.
func (m *machine) findUnreachableAddresses(ctx context.Context, addresses []string) (failures []string, err error) {
	if m.Found.dialTool == noDialer || len(addresses) == 0 {
		return nil, nil
	}
	args := []string{m.Found.dialTool, strconv.Itoa(int(routeTimeout.Seconds()))}
	for _, address := range addresses {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		args = append(args, host, port)
	}
	err = m.withLoginTimeout(ctx, func(ctx context.Context) error {
		out, err := m.run(ctx, dialScript, nil, args...)
		failures = parseDialFailures(out)
		return err
	})
	return failures, err
}

// parseDialFailures parses the output of dialScript, whose messages are in the C locale.
func parseDialFailures(out string) (list []string) {
	for line := range strings.Lines(out) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 4)
		if len(fields) < 4 {
			continue
		}
		host, port, status, message := fields[0], fields[1], fields[2], fields[3]
		reason := strings.TrimSpace(message[strings.LastIndex(message, ":")+1:])
		switch {
		case strings.Contains(message, "Connection refused"):
			continue
		case status == "124" || status == "143": // exit codes of timeout(1) in coreutils and in BusyBox
			reason = "no answer"
		case strings.Contains(message, "connect"):
		case strings.HasSuffix(strings.TrimSuffix(host, "."), ".local"):
			continue // the daemon resolves mDNS names even if the machine's C library does not
		default:
			reason = unknownHost
		}
		list = append(list, net.JoinHostPort(host, port)+" "+reason)
	}
	slices.Sort(list)
	return list
}

// noDialer is the value of Found.dialTool for a machine whose outgoing routes cannot be tested.
const noDialer = "none"

const noDialerWarning = "connections from this machine were not tested; that needs timeout, and bash or nc"
