// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/protocols"
)

// AdminKey prints the public key for an administrator's private key file. It creates the file if it does not exist.
func AdminKey(w IO, path string) error {
	key, made, err := deploy.Administrator(path)
	if err != nil {
		return err
	}
	if made && !w.Quiet {
		fmt.Fprintf(w.Err, "wrote a new private key to %s; keep it secret. Public key:\n", path)
	}
	if w.JSON {
		return w.printJSON(struct {
			Key string `json:"key"`
		}{key.String()})
	}
	fmt.Fprintln(w.Out, key)
	return nil
}

// AdminList prints the administrators of a cluster, according to the latest known membership record.
func AdminList(w IO, dir string) error {
	c, _, err := openToRead(context.Background(), w, dir)
	if err != nil {
		return err
	}
	if err := c.MayChange(); err != nil {
		return err
	}
	r := c.Record()
	keys := make([]string, len(r.Administrators))
	for i, key := range r.Administrators {
		keys[i] = node.Key(key).String()
	}
	if w.JSON {
		return w.printJSON(struct {
			Epoch          uint64   `json:"epoch"`
			Approvals      uint32   `json:"approvals"`
			Administrators []string `json:"administrators"`
		}{r.Epoch, r.Need, keys})
	}
	for _, key := range keys {
		fmt.Fprintln(w.Out, key)
	}
	fmt.Fprintf(w.Out, "epoch %d: a change needs the approval of %d of these %d administrators\n", r.Epoch, r.Need, len(keys))
	return nil
}

// AdminSet replaces the administrators through a reconfiguration. approvals is the number of administrators that must
// approve a change; 0 means a majority.
func AdminSet(ctx context.Context, w IO, dir string, keys []node.Key, approvals int) error {
	return AdminChange(ctx, w, MemberOptions{Dir: dir}, keys, approvals)
}

// AdminChange is like [AdminSet], but takes the directory from o.Dir and supports o.DryRun.
func AdminChange(ctx context.Context, w IO, o MemberOptions, keys []node.Key, approvals int) error {
	dir := o.Dir
	c, _, unlock, err := openToChange(ctx, w, dir)
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.MayChange(); err != nil {
		return err
	}
	r := c.Record()
	plan, _, err := c.Step(nil, nil, int(r.F))
	if err != nil {
		return err
	}
	for _, key := range keys {
		plan.Administrators = append(plan.Administrators, protocols.Digest(key))
	}
	// Sort the keys, so that a rerun with the same keys matches the approvals collected so far.
	slices.SortFunc(plan.Administrators, func(a, b protocols.Digest) int { return slices.Compare(a[:], b[:]) })
	if plan.Need = approvals; approvals == 0 {
		plan.Need = len(keys)/2 + 1
	}
	if plan.Need < 1 || plan.Need > len(keys) {
		return exit.Errorf(exit.Usage, "--approvals %d with %d administrators; the valid range is 1 to %d", approvals, len(keys), len(keys))
	}
	if o.DryRun {
		return w.printDryRun("replace %d administrators by %d, of which %d must approve a change", len(r.Administrators), len(keys), plan.Need)
	}
	if !slices.Equal(plan.Administrators, r.Administrators) || plan.Need != int(r.Need) {
		if err := w.reconfigure(ctx, c, plan); err != nil {
			return err
		}
	}
	return AdminList(w, dir)
}

// AdminApprove prints the changes and approvals of a proposal. If secretFile is set, it first approves the proposal
// with that private key.
func AdminApprove(w IO, path, secretFile string) error {
	p, err := deploy.ReadProposal(path)
	if err != nil {
		return err
	}
	if secretFile != "" {
		secret, err := deploy.ReadSecret(secretFile)
		if err != nil {
			return err
		}
		if !p.Sign(secret) {
			return exit.Errorf(exit.Usage, "%s is not the private key of a current or proposed administrator", secretFile)
		}
		if err := p.Write(path); err != nil {
			return err
		}
	}
	out := struct {
		Epoch    uint64   `json:"epoch"`
		Changes  []string `json:"changes"`
		Approved []string `json:"approved_by"`
		Lacks    string   `json:"lacks"`
	}{p.Next.Epoch, append([]string{}, p.Changes()...), []string{}, p.Lacks()}
	for _, key := range p.Signers() {
		if p.Signed(key) {
			out.Approved = append(out.Approved, node.Key(key).String())
		}
	}
	if w.JSON {
		return w.printJSON(out)
	}
	fmt.Fprintf(w.Out, "epoch %d follows epoch %d:\n", out.Epoch, p.Present.Epoch)
	for _, line := range out.Changes {
		fmt.Fprintln(w.Out, "  "+line)
	}
	for _, key := range out.Approved {
		fmt.Fprintln(w.Out, "approved by", key)
	}
	if out.Lacks != "" {
		fmt.Fprintln(w.Out, out.Lacks)
	} else {
		fmt.Fprintf(w.Out, "the proposal has enough approvals: copy it back to %s in the cluster directory and rerun the command that created it\n", deploy.ProposalFile)
	}
	return nil
}
