// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/hidden"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
)

// evidenceResult describes one file in the output of edgebft evidence --json.
type evidenceResult struct {
	File   string `json:"file"`
	Proved bool   `json:"proved"`
	// Node is the offender, and Round is the round in which it committed the Offence. Cheating is false for omissions,
	// which the node's monitors attest.
	Node     int64  `json:"node"`
	Offence  string `json:"offence"`
	Round    uint64 `json:"round"`
	Cheating bool   `json:"cheating"`
	Why      string `json:"why,omitempty"` // why the proof is invalid
}

// Evidence verifies files with gossip verdicts. A directory in paths selects all verdict files in it. The parameter
// group names the file with the public data of the gossip nodes; it defaults to the group file next to each verdict.
func Evidence(w IO, paths []string, group string) error {
	var files []string
	for _, p := range paths {
		info, err := os.Stat(p)
		if err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		if !info.IsDir() {
			files = append(files, p)
			continue
		}
		in, err := hidden.Glob(p, "*"+evidence.Extension)
		if err != nil {
			return err
		}
		if len(in) == 0 {
			return exit.Errorf(exit.Usage, "%s contains no evidence files (*%s)", p, evidence.Extension)
		}
		files = append(files, in...)
	}
	verifiers := make(map[string]*evidence.Judge)
	var all []evidenceResult
	bad := 0
	for _, f := range files {
		from := group
		if from == "" {
			from = filepath.Join(filepath.Dir(f), evidence.GroupFile)
		}
		j := verifiers[from]
		if j == nil {
			g, err := evidence.ReadGroup(from)
			if err != nil {
				return exit.Wrap(exit.Usage, err)
			}
			if j, err = g.Judge(); err != nil {
				return exit.Errorf(exit.Usage, "%s: %w", from, err)
			}
			verifiers[from] = j
		}
		c, err := checkEvidenceFile(f, j)
		if err != nil {
			return err
		}
		if !c.Proved {
			bad++
		}
		all = append(all, c)
	}
	if err := w.printEvidence(all); err != nil {
		return err
	}
	if bad > 0 {
		return exit.Errorf(exit.Usage, "%d of %d files prove nothing", bad, len(all))
	}
	return nil
}

func checkEvidenceFile(file string, j *evidence.Judge) (evidenceResult, error) {
	c := evidenceResult{File: file}
	data, err := bounded.ReadFile(file, bounded.Large)
	if err != nil {
		return c, exit.Wrap(exit.Usage, err)
	}
	v, err := evidence.Decode(data)
	if err == nil {
		c.Node, c.Offence, c.Round, c.Cheating = int64(v.Accused), v.Kind.String(), v.Round, v.Kind.Cheating()
		err = j.Prove(v)
	}
	if c.Proved = err == nil; err != nil {
		c.Why = err.Error()
	}
	return c, nil
}

func (w IO) printEvidence(all []evidenceResult) error {
	if w.JSON {
		return w.printJSON(all)
	}
	for _, c := range all {
		node := fmt.Sprintf("node %d", c.Node)
		if _, ok := enrol.Slot(protocols.NodeID(c.Node)); ok {
			node = enrol.Name(protocols.NodeID(c.Node))
		} else if m := c.Node - int64(scenario.FirstMember); m >= 0 { // verdicts of a simulation
			node = fmt.Sprintf("m%d", m)
		}
		text := fmt.Sprintf("proved: %s, %s in round %d", node, c.Offence, c.Round)
		if !c.Proved {
			text = "proves nothing: " + c.Why
		}
		if _, err := fmt.Fprintf(w.Out, "%s: %s\n", c.File, text); err != nil {
			return err
		}
	}
	return nil
}
