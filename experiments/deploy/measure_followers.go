// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/experiments/exit"
	dissemination "github.com/edgebft/edgebft/experiments/internal/gossip"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// logLine holds the log fields that are used to measure relays and leaves. The measurement reads logs because leaves
// have no socket to poll.
type logLine struct {
	Time          time.Time
	Msg, Follower string
	// Fields of a validator's "certified" line and a follower's "applied" line.
	Height uint64
	Root   string
	Pieces int64
	// Fields of the "counters" line, which a follower logs once a second.
	Sent    int64
	Status  *follow.Status
	Traffic *pag.Traffic
	// Fields of a validator's "a relay was convicted" line.
	Relay, Kind string
}

// readLog calls f with each line of a process's log that can be decoded as a logLine.
func (c *testbed) readLog(process string, f func(*logLine)) error {
	file, err := os.Open(filepath.Join(c.Path(process), logFile))
	if err != nil {
		return err
	}
	defer file.Close()
	for r := bufio.NewReader(file); ; {
		text, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if line := new(logLine); json.Unmarshal(text, line) == nil {
			f(line)
		}
	}
}

// checkLeafFaults rejects faults and attacks that target a leaf. Many leaves share one process, so a single leaf cannot
// be targeted.
func checkLeafFaults(s *scenario.Scenario) error {
	if !s.Gossip.Tiered() {
		return nil
	}
	var named []scenario.Node
	for i := range s.Faults {
		named = append(named, s.Faults[i].Nodes...)
	}
	for i := range s.Adversaries {
		named = append(named, s.Adversaries[i].Nodes...)
	}
	for _, n := range named {
		if _, end, ok := n.Members(); ok && end > s.Gossip.Nodes {
			return exit.Errorf(exit.Usage, "m%d is a leaf, and real leaves share processes; "+
				"restrict faults and attacks to the relays m0-%d, or set mode: sim", end-1, s.Gossip.Nodes-1)
		}
	}
	return nil
}

// followerRun evaluates the logs of a run with relays and leaves.
type followerRun struct {
	*loadRun
	deliveryMeter       *dissemination.Local
	memberIndexByName   map[string]int    // by follower name
	roots               map[uint64]string // certified roots, by height
	certifiedPieceCount int64             // total for the blocks certified in the window
	convictedRelays     map[string]bool   // by relay name
	rootMismatch        *result.Violation
}

// measureFollowers fills in the gossip section of the result, and returns the proofs of relay misbehaviour. Only a
// cluster that Run started has the necessary logs.
func (d *loadRun) measureFollowers(ctx context.Context, r *result.Result, p *observations) ([]result.Attachment, error) {
	g, w := d.scenario.Gossip, d.scenario.Window
	if !g.Tiered() || !d.testbed.temporary {
		return nil, nil
	}
	local, err := dissemination.NewLocal(d.scenario)
	if err != nil {
		return nil, err
	}
	m := &followerRun{
		loadRun: d, deliveryMeter: local,
		memberIndexByName: make(map[string]int), roots: make(map[uint64]string), convictedRelays: make(map[string]bool),
	}
	var processes []string
	for i := range g.Nodes {
		m.memberIndexByName[relayName(i)], processes = i, append(processes, relayName(i))
	}
	for i := range g.Leaves {
		m.memberIndexByName[leafName(i)], processes = g.Nodes+i, append(processes, leafProcessName(i))
	}
	if err := m.readValidatorLogs(); err != nil {
		return nil, err
	}
	window := (w.Measure.Std() + time.Second - 1).Truncate(time.Second) // followers log their counters once a second
	for _, name := range slices.Compact(processes) {
		if err := m.readFollowerLogs(name, window); err != nil {
			return nil, err
		}
	}
	for i := range p.atWindowEnd.replicas {
		sent := p.atWindowEnd.replicas[i].SentBytes - p.atWindowStart.replicaCounters(i).SentBytes
		local.CountValidator(int64(float64(sent) * float64(window) / float64(w.Measure)))
	}
	local.Report(r, window, len(m.convictedRelays))
	r.Labels = append(r.Labels, "uploads exclude TLS and TCP, and source_kbps includes consensus")
	if r.Gossip.Blocks.Pieces, r.Gossip.Blocks.Roots = m.certifiedPieceCount, m.rootMismatch == nil; m.rootMismatch != nil {
		r.Safety.Root, r.Safety.Violations = result.Fail, append(r.Safety.Violations, *m.rootMismatch)
	}
	return m.fetchEvidence(ctx), nil
}

func (m *followerRun) correctReplicas() []int {
	byzantine := func(id int) bool { return m.testbed.adversaries.Lies(protocols.NodeID(id)) }
	return slices.DeleteFunc(slices.Clone(m.testbed.Present()), byzantine)
}

// readValidatorLogs reads the validators' logs. It records when each block first reached a validator's source agent,
// and which relays were convicted.
func (m *followerRun) readValidatorLogs() error {
	var lines []*logLine
	for _, id := range m.correctReplicas() {
		if err := m.testbed.readLog(ReplicaName(id), func(l *logLine) { lines = append(lines, l) }); err != nil {
			return err
		}
	}
	slices.SortStableFunc(lines, func(a, b *logLine) int { return a.Time.Compare(b.Time) })
	for _, l := range lines {
		switch at := max(0, l.Time.Sub(m.loadStart)); {
		case l.Msg == "certified" && m.roots[l.Height] == "":
			m.roots[l.Height] = l.Root
			if m.deliveryMeter.Certified(at, l.Height); at >= m.scenario.Window.Start() && at < m.scenario.Window.End() {
				m.certifiedPieceCount += l.Pieces
			}
		case l.Msg == "a relay was convicted":
			m.convictedRelays[l.Relay] = true
			m.deliveryMeter.Convicted(m.memberIndexByName[l.Relay], l.Kind)
		}
	}
	return nil
}

// readFollowerLogs records the blocks and the traffic of the followers in one process.
func (m *followerRun) readFollowerLogs(process string, window time.Duration) error {
	first, last := make(map[int]*logLine), make(map[int]*logLine) // counters at both ends of the window
	err := m.testbed.readLog(process, func(l *logLine) {
		member, known := m.memberIndexByName[l.Follower]
		switch at := max(0, l.Time.Sub(m.loadStart)); {
		case !known:
		case l.Msg == "applied":
			m.deliveryMeter.Applied(member, at, l.Height)
			if root := m.roots[l.Height]; root != "" && root != l.Root {
				m.recordRootMismatch(member, at, fmt.Sprintf("%s has root %s at %d; a validator has %s", l.Follower, l.Root,
					l.Height, root))
			}
		case l.Msg == "diverged":
			m.recordRootMismatch(member, at, l.Follower+" computed a root that differs from the certified root")
		case l.Msg != "counters":
		case first[member] == nil || at <= m.scenario.Window.Start():
			first[member], last[member] = l, l
		case l.Time.Sub(first[member].Time) < window+time.Second/2:
			last[member] = l
		}
	})
	for member, from := range first { //lint:allow determinism the counters are sums
		to := last[member]
		m.deliveryMeter.CountFollower(false, member, from.Sent, from.Status, from.Traffic)
		m.deliveryMeter.CountFollower(true, member, to.Sent, to.Status, to.Traffic)
	}
	return err
}

func (m *followerRun) recordRootMismatch(member int, at time.Duration, detail string) {
	if m.rootMismatch == nil {
		m.rootMismatch = &result.Violation{
			Invariant: "root", AtS: result.Seconds(protocols.Time(at)), Node: int(scenario.FirstMember) + member, Detail: detail,
		}
	}
}

// fetchEvidence returns the proofs of relay misbehaviour from the first correct validator that has any.
func (m *followerRun) fetchEvidence(ctx context.Context) (list []result.Attachment) {
	for _, id := range m.correctReplicas() {
		if len(m.convictedRelays) == 0 || len(list) > 0 {
			break
		}
		var files []evidence.File
		wait, cancel := context.WithTimeout(ctx, statusTimeout)
		_ = m.testbed.fetchJSON(wait, ReplicaName(id), "/evidence", maxEvidenceBytes, &files) // the replica may be down
		cancel()
		for _, f := range files {
			list = append(list, result.Attachment{Name: "gossip/" + f.Name, Data: f.Data})
		}
	}
	return list
}
