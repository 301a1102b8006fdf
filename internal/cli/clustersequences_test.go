// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

var sequenceCount = flag.Int("sequences", 4, "number of random sequences of cluster commands")

const commandsPerSequence = 5

// Each seed runs random commands and operator mistakes against real replicas. After every command, the cluster must
// order a request with f faulty members, where f is the fault tolerance that the commands last printed. For a long run:
//
//	EDGEBFT_TEST_ALL=1 go test ./internal/cli -run RandomCommandSequences -sequences 200 -parallel 6 -timeout 1h
func TestRandomCommandSequences(t *testing.T) {
	t.Parallel()
	for seed := range *sequenceCount {
		protocol := []string{"chain", "xpaxos", "rbft", "aliph", "pbft"}[seed%5]
		t.Run(fmt.Sprintf("%d-%s", seed, protocol), func(t *testing.T) {
			s := &commandSequence{operator: newOperator(t), rand: rand.New(rand.NewPCG(uint64(seed), 1)), f: 1, killedMember: -1}
			s.run(0, "init edge --f 1 --workload kv --clients 1 --cluster-version 1 --protocol "+protocol, "")
			s.reservePorts()
			s.copyClusterDir("copy")
			s.run(0, "up edge", "")
			s.counterClient = newCounter(t, s.open("edge"), "clients-0")
			s.increment()
			for range commandsPerSequence {
				s.step()
				s.checkFaultTolerance()
			}
		})
	}
}

type commandSequence struct {
	*operator
	*counterClient
	rand         *rand.Rand
	f            int // the fault tolerance that a command last printed
	killedMember int // the member that was killed, or -1
}

// shuffledMembers returns the current members in random order.
func (s *commandSequence) shuffledMembers() []int {
	s.runCommand("member list edge", 0) // picks up the outcome of an interrupted command
	s.reservePorts()
	ids := s.open("edge").Present()
	if !slices.Contains(ids, s.killedMember) {
		s.killedMember = -1
	}
	s.rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}

// reservePorts binds the UDP ports with the numbers of all members' TCP ports, as package ports does. This keeps
// parallel tests from taking the ports of a stopped replica.
func (s *commandSequence) reservePorts() {
	c := s.open("edge")
	for _, id := range c.Present() {
		n, err := node.LoadNode(filepath.Join(c.Path(deploy.ReplicaName(id)), node.NodeFile))
		require.NoError(s.t, err)
		for _, address := range []string{c.Replicas[id].Address, n.Metrics} {
			if socket, err := net.ListenPacket("udp", address); err == nil { // otherwise it is already reserved
				s.t.Cleanup(func() { require.NoError(s.t, socket.Close()) })
			}
		}
	}
}

// step runs one random cluster command. In most cases it adds a mishap: a stale directory, a wrong host, a repetition,
// an interruption or a killed member.
func (s *commandSequence) step() {
	ids := s.shuffledMembers()
	commands := []string{
		"member add edge", "member add edge --count 2", "member remove edge ID", "member remove edge ID --f 1", "member replace edge ID",
		"member replace edge ID", "key rotate edge ID", "key rotate edge ID", "upgrade edge", "cert renew edge --all", "identity add edge clients-1",
		fmt.Sprint("backup edge backup-", s.value),
	}
	line := commands[s.rand.IntN(len(commands))]
	line = strings.Replace(line, "ID", strconv.Itoa(ids[0]), 1)
	switch s.rand.IntN(7) {
	case 0:
		s.runCommand(strings.Replace(line, "edge", "copy", 1), 0)
	case 1:
		typo := []string{"member add edge", fmt.Sprint("member replace edge ", ids[0]), fmt.Sprint("member move edge ", ids[0])}[s.rand.IntN(3)]
		// The next command has a wrong host and must fail. For a stopped member, it would succeed and leave a faulty
		// member, so restart that member first.
		s.restartKilledMember()
		s.runCommand(fmt.Sprint(typo, " --hosts Localhost:", reservePortPair(s.t)), 0)
		require.ElementsMatch(s.t, ids, s.open("edge").Present())
	case 2:
		s.runCommand(line, 0)
		s.runCommand(line, 0)
	case 3:
		s.runCommand(line, time.Duration(1+s.rand.IntN(600))*time.Millisecond)
		// Always rerun an interrupted upgrade, because it has to finish restarting the replicas.
		if strings.HasPrefix(line, "upgrade") || s.rand.IntN(2) == 0 {
			s.runCommand(line, 0)
		}
	case 4:
		s.restartKilledMember()
		s.killedMember = ids[s.rand.IntN(len(ids))]
		s.runCommand(fmt.Sprintf("fault kill %d edge", s.killedMember), 0)
		fallthrough
	default:
		s.runCommand(line, 0)
	}
}

func (s *commandSequence) restartKilledMember() {
	if s.killedMember >= 0 {
		s.runCommand(fmt.Sprintf("fault start %d edge", s.killedMember), 0)
		s.killedMember = -1
	}
	testenv.Eventually(s.t, "all members are ready", func() bool {
		s.increment()
		_, status := s.try("status edge")
		return strings.Contains(status, fmt.Sprintf(": %d of %[1]d members are ready", len(s.open("edge").Present())))
	})
}

var faultTolerancePattern = regexp.MustCompile(`members, of which (\d+) may fail`)

// runCommand runs a cluster command while the client sends a request. If killAfter is not zero, the command is killed
// after that time. Otherwise it must succeed or exit with a usage error.
func (s *commandSequence) runCommand(line string, killAfter time.Duration) {
	ctx, cancel := context.WithTimeout(s.t.Context(), cmp.Or(killAfter, testenv.Hang))
	defer cancel()
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, binary(s.t), strings.Fields("cluster "+line)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, &out, &out
	done := make(chan error)
	go func() { done <- cmd.Run() }()
	s.increment()
	err := <-done
	s.t.Logf("%s: %v\n%s", line, err, &out)
	if code := cmd.ProcessState.ExitCode(); killAfter == 0 {
		require.Contains(s.t, []int{exit.OK, exit.Usage}, code)
	}
	for _, match := range faultTolerancePattern.FindAllStringSubmatch(out.String(), -1) {
		if strings.Contains(line, "edge") {
			s.f, _ = strconv.Atoi(match[1])
		}
	}
	require.Positive(s.t, s.f)
}

// checkFaultTolerance freezes members until f are faulty, and orders a request.
func (s *commandSequence) checkFaultTolerance() {
	ids := slices.DeleteFunc(s.shuffledMembers(), func(id int) bool { return id == s.killedMember })
	ids = ids[:s.f-min(s.killedMember+1, 1)]
	s.t.Log("freezing", ids)
	c := s.open("edge")
	for _, id := range ids {
		require.NoError(s.t, c.Fault(deploy.Pause, id, ""))
	}
	s.increment()
	for _, id := range ids {
		require.NoError(s.t, c.Fault(deploy.Resume, id, ""))
	}
}

// counterClient increments one register, so every reply shows whether an acknowledged request was lost.
type counterClient struct {
	host      *nettcp.Host
	increment func()
	value     uint64
}

func newCounter(t *testing.T, c *deploy.Cluster, name string) *counterClient {
	system, err := node.NewSystem(c.Cluster, c.Resolved())
	require.NoError(t, err)
	n, err := node.LoadNode(filepath.Join(c.Path(name), node.NodeFile))
	require.NoError(t, err)
	identity, err := n.Identity()
	require.NoError(t, err)
	host, err := nettcp.New(nettcp.Config{Directory: system.Directory, Identity: identity, Table: system.Table, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	results := make(chan []byte, 1)
	require.NoError(t, host.AddClients(nettcp.ClientsSpec{
		First: identity.First, Count: 1,
		New: func(id protocols.NodeID) protocols.Client {
			return system.Entry.NewClient(system.Config(id, c.Resolved()))
		},
		OnComplete: func(_ protocols.Time, _ protocols.NodeID, r protocols.Completion) { results <- r.Result },
	}))
	require.NoError(t, host.Start())
	t.Cleanup(func() { require.NoError(t, host.Stop(context.Background())) })
	x := &counterClient{host: host}
	x.increment = func() {
		op := kv.Input{Kind: kv.Put, Value: x.value + 1}.Append(nil)
		host.Do(identity.First, func(env protocols.LoadEnv) { env.Invoke(0, 0, op) })
		select {
		case result := <-results:
			out, err := kv.DecodeOutput(result)
			require.NoError(t, err)
			require.Equal(t, kv.Output{Previous: x.value}, out)
			x.value++
		case <-time.After(testenv.Hang):
			status, _ := testenv.Command(t, binary(t), "cluster", "status", c.Dir).CombinedOutput()
			require.FailNow(t, "the cluster does not answer", "%s", status)
		}
	}
	return x
}
