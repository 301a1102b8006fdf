// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// TestTranscripts runs the scripts under testdata and compares their output with the recorded transcripts; the flag
// -rewrite updates those. A line "0>1,2 TYPE ..." is a message about to be delivered, in which "v" is a view, "n" a
// slot, "h" the stable checkpoint and "d" a digest, numbered in order of appearance. An indented line is an event at
// the listed replicas. A line "--" ends a message delay. The commands are:
//
//	cluster n=4 f=1 [byzantine=(0)] [option=value ...]
//	request client=1 ts=1 to=(0) [bad=(3)] [signed]   a client's request, with invalid MACs for the replicas in bad
//	propose from=0 v=0 n=1 client=1 ts=1 to=(1,2)     a Byzantine primary's proposal
//	vote from=0 type=commit v=0 n=1 like=1 to=(1)     a Byzantine vote for replica 1's digest in that slot
//	cut [from=(0)] [to=(3)] [type=(COMMIT)], heal     start or stop dropping the matching messages
//	run [waves=1]                                     deliver
//	suspect at=(1,2), tick at=(1)                     leave the view; fire the resend timer
//	pass for=1s                                       deliver and advance the clock, without output
//	crash at=(1), restart at=(1) [wiped]
//	state
func TestTranscripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if strings.HasSuffix(path, ".txt") { // not a transcript
			return
		}
		p := &transcriptRunner{}
		datadriven.RunTest(t, path, p.step)
	})
}

type transcriptRunner struct {
	cluster   *scriptedCluster
	dropRules []string
}

func argValues(d *datadriven.TestData, name string) []string {
	for _, a := range d.CmdArgs {
		if a.Key == name {
			return a.Vals
		}
	}
	return nil
}

func argReplicas(t *testing.T, d *datadriven.TestData, name string) []protocols.NodeID {
	var out []protocols.NodeID
	for _, v := range argValues(d, name) {
		i, err := strconv.Atoi(v)
		require.NoError(t, err, d.Pos)
		out = append(out, protocols.NodeID(i))
	}
	return out
}

func argNumber(t *testing.T, d *datadriven.TestData, name string) uint64 {
	var v int
	if d.HasArg(name) {
		d.ScanArgs(t, name, &v)
	}
	return uint64(v)
}

func (p *transcriptRunner) step(t *testing.T, d *datadriven.TestData) string {
	s := p.cluster
	if d.Cmd != "cluster" {
		s.transcript.Reset()
	}
	switch d.Cmd {
	case "cluster":
		options := map[string]int64{}
		for _, a := range d.CmdArgs {
			if a.Key != "n" && a.Key != "f" && a.Key != "byzantine" {
				options[a.Key] = int64(argNumber(t, d, a.Key))
			}
		}
		p.cluster = newScript(t, int(argNumber(t, d, "n")), int(argNumber(t, d, "f")), options, argReplicas(t, d, "byzantine")...)
		p.cluster.drop = p.shouldDrop
		return ""
	case "request":
		r := request(int(argNumber(t, d, "client")), argNumber(t, d, "ts"), s.n, argReplicas(t, d, "bad")...)
		if d.HasArg("signed") {
			r = withSignature(r)
		}
		s.submit(r, argReplicas(t, d, "to")...)
	case "propose":
		m := newPrePrepare(argNumber(t, d, "v"), argNumber(t, d, "n"), request(int(argNumber(t, d, "client")), argNumber(t, d, "ts"), s.n, argReplicas(t, d, "bad")...))
		s.send(protocols.NodeID(argNumber(t, d, "from")), m, argReplicas(t, d, "to")...)
	case "vote":
		v, n, from := argNumber(t, d, "v"), argNumber(t, d, "n"), protocols.NodeID(argNumber(t, d, "from"))
		digest := s.orderer(protocols.NodeID(argNumber(t, d, "like"))).log.peek(n).digest
		if argValues(d, "type")[0] == "commit" {
			s.send(from, &Commit{v, n, digest}, argReplicas(t, d, "to")...)
		} else {
			s.send(from, &Prepare{v, n, digest}, argReplicas(t, d, "to")...)
		}
	case "cut":
		p.dropRules = append(p.dropRules, strings.Join([]string{
			"," + strings.Join(argValues(d, "from"), ",") + ",", "," + strings.Join(argValues(d, "to"), ",") + ",", "," + strings.Join(argValues(d, "type"), ",") + ",",
		}, "|"))
	case "heal":
		p.dropRules = nil
	case "run":
		waves := argNumber(t, d, "waves")
		for n := uint64(0); n < 100 && (waves == 0 || n < waves); n++ {
			before := s.transcript.Len()
			if !s.deliverRound() {
				break
			}
			if s.transcript.Len() > before {
				s.transcript.WriteString("--\n")
			}
		}
	case "suspect":
		s.suspectPrimary(argReplicas(t, d, "at")...)
	case "tick":
		s.fireTimer(timerResend, argReplicas(t, d, "at")...)
	case "pass":
		span, err := time.ParseDuration(argValues(d, "for")[0])
		require.NoError(t, err)
		s.advance(span)
		s.transcript.Reset()
	case "crash":
		s.crash(argReplicas(t, d, "at")...)
	case "restart":
		kind := protocols.Recovered
		if d.HasArg("wiped") {
			kind = protocols.Wiped
		}
		s.restart(kind, argReplicas(t, d, "at")...)
	case "state":
		for _, a := range s.replicas {
			if a.orderer != nil {
				fmt.Fprintf(&s.transcript, "%d: v%d active=%v h%d delivered %d, executed %d, learner=%v\n", a.id, a.orderer.view, a.orderer.active, a.orderer.lowWatermark, a.orderer.deliveredSlot, a.replica.Executor().Executed(), a.orderer.learner != nil)
			}
		}
	default:
		t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
	}
	s.requireAgreement()
	return strings.TrimSuffix(s.transcript.String(), "--\n")
}

func (p *transcriptRunner) shouldDrop(m packet) bool {
	return slices.ContainsFunc(p.dropRules, func(c string) bool {
		f := strings.Split(c, "|")
		has := func(set, x string) bool { return set == ",," || strings.Contains(set, ","+x+",") }
		return has(f[0], fmt.Sprint(m.from)) && has(f[1], fmt.Sprint(m.to)) && has(f[2], p.cluster.table.Lookup(m.msg.Tag()).Name)
	})
}
