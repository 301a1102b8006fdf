// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/protocols"
)

// FollowerList prints the relays and leaves of a cluster. If evidenceDir is not empty, it also saves the proofs against
// convicted relays there.
func FollowerList(ctx context.Context, w IO, dir, evidenceDir string) error {
	c, _, err := openToRead(ctx, w, dir)
	if err != nil {
		return err
	}
	var proofs []string
	if evidenceDir != "" {
		if proofs, err = c.SaveEvidence(ctx, evidenceDir); err != nil {
			return err
		}
		if len(proofs) == 0 {
			fmt.Fprintln(w.Err, "the replicas have no evidence against any relay")
		}
	}
	return printFollowers(ctx, w, c, nil, proofs)
}

// listedLeaf describes a leaf's credentials. A leaf does not listen, so its progress is not known here.
type listedLeaf struct {
	Name    string           `json:"name"`
	ID      protocols.NodeID `json:"id"`
	State   string           `json:"state"`
	Expires time.Time        `json:"expires"`
	Host    string           `json:"host,omitempty"`
	File    string           `json:"file,omitempty"`
}

// printFollowers prints the named followers, or all if names is nil.
func printFollowers(ctx context.Context, w IO, c *deploy.Cluster, names, proofs []string) error {
	omitted := func(name string) bool { return names != nil && !slices.Contains(names, name) }
	leaves, err := listLeaves(c)
	if err != nil {
		return err
	}
	leaves = slices.DeleteFunc(leaves, func(l listedLeaf) bool { return omitted(l.Name) })
	relays := []deploy.RelayStatus{}
	if names == nil || isRelay(names[0]) {
		relays = slices.DeleteFunc(c.RelayStatus(ctx), func(r deploy.RelayStatus) bool { return omitted(r.Name) })
	}
	round := c.Followers(c.Record()).Round
	if w.JSON {
		return w.printJSON(struct {
			RoundMS  int64                `json:"round_ms"`
			Relays   []deploy.RelayStatus `json:"relays"`
			Leaves   []listedLeaf         `json:"leaves"`
			Evidence []string             `json:"evidence,omitempty"`
		}{round.Milliseconds(), relays, leaves, proofs})
	}
	if printRelays(w.Out, relays); len(relays) > 0 {
		growth := ""
		if longest := c.Followers(c.Record()).MaxRound; longest > round {
			growth = fmt.Sprintf(", or up to %v on slow links", longest)
		}
		fmt.Fprintf(w.Out, "a gossip round takes %v%s\n", round, growth)
	} else if len(leaves) == 0 {
		fmt.Fprintf(w.Out, "%s has no followers; add one with: edgebft cluster follower add %[1]s relay-0\n", c.Dir)
	}
	var rows []string
	for _, l := range leaves {
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%s\t%s\t%s",
			l.Name, l.ID, l.State, l.Expires.Format(time.DateOnly), cmp.Or(l.Host, "-"), l.File))
	}
	printColumns(w.Out, "leaf\tid\tstate\texpires\thost\tfile", rows)
	for _, dir := range proofs {
		fmt.Fprintf(w.Out, "to verify a proof: edgebft evidence %s\n", dir)
	}
	return nil
}

func listLeaves(c *deploy.Cluster) ([]listedLeaf, error) {
	leaves, err := followerdir.Leaves(c.Cluster)
	list := []listedLeaf{}
	for _, f := range leaves {
		file := followerdir.Path(c.Cluster, f.Name, followerdir.LeafExt)
		l := listedLeaf{f.Name, f.ID, "issued", f.Certificate.NotAfter, f.Host, file}
		if !f.Valid() {
			l.State, l.File = "revoked", ""
		} else if time.Now().After(l.Expires) {
			l.State = "expired"
		}
		list = append(list, l)
	}
	return list, err
}

func printRelays(w io.Writer, relays []deploy.RelayStatus) {
	var rows []string
	for _, r := range relays {
		progress := "-\t-\t-"
		if r.State == "up" {
			age := "unproved"
			if r.ProvedAgeMS != nil {
				age = fmt.Sprintf("%.1fs", float64(*r.ProvedAgeMS)/1000)
			}
			progress = fmt.Sprintf("%d\t%d\t%s", r.Height, r.Peers, age)
		}
		cells := []string{r.Name, r.Address, r.State, cmp.Or(r.Standing, "-"), progress, strings.Join(r.Warnings, "; ")}
		rows = append(rows, strings.Join(cells, "\t"))
	}
	printColumns(w, "relay\taddress\tstate\tstanding\theight\tpeers\tage\twarnings", rows)
}

// printColumns aligns tab-separated cells on the left. It prints nothing without rows.
func printColumns(w io.Writer, header string, rows []string) {
	if len(rows) == 0 {
		return
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, header+"\n"+strings.Join(rows, "\n"))
	_ = table.Flush() // a Builder does not fail
	for line := range strings.Lines(text.String()) {
		fmt.Fprintln(w, strings.TrimSpace(line))
	}
}
