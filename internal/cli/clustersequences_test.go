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

var sequences = flag.Int("sequences", 4, "number of random sequences of cluster commands")

const commandsPerSequence = 5

// Each seed runs random commands and operator mistakes against real replicas. After every command, the cluster must
// order a request with f faulty members, where f is the fault tolerance that the commands last printed. For a long run:
//
//	EDGEBFT_TEST_ALL=1 go test ./internal/cli -run RandomCommandSequences -sequences 200 -parallel 6 -timeout 1h
func TestRandomCommandSequences(t *testing.T) {
	t.Parallel()
	for seed := range *sequences {
		protocol := []string{"chain", "xpaxos", "rbft", "aliph", "pbft"}[seed%5]
		t.Run(fmt.Sprintf("%d-%s", seed, protocol), func(t *testing.T) {
			s := &sequence{operator: newOperator(t), rand: rand.New(rand.NewPCG(uint64(seed), 1)), f: 1, down: -1}
			s.run(0, "init edge --f 1 --workload kv --clients 1 --cluster-version 1 --protocol "+protocol, "")
			s.reservePorts()
			s.keepCopy("copy")
			s.run(0, "up edge", "")
			s.counter = newCounter(t, s.open("edge"), "clients-0")
			s.increment()
			for range commandsPerSequence {
				s.step()
				s.checkTolerance()
			}
		})
	}
}

type sequence struct {
	*operator
	*counter
	rand *rand.Rand
	f    int // the fault tolerance that a command last printed
	down int // the member that was killed, or -1
}

// members returns the current members in random order.
func (s *sequence) members() []int {
	s.play("member list edge", 0) // learns the outcome of an interrupted command
	s.reservePorts()
	ids := s.open("edge").Present()
	if !slices.Contains(ids, s.down) {
		s.down = -1
	}
	s.rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}

// reservePorts keeps parallel clusters from taking the ports of a stopped replica, in the way that package ports does.
func (s *sequence) reservePorts() {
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

// step plays one command, with a mistake in most cases.
func (s *sequence) step() {
	ids := s.members()
	commands := []string{
		"member add edge", "member add edge --count 2", "member remove edge ID", "member remove edge ID --f 1", "member replace edge ID",
		"member replace edge ID", "key rotate edge ID", "key rotate edge ID", "upgrade edge", "cert renew edge --all", "identity add edge clients-1",
		fmt.Sprint("backup edge backup-", s.value),
	}
	line := commands[s.rand.IntN(len(commands))]
	line = strings.Replace(line, "ID", strconv.Itoa(ids[0]), 1)
	switch s.rand.IntN(7) {
	case 0:
		s.play(strings.Replace(line, "edge", "copy", 1), 0)
	case 1:
		typo := []string{"member add edge", fmt.Sprint("member replace edge ", ids[0]), fmt.Sprint("member move edge ", ids[0])}[s.rand.IntN(3)]
		s.restart() // replacing or moving a stopped member would succeed, and leave a faulty member
		s.play(fmt.Sprint(typo, " --hosts Localhost:", portPair(s.t)), 0)
		require.ElementsMatch(s.t, ids, s.open("edge").Present())
	case 2:
		s.play(line, 0)
		s.play(line, 0)
	case 3:
		s.play(line, time.Duration(1+s.rand.IntN(600))*time.Millisecond)
		if strings.HasPrefix(line, "upgrade") || s.rand.IntN(2) == 0 { // an interrupted restart has to be completed
			s.play(line, 0)
		}
	case 4:
		s.restart()
		s.down = ids[s.rand.IntN(len(ids))]
		s.play(fmt.Sprintf("fault kill %d edge", s.down), 0)
		fallthrough
	default:
		s.play(line, 0)
	}
}

func (s *sequence) restart() {
	if s.down >= 0 {
		s.play(fmt.Sprintf("fault start %d edge", s.down), 0)
		s.down = -1
	}
	testenv.Eventually(s.t, "all members are ready", func() bool {
		s.increment()
		_, status := s.try("status edge")
		return strings.Contains(status, fmt.Sprintf(": %d of %[1]d members are ready", len(s.open("edge").Present())))
	})
}

var printedTolerance = regexp.MustCompile(`members, of which (\d+) may fail`)

// play runs a command while requests are ordered. It must succeed or be refused, unless it is killed after a delay.
func (s *sequence) play(line string, killAfter time.Duration) {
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
	for _, match := range printedTolerance.FindAllStringSubmatch(out.String(), -1) {
		if strings.Contains(line, "edge") {
			s.f, _ = strconv.Atoi(match[1])
		}
	}
	require.Positive(s.t, s.f)
}

// checkTolerance freezes members until f are faulty, and orders a request.
func (s *sequence) checkTolerance() {
	ids := slices.DeleteFunc(s.members(), func(id int) bool { return id == s.down })
	ids = ids[:s.f-min(s.down+1, 1)]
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

// counter is a client that counts in one register, so every reply shows whether an acknowledged request was lost.
type counter struct {
	host      *nettcp.Host
	increment func()
	value     uint64
}

func newCounter(t *testing.T, c *deploy.Cluster, name string) *counter {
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
	x := &counter{host: host}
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
