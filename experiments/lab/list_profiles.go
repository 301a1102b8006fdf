// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/netsim/profile"
)

type listedProfile struct {
	listEntry
	Constants []profile.Constant `json:"constants"`
}

func describeProfile(p *profile.Profile) listedProfile {
	return listedProfile{listEntry{Name: p.Name, Doc: fmt.Sprintf("%d cores, %s", p.Cores, p.Origin)}, p.Constants()}
}

// listProfiles prints the embedded profiles, or the details of one profile or file.
func listProfiles(w IO, name string) error {
	if name != "" {
		return showProfile(w, name)
	}
	var all []listedProfile
	for _, n := range profile.Names() {
		p, err := profile.Load(n)
		if err != nil {
			return err
		}
		all = append(all, describeProfile(p))
	}
	if w.JSON {
		return w.printJSON(all)
	}
	rows := make([][]string, len(all))
	for i, l := range all {
		count := map[string]int{}
		for _, c := range l.Constants {
			count[c.Basis]++
		}
		rows[i] = []string{l.Name, l.Doc, strconv.Itoa(count["measured"]), strconv.Itoa(count["published"]), strconv.Itoa(count["assumed"])}
	}
	if err := sweep.WriteTable(w.Out, []string{"name", "description", "measured", "published", "assumed"}, rows); err != nil {
		return err
	}
	_, err := io.WriteString(w.Out, "No real board was measured. The columns count constants; edgebft list profiles NAME gives the basis of each.\n")
	return err
}

// showProfile prints a profile's file, followed by its constants as comments, so that the output is a valid profile.
func showProfile(w IO, name string) error {
	p, err := profile.Load(name)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	source, err := profile.Source(name)
	if err != nil { // name is a file
		source = p.Encode()
	}
	l := describeProfile(p)
	l.Source = string(source)
	if w.JSON {
		return w.printJSON(l)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n# %-16s %-10s value\n", source, "constant", "basis")
	for _, c := range l.Constants {
		fmt.Fprintf(&b, "# %-16s %-10s %s\n", c.Key, c.Basis, c.Value)
	}
	_, err = io.WriteString(w.Out, b.String())
	return err
}
