// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"errors"
	"io/fs"
	"os"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Waiting returns the pending proposal of the current epoch, or nil.
func (c *Cluster) Waiting() (*Proposal, error) {
	if _, err := os.Stat(c.Path(ProposalFile)); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	p, err := ReadProposal(c.Path(ProposalFile))
	if err == nil && p.followUp != nil && p.Next.Epoch == c.Record().Epoch {
		p = p.followUp
	}
	if err != nil || p.Next.Former != c.Record().Digest(sha256Hasher{}) {
		return nil, err
	}
	return p, nil
}

// buildProposal returns the proposal for a reconfiguration plan, with the signatures from ProposalFile and
// AdministratorFile.
func (c *Cluster) buildProposal(plan *epoch.Plan) (*Proposal, error) {
	next, err := plan.Draft(c.Record(), sha256Hasher{}, c.Resolved().Entry().Replicas)
	if err != nil {
		return nil, c.rejectionError(err)
	}
	p, err := c.Waiting()
	if err != nil {
		return nil, err
	}
	if p == nil || p.Next.Digest(sha256Hasher{}) != next.Digest(sha256Hasher{}) {
		p = &Proposal{Present: c.Record(), Next: next, signatures: make(map[protocols.Digest][]byte)}
	}
	switch secret, err := ReadSecret(c.Path(AdministratorFile)); {
	case err == nil:
		p.Sign(secret)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	return p, nil
}

// Approved reports whether a plan has all approvals that it needs.
func (c *Cluster) Approved(plan *epoch.Plan) bool {
	p, err := c.buildProposal(plan)
	return err == nil && p.Lacks() == ""
}

// collectApprovals returns the approvals of a plan. If there are too few, it writes ProposalFile for the administrators
// to sign, and returns an error.
func (c *Cluster) collectApprovals(plan *epoch.Plan) ([]epoch.Approval, error) {
	p, err := c.buildProposal(plan)
	if err != nil {
		return nil, err
	}
	return c.approvalsOf(p)
}

// ApproveBoth checks the approvals for two consecutive plans. It returns nil if the first plan has enough approvals.
// Otherwise it writes a single proposal that covers both plans, and returns the same error as Change.
func (c *Cluster) ApproveBoth(first, then *epoch.Plan) error {
	p, err := c.buildProposal(first)
	if err != nil {
		return err
	}
	next, err := then.Draft(p.Next, sha256Hasher{}, c.Resolved().Entry().Replicas)
	if err == nil && (p.followUp == nil || p.followUp.Next.Digest(sha256Hasher{}) != next.Digest(sha256Hasher{})) {
		p.followUp = &Proposal{Present: p.Next, Next: next, signatures: make(map[protocols.Digest][]byte)}
	}
	_, err = c.approvalsOf(p)
	return err
}

func (c *Cluster) approvalsOf(p *Proposal) ([]epoch.Approval, error) {
	if lacks := p.Lacks(); lacks != "" {
		path := c.Path(ProposalFile)
		if err := p.Write(path); err != nil {
			return nil, err
		}
		return nil, exit.Errorf(exit.Usage, "%s. Have the administrators sign it in turn, then rerun this command. To sign: edgebft cluster admin approve %s --key KEY_FILE", lacks, path)
	}
	return p.approvals(p.Present), nil
}

func (c *Cluster) rejectionError(cause error) error {
	return exit.Errorf(exit.Usage, "the cluster rejected the change: %w; edgebft cluster member list %s shows the current members", cause, c.Dir)
}
